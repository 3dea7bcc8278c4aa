# SPDX-License-Identifier: Apache-2.0
# Provides hiredis::hiredis with the headers that belong to its library. The project and its installed package both
# read this file.

# redlock_find_hiredis(<REQUIRED or QUIET>): call it right after including this file.
set(redlock_cmake_dir "${CMAKE_CURRENT_LIST_DIR}")
macro(redlock_find_hiredis)
  list(PREPEND CMAKE_MODULE_PATH "${redlock_cmake_dir}")
  find_package(hiredis ${ARGN})
  list(REMOVE_AT CMAKE_MODULE_PATH 0)
  unset(redlock_cmake_dir)
  # The rest is not in Findhiredis.cmake, because FetchContent and package managers can bypass that file.
  redlock_alias_hiredis()
  if(TARGET hiredis::hiredis)
    redlock_expose_hiredis_headers()
  endif()
endmacro()

# Uses the project's own target "hiredis" if it is a library. One from ExternalProject_Add(), for example, is not.
function(redlock_alias_hiredis)
  if(TARGET hiredis::hiredis OR NOT TARGET hiredis)
    return()
  endif()
  get_target_property(type hiredis TYPE)
  if(type MATCHES "^(STATIC|SHARED|OBJECT|INTERFACE|UNKNOWN)_LIBRARY$")
    get_target_property(name hiredis NAME) # differs if it is an alias, which cannot get another alias
    add_library(hiredis::hiredis ALIAS ${name})
  endif()
endfunction()

# Makes <hiredis/hiredis.h> resolve to the target's own header. As a subproject hiredis offers only <hiredis.h>, and
# an installed 1.0 names its prefix as the include directory. In both cases the compiler would silently take the
# system's headers. Forwarding headers fix that, also for the user's own includes.
function(redlock_expose_hiredis_headers)
  get_target_property(target hiredis::hiredis ALIASED_TARGET)
  if(NOT target)
    set(target hiredis::hiredis)
  endif()
  get_property(directories TARGET ${target} PROPERTY INTERFACE_INCLUDE_DIRECTORIES)
  list(TRANSFORM directories REPLACE "^\\$<BUILD_INTERFACE:(.*)>$" "\\1")

  set(source "")
  foreach(directory IN LISTS directories)
    if(EXISTS "${directory}/hiredis/hiredis.h")
      return()
    endif()
    foreach(candidate IN ITEMS "${directory}" "${directory}/include/hiredis")
      if(NOT source AND EXISTS "${candidate}/hiredis.h")
        set(source "${candidate}")
      endif()
    endforeach()
  endforeach()
  if(NOT source)
    return() # Generator expressions hide the directory. The constructor of Redlock still detects a mismatch.
  endif()

  set(forwarding "${CMAKE_CURRENT_BINARY_DIR}/redlock-hiredis")
  file(GLOB headers RELATIVE "${source}" "${source}/*.h" "${source}/adapters/*.h")
  foreach(header IN LISTS headers)
    file(CONFIGURE OUTPUT "${forwarding}/hiredis/${header}" CONTENT "#include \"@source@/@header@\"\n" @ONLY)
  endforeach()
  foreach(property IN ITEMS INTERFACE_INCLUDE_DIRECTORIES INTERFACE_SYSTEM_INCLUDE_DIRECTORIES)
    set_property(TARGET ${target} APPEND PROPERTY ${property} "$<BUILD_INTERFACE:${forwarding}>")
  endforeach()
endfunction()
