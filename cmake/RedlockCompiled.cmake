# SPDX-License-Identifier: Apache-2.0
# Creates redlock::compiled if no prebuilt library has that name. The user's project then compiles the library, once,
# and only if something links it. The project, its installed package and the Conan package all read this file.
if(CMAKE_VERSION VERSION_LESS 3.22)
  return() # the package's other targets may still work
endif()
cmake_policy(VERSION 3.22)

function(redlock_add_compiled)
  # A project may find redlock without having C++, or C++20.
  if(TARGET redlock::compiled OR NOT "cxx_std_20" IN_LIST CMAKE_CXX_COMPILE_FEATURES)
    return()
  endif()
  set(source "${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/redlock.cpp")
  file(CONFIGURE OUTPUT "${source}" CONTENT "#include <redlock/src.hpp>\n")
  add_library(redlock_in_project STATIC EXCLUDE_FROM_ALL "${source}")
  target_link_libraries(redlock_in_project PRIVATE redlock::redlock)
  set_target_properties(
    redlock_in_project
    PROPERTIES COMPILE_FEATURES cxx_std_20 # target_compile_features() would also set CXX_STANDARD
               POSITION_INDEPENDENT_CODE ON
               CXX_VISIBILITY_PRESET hidden
               VISIBILITY_INLINES_HIDDEN ON)
  # The project's tools are meant for its own code.
  foreach(tool IN ITEMS AUTOMOC AUTORCC AUTOUIC CXX_SCAN_FOR_MODULES EXPORT_COMPILE_COMMANDS UNITY_BUILD)
    set_property(TARGET redlock_in_project PROPERTY ${tool} OFF)
  endforeach()
  foreach(tool IN ITEMS CLANG_TIDY CPPCHECK CPPLINT INCLUDE_WHAT_YOU_USE)
    set_property(TARGET redlock_in_project PROPERTY CXX_${tool} "")
  endforeach()

  # Unlike an alias, an imported target lets users export a library that links it.
  add_library(redlock::compiled INTERFACE IMPORTED GLOBAL)
  get_property(directories TARGET redlock::redlock PROPERTY INTERFACE_INCLUDE_DIRECTORIES)
  set_target_properties(
    redlock::compiled
    PROPERTIES INTERFACE_COMPILE_DEFINITIONS REDLOCK_COMPILED
               INTERFACE_COMPILE_FEATURES cxx_std_20
               INTERFACE_INCLUDE_DIRECTORIES "${directories}"
               INTERFACE_LINK_LIBRARIES redlock_in_project)
  cmake_language(DEFER DIRECTORY "${CMAKE_SOURCE_DIR}" CALL redlock_take_project_flags)
  cmake_language(DEFER DIRECTORY "${CMAKE_SOURCE_DIR}" CALL redlock_warn_of_other_flags)
endfunction()

# A target gets only the flags that were set before it. This adds those that its directory and the parents set later.
function(redlock_take_project_flags)
  get_property(home TARGET redlock_in_project PROPERTY SOURCE_DIR)
  set(directory "${home}")
  while(directory)
    foreach(property IN ITEMS COMPILE_DEFINITIONS COMPILE_OPTIONS INCLUDE_DIRECTORIES)
      get_directory_property(values DIRECTORY "${directory}" ${property})
      list(FILTER values EXCLUDE REGEX "\\$<TARGET_") # an imported target may be invisible in our directory
      set_property(TARGET redlock_in_project APPEND PROPERTY ${property} "${values}")
    endforeach()

    foreach(config IN ITEMS "" ${CMAKE_BUILD_TYPE} ${CMAKE_CONFIGURATION_TYPES})
      string(TOUPPER "CMAKE_CXX_FLAGS_${config}" variable)
      string(REGEX REPLACE "_$" "" variable "${variable}")
      get_directory_property(ours DIRECTORY "${home}" DEFINITION ${variable})
      get_directory_property(flags DIRECTORY "${directory}" DEFINITION ${variable})
      string(FIND "${ours}" "${flags}" position)
      if(position EQUAL -1 AND config)
        target_compile_options(redlock_in_project PRIVATE "$<$<CONFIG:${config}>:SHELL:${flags}>")
      elseif(position EQUAL -1)
        target_compile_options(redlock_in_project PRIVATE "SHELL:${flags}")
      endif()
    endforeach()

    foreach(property IN ITEMS CXX_STANDARD CXX_EXTENSIONS)
      get_property(is_set TARGET redlock_in_project PROPERTY ${property} SET)
      get_directory_property(value DIRECTORY "${directory}" DEFINITION CMAKE_${property})
      if(NOT is_set AND NOT value STREQUAL "")
        set_property(TARGET redlock_in_project PROPERTY ${property} "${value}")
      endif()
    endforeach()
    get_directory_property(directory DIRECTORY "${directory}" PARENT_DIRECTORY)
  endwhile()
  # The project's warnings are for its own code, and it may allow exceptions only where it uses redlock.
  target_compile_options(redlock_in_project PRIVATE -w -fexceptions)
endfunction()

# One library cannot suit targets whose flags differ. The linker accepts the mix, which crashes or reports false races.
function(redlock_warn_of_other_flags)
  redlock_list_critical_flags(redlock_in_project ours)
  redlock_list_targets("${CMAKE_SOURCE_DIR}" targets)
  foreach(target IN LISTS targets)
    get_property(libraries TARGET ${target} PROPERTY LINK_LIBRARIES)
    if("redlock::compiled" IN_LIST libraries)
      redlock_list_critical_flags(${target} theirs)
      if(NOT theirs STREQUAL ours)
        message(WARNING "${target} is compiled with [${theirs}], but links redlock::compiled, which is compiled with "
                        "[${ours}]. Set these flags for the whole project, or give the same ones to the target "
                        "redlock_in_project, or link redlock::redlock instead.")
      endif()
    endif()
  endforeach()
endfunction()

# Lists those flags of a target that must match the library's. It does not evaluate generator expressions.
function(redlock_list_critical_flags target result)
  get_property(directory TARGET ${target} PROPERTY SOURCE_DIR)
  string(TOUPPER "${CMAKE_BUILD_TYPE};${CMAKE_CONFIGURATION_TYPES}" configs)
  list(TRANSFORM configs PREPEND CMAKE_CXX_FLAGS_)
  set(text "")
  foreach(variable IN ITEMS CMAKE_CXX_FLAGS ${configs})
    get_directory_property(more DIRECTORY "${directory}" DEFINITION ${variable})
    string(APPEND text " ${more}")
  endforeach()
  get_directory_property(more DIRECTORY "${directory}" COMPILE_DEFINITIONS)
  string(APPEND text " ${more}")

  set(pending ${target})
  set(seen "")
  set(prefix "")
  while(pending)
    list(POP_FRONT pending library)
    if(TARGET "${library}" AND NOT library IN_LIST seen)
      list(APPEND seen "${library}")
      foreach(property IN ITEMS COMPILE_DEFINITIONS COMPILE_FLAGS COMPILE_OPTIONS LINK_LIBRARIES)
        get_property(more TARGET ${library} PROPERTY ${prefix}${property})
        string(APPEND text " ${more}")
      endforeach()
      list(APPEND pending ${more})
      set(prefix INTERFACE_)
    endif()
  endwhile()

  string(REGEX REPLACE "-fsanitize=[a-z,-]*(thread|memory)" "-fsanitize=\\1" text "${text}")
  string(REGEX MATCHALL "-fsanitize=(thread|memory)|_GLIBCXX_DEBUG|_GLIBCXX_USE_CXX11_ABI=0|REDLOCK_POSIX" flags "${text}")
  list(REMOVE_DUPLICATES flags)
  list(SORT flags)
  set(${result} "${flags}" PARENT_SCOPE)
endfunction()

# Lists the targets of a directory and its subdirectories.
function(redlock_list_targets directory result)
  get_directory_property(targets DIRECTORY "${directory}" BUILDSYSTEM_TARGETS)
  get_directory_property(children DIRECTORY "${directory}" SUBDIRECTORIES)
  foreach(child IN LISTS children)
    redlock_list_targets("${child}" more)
    list(APPEND targets ${more})
  endforeach()
  set(${result} "${targets}" PARENT_SCOPE)
endfunction()

redlock_add_compiled()
