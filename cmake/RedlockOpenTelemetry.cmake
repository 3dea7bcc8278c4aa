# SPDX-License-Identifier: Apache-2.0
# Creates redlock::opentelemetry (for <redlock/opentelemetry.hpp>) if the project has found opentelemetry-cpp. The
# project and its installed package both read this file. It does not search itself, because that package pulls in gRPC.

if(TARGET opentelemetry-cpp::api AND NOT TARGET redlock::opentelemetry)
  add_library(redlock::opentelemetry INTERFACE IMPORTED GLOBAL)
  target_link_libraries(redlock::opentelemetry INTERFACE redlock::redlock opentelemetry-cpp::api)
endif()
