# SPDX-License-Identifier: Apache-2.0
# Creates the targets of the optional headers. The project and its installed package both read this file. Each function
# does nothing if the library that its header needs is missing.

function(redlock_add_component name)
  if(NOT TARGET redlock::${name})
    add_library(redlock::${name} INTERFACE IMPORTED GLOBAL)
    target_link_libraries(redlock::${name} INTERFACE redlock::redlock ${ARGN})
  endif()
endfunction()

# redlock_add_asio(asio asio.hpp) or redlock_add_asio(boost_asio boost/asio.hpp)
function(redlock_add_asio name header)
  string(TOUPPER "REDLOCK_${name}_INCLUDE" directory)
  find_path(${directory} ${header})
  mark_as_advanced(${directory})
  if(${directory} AND NOT TARGET redlock::${name})
    redlock_add_component(${name})
    target_include_directories(redlock::${name} SYSTEM INTERFACE "${${directory}}")
  endif()
endfunction()

# This is a macro, so that the caller gets the package's variables.
macro(redlock_add_prometheus)
  if(NOT TARGET prometheus-cpp::core)
    find_package(prometheus-cpp CONFIG QUIET)
  endif()
  if(TARGET prometheus-cpp::core)
    redlock_add_component(prometheus prometheus-cpp::core)
  endif()
endmacro()

# This does not search, because that package pulls in gRPC.
function(redlock_add_opentelemetry)
  if(TARGET opentelemetry-cpp::api)
    redlock_add_component(opentelemetry opentelemetry-cpp::api)
  endif()
endfunction()
