# SPDX-License-Identifier: Apache-2.0
# Imports the module. With REDLOCK_SOURCE it builds redlock as a subproject, with the compiler's default extensions.
# Otherwise it uses the installed package, in a dialect that only the program's target sets.
cmake_minimum_required(VERSION 3.28)
project(consumer_module LANGUAGES CXX)

if(REDLOCK_SOURCE)
  set(REDLOCK_BUILD_COMPILED ON)
  set(REDLOCK_BUILD_MODULE ON)
  set(REDLOCK_INSTALL ON)
  add_subdirectory("${REDLOCK_SOURCE}" redlock)
  foreach(name IN ITEMS release_0_2 release_0_3)
    add_executable(${name} ../../compat/${name}.cpp)
    target_compile_definitions(${name} PRIVATE IMPORT_REDLOCK)
    target_link_libraries(${name} PRIVATE redlock::module)
  endforeach()
else()
  find_package(redlock REQUIRED)
  add_executable(consumer_module main.cpp)
  target_compile_features(consumer_module PRIVATE cxx_std_23)
  set_target_properties(consumer_module PROPERTIES CXX_EXTENSIONS OFF)
  target_link_libraries(consumer_module PRIVATE redlock::module)
endif()
