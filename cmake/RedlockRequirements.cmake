# SPDX-License-Identifier: Apache-2.0
# Tells whether the project's tools can build the library. An older CMake must be able to read this file.

# Sets the variable to what the user must do, or to nothing. <redlock/version.hpp> checks the standard library.
function(redlock_check_tools result)
  # Apple's clang has other numbers, and zig's is older than the clang that we require. The header judges both.
  set(oldest_GNU 16)
  set(oldest_Clang 20)
  set(oldest "${oldest_${CMAKE_CXX_COMPILER_ID}}")

  set(steps "")
  if(CMAKE_VERSION VERSION_LESS 4.4)
    string(APPEND steps "redlock needs CMake 4.4, but this is ${CMAKE_VERSION}. Run a newer cmake. ")
  endif()
  if(CMAKE_CXX_COMPILER_LOADED AND oldest AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS oldest)
    string(APPEND steps "redlock needs GCC 16 or clang 22, but ${CMAKE_CXX_COMPILER} is version "
           "${CMAKE_CXX_COMPILER_VERSION}. Configure a new build tree with -DCMAKE_CXX_COMPILER=<a newer one>. ")
  endif()
  if(steps)
    string(APPEND steps "\"Install\" in redlock's README says where to get that. Older tools can use only the "
           "installed C library (docs/guide/c.md).")
  endif()
  set(${result} "${steps}" PARENT_SCOPE)
endfunction()

# Makes it an error to link an imported target. CMake prints the reason as the name of a target that it cannot find.
function(redlock_refuse_users target reason)
  set_property(TARGET ${target} PROPERTY INTERFACE_LINK_LIBRARIES "${target} is not available: ${reason}")
endfunction()
