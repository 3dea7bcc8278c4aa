# SPDX-License-Identifier: Apache-2.0
# A user's project in C, and with -DLANGUAGES="C;CXX" also in C++11. check.sh puts the call sites beside this file.
cmake_minimum_required(VERSION 3.22)
project(sites LANGUAGES ${LANGUAGES})
set(CMAKE_C_STANDARD 99)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_CXX_STANDARD 11)
set(CMAKE_CXX_EXTENSIONS OFF)

find_package(redlock 0.7 REQUIRED COMPONENTS c)
find_package(Threads REQUIRED)

set(sources loop.c)
if(CMAKE_CXX_COMPILER_LOADED)
  list(APPEND sources callbacks.cpp mutex.cpp)
endif()
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY bin)
foreach(source IN LISTS sources)
  get_filename_component(site ${source} NAME_WE)
  add_library(${site} OBJECT ${source})
  target_link_libraries(${site} PRIVATE redlock::c)
  foreach(library IN ITEMS c c_static)
    add_executable(${site}_${library} $<TARGET_OBJECTS:${site}>)
    target_link_libraries(${site}_${library} PRIVATE redlock::${library} Threads::Threads)
  endforeach()
endforeach()

# A C program must be linked as C, or the link lacks CMAKE_C_FLAGS.
target_link_options(loop_c_static PRIVATE $<$<LINK_LANGUAGE:CXX>:--wrongly-linked-as-cxx>)
