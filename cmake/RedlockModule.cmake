# SPDX-License-Identifier: Apache-2.0
# Creates redlock::module, for `import redlock;`. A compiler can import only a module that it compiled itself, in the
# same dialect, so the user's project compiles the interface even if redlock is installed.
cmake_policy(VERSION 3.22)
include("${CMAKE_CURRENT_LIST_DIR}/RedlockLinks.cmake")

# redlock_add_module(<directory of redlock.cppm> <variable>): on failure, sets the variable to the reason.
function(redlock_add_module directory error)
  set(${error} "" PARENT_SCOPE)
  if(CMAKE_VERSION VERSION_LESS 3.28
     OR NOT CMAKE_GENERATOR MATCHES "Ninja"
     OR NOT CMAKE_CXX_SCANDEP_SOURCE)
    string(CONCAT reason "redlock::module needs CMake 3.28, Ninja and a compiler with modules; this is CMake "
                  "${CMAKE_VERSION}, ${CMAKE_GENERATOR} and ${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}")
    set(${error} "${reason}" PARENT_SCOPE)
  elseif(NOT TARGET redlock::module)
    add_library(redlock_module STATIC EXCLUDE_FROM_ALL)
    target_sources(redlock_module PUBLIC FILE_SET CXX_MODULES BASE_DIRS "${directory}" FILES "${directory}/redlock.cppm")
    target_link_libraries(redlock_module PUBLIC redlock::compiled)
    set_target_properties(redlock_module PROPERTIES CXX_SCAN_FOR_MODULES ON POSITION_INDEPENDENT_CODE ON)
    # Unlike an alias, an imported target lets users export a library that links it.
    add_library(redlock::module INTERFACE IMPORTED GLOBAL)
    target_link_libraries(redlock::module INTERFACE redlock_module)
    cmake_language(DEFER DIRECTORY "${CMAKE_SOURCE_DIR}" CALL redlock_match_module_dialect)
  endif()
endfunction()

# Gives the module the standard and the extensions of the first target that links it, directly or through interface
# libraries.
function(redlock_match_module_dialect)
  redlock_list_targets("${CMAKE_SOURCE_DIR}" targets)
  foreach(target IN LISTS targets)
    get_property(pending TARGET ${target} PROPERTY LINK_LIBRARIES)
    get_property(features TARGET ${target} PROPERTY COMPILE_FEATURES)
    set(linked "")
    while(pending)
      list(POP_FRONT pending library)
      if(TARGET "${library}" AND NOT library IN_LIST linked)
        list(APPEND linked "${library}")
        get_property(more TARGET ${library} PROPERTY INTERFACE_COMPILE_FEATURES)
        list(APPEND features ${more})
        get_property(type TARGET ${library} PROPERTY TYPE)
        if(type STREQUAL "INTERFACE_LIBRARY")
          get_property(more TARGET ${library} PROPERTY INTERFACE_LINK_LIBRARIES)
          list(APPEND pending ${more})
        endif()
      endif()
    endwhile()
    if("redlock_module" IN_LIST linked)
      set_property(TARGET redlock_module PROPERTY COMPILE_FEATURES ${features})
      foreach(property IN ITEMS CXX_STANDARD CXX_EXTENSIONS)
        get_property(value TARGET ${target} PROPERTY ${property})
        set_property(TARGET redlock_module PROPERTY ${property} ${value})
      endforeach()
      return()
    endif()
  endforeach()
endfunction()
