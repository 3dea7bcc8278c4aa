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

if(NOT TARGET redlock::prometheus OR NOT TARGET prometheus-cpp::pull)
  list(FILTER sources EXCLUDE REGEX "/metrics[.]cpp$")
endif()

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

if(TARGET example_metrics)
  target_link_libraries(example_metrics PRIVATE redlock::prometheus prometheus-cpp::pull)
endif()

redlock_use_libpq(example_fencing) # without libpq, the example uses only Redis

if(REDLOCK_BUILD_TESTS)
  add_test(NAME readme COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/check_readme.sh")
  set_tests_properties(readme PROPERTIES LABELS header)
  add_test(NAME examples.cron COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/check_cron.sh" $<TARGET_FILE:example_cron>)
  add_test(NAME examples.run COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/check_run.sh" $<TARGET_FILE:example_quickstart>
                                     $<TARGET_FILE:example_cron>)
  add_test(NAME examples.build COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/check_build.sh" "${CMAKE_CXX_COMPILER}")
  set_tests_properties(examples.build PROPERTIES LABELS examples TIMEOUT 120)
  add_test(NAME examples.stream COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/check_stream.sh" $<TARGET_FILE:example_stream>)
  set_tests_properties(examples.stream PROPERTIES LABELS examples TIMEOUT 60)
  set(loops example_epoll)
  foreach(name IN ITEMS example_libuv example_accounts)
    if(TARGET ${name})
      list(APPEND loops ${name})
    endif()
  endforeach()
  list(TRANSFORM loops REPLACE "(.+)" "$<TARGET_FILE:\\1>")
  add_test(NAME examples.loops COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/check_loops.sh" ${loops})
  if(TARGET example_metrics)
    add_test(NAME examples.metrics COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/check_metrics.py"
                                           $<TARGET_FILE:example_metrics>)
    set_tests_properties(examples.metrics PROPERTIES LABELS examples TIMEOUT 120 SKIP_RETURN_CODE 77)
  endif()
  set_tests_properties(examples.cron examples.loops examples.run PROPERTIES LABELS examples TIMEOUT 60)
endif()
