# SPDX-License-Identifier: Apache-2.0
# Creates redlock::prometheus (for <redlock/prometheus.hpp>) if prometheus-cpp is found. The project and its installed
# package both read this file.

if(NOT TARGET prometheus-cpp::core)
  find_package(prometheus-cpp CONFIG QUIET)
endif()
if(TARGET prometheus-cpp::core AND NOT TARGET redlock::prometheus)
  add_library(redlock::prometheus INTERFACE IMPORTED GLOBAL)
  target_link_libraries(redlock::prometheus INTERFACE redlock::redlock prometheus-cpp::core)
endif()
