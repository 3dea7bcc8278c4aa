# SPDX-License-Identifier: Apache-2.0
# One program per file: examples/tour.cpp becomes the target example_tour and the program tour.
file(GLOB sources CONFIGURE_DEPENDS "*.cpp")

# Skip the examples whose dependencies are not installed.
find_path(REDLOCK_LIBUV_INCLUDE uv.h)
find_library(REDLOCK_LIBUV_LIBRARY uv)
mark_as_advanced(REDLOCK_LIBUV_INCLUDE REDLOCK_LIBUV_LIBRARY)
if(NOT TARGET redlock::asio)
  list(FILTER sources EXCLUDE REGEX "/accounts[.]cpp$")
endif()
if(NOT REDLOCK_LIBUV_INCLUDE OR NOT REDLOCK_LIBUV_LIBRARY)
  list(FILTER sources EXCLUDE REGEX "/libuv[.]cpp$")
endif()

find_package(spdlog QUIET)
if(NOT TARGET spdlog::spdlog)
  list(FILTER sources EXCLUDE REGEX "/global_log[.]cpp$")
endif()

if(NOT TARGET redlock::prometheus OR NOT TARGET prometheus-cpp::pull)
  list(FILTER sources EXCLUDE REGEX "/metrics[.]cpp$")
endif()

list(FILTER sources EXCLUDE REGEX "/transfer[.]cpp$") # it needs libpq; see below

foreach(source IN LISTS sources)
  get_filename_component(name "${source}" NAME_WE)
  redlock_program(example_${name} COMPILED "${source}")
  set_target_properties(example_${name} PROPERTIES OUTPUT_NAME ${name})
endforeach()

if(TARGET example_accounts)
  redlock_use_asio(example_accounts)
endif()
if(TARGET example_libuv)
  target_include_directories(example_libuv SYSTEM PRIVATE "${REDLOCK_LIBUV_INCLUDE}")
  target_link_libraries(example_libuv PRIVATE "${REDLOCK_LIBUV_LIBRARY}")
endif()

if(TARGET example_global_log)
  target_link_libraries(example_global_log PRIVATE spdlog::spdlog)
endif()
if(TARGET example_metrics)
  target_link_libraries(example_metrics PRIVATE redlock::prometheus prometheus-cpp::pull)
endif()

redlock_use_libpq(example_fencing) # without libpq, the example uses only Redis
if(redlock_libpq_INCLUDE AND redlock_libpq_LIBRARY)
  redlock_program(example_transfer COMPILED transfer.cpp)
  set_target_properties(example_transfer PROPERTIES OUTPUT_NAME transfer)
  redlock_use_libpq(example_transfer)
endif()
