# SPDX-License-Identifier: Apache-2.0
# The flags of a library that the user's project builds.

# Keeps C++23 and exceptions, whatever the project's flags say. Only the options of a source file follow all others.
# Further arguments are more such options.
function(redlock_keep_dialect source)
  set_property(SOURCE "${source}" APPEND PROPERTY COMPILE_OPTIONS -std=c++23 -fexceptions ${ARGN})
endfunction()

# Lists the library's directory and its parents.
function(redlock_list_directories library result)
  set(directories "")
  get_property(directory TARGET ${library} PROPERTY SOURCE_DIR)
  while(directory)
    list(APPEND directories "${directory}")
    get_directory_property(directory DIRECTORY "${directory}" PARENT_DIRECTORY)
  endwhile()
  set(${result} "${directories}" PARENT_SCOPE)
endfunction()

# Gives a directory's CMAKE_<language>_FLAGS, with those of the configuration or else of its build type.
function(redlock_get_language_flags directory language config result)
  if(NOT config)
    get_directory_property(config DIRECTORY "${directory}" DEFINITION CMAKE_BUILD_TYPE)
  endif()
  string(TOUPPER "${config}" config)
  get_directory_property(common DIRECTORY "${directory}" DEFINITION CMAKE_${language}_FLAGS)
  get_directory_property(specific DIRECTORY "${directory}" DEFINITION CMAKE_${language}_FLAGS_${config})
  set(${result} "${common} ${specific}" PARENT_SCOPE)
endfunction()

# Lists the configurations of a multi-config generator. With any other, the only one is OFF.
function(redlock_list_configs result)
  get_property(is_multi_config GLOBAL PROPERTY GENERATOR_IS_MULTI_CONFIG)
  set(${result} OFF PARENT_SCOPE)
  if(is_multi_config)
    set(${result} ${CMAKE_CONFIGURATION_TYPES} PARENT_SCOPE)
  endif()
endfunction()

# Turns a command line into an option that applies in one configuration.
function(redlock_make_option config flags result)
  string(REPLACE ">" "$<ANGLE-R>" flags "${flags}")
  set(condition 1)
  if(config)
    set(condition "$<CONFIG:${config}>")
  endif()
  set(${result} "$<${condition}:SHELL:${flags}>" PARENT_SCOPE)
endfunction()

# A target gets only the flags that were set before it. This adds those that its directory and the parents set later.
function(redlock_take_late_flags library)
  redlock_list_configs(configs)
  redlock_list_directories(${library} directories)
  list(GET directories 0 home)
  foreach(directory IN LISTS directories)
    foreach(property IN ITEMS COMPILE_DEFINITIONS COMPILE_OPTIONS INCLUDE_DIRECTORIES)
      get_directory_property(values DIRECTORY "${directory}" ${property})
      # The library's directory may not see a target that a parent has imported.
      foreach(use IN ITEMS "PROPERTY:([^,<>]+),[^<>]+" "[A-Z_]*FILE[A-Z_]*:([^<>]+)")
        string(REGEX REPLACE "[$]<TARGET_${use}>" "$<$<TARGET_EXISTS:\\1>:\\0>" values "${values}")
      endforeach()
      set_property(TARGET ${library} APPEND PROPERTY ${property} "${values}")
    endforeach()

    foreach(config IN LISTS configs)
      redlock_get_language_flags("${home}" CXX ${config} ours)
      redlock_get_language_flags("${directory}" CXX ${config} flags)
      separate_arguments(ours UNIX_COMMAND "${ours}")
      separate_arguments(missing UNIX_COMMAND "${flags}")
      list(REMOVE_ITEM missing ${ours})
      if(missing)
        redlock_make_option(${config} "${flags}" option)
        target_compile_options(${library} BEFORE PRIVATE "${option}")
      endif()
    endforeach()
  endforeach()
endfunction()
