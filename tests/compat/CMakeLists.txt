# SPDX-License-Identifier: Apache-2.0
# Tests the promises to users of earlier releases: their programs still work, and their clients work alongside
# new ones. tests/consumer builds release_0_2.cpp with every other way of linking.

function(compat_test name)
  add_test(NAME compat.${name} COMMAND ${ARGN} WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
  set_tests_properties(compat.${name} PROPERTIES LABELS compat TIMEOUT 300 PROCESSORS ${redlock_busy} SKIP_RETURN_CODE 77)
endfunction()

set(frozen release_0_1 release_0_2)
if(TARGET redlock::asio AND TARGET redlock::prometheus AND TARGET redlock::tls)
  list(APPEND frozen release_0_2_components)
endif()
foreach(name IN ITEMS client reader_client ${frozen})
  redlock_program(redlock_compat_${name} COMPILED ${name}.cpp)
  target_compile_options(redlock_compat_${name} PRIVATE -O0 -g0)
  if(name MATCHES "_components$")
    target_link_libraries(redlock_compat_${name} PRIVATE redlock::asio redlock::prometheus redlock::tls)
  endif()
endforeach()
foreach(name IN LISTS frozen)
  compat_test(${name} "${CMAKE_CURRENT_SOURCE_DIR}/with_node.sh" $<TARGET_FILE:redlock_compat_${name}>)
endforeach()
compat_test(programs_are_unchanged sha256sum --check frozen.sha256)

find_program(REDLOCK_PYTHON3 python3)
if(REDLOCK_PYTHON3)
  # clang++ compiles the old clients faster.
  find_program(compiler NAMES clang++ "${CMAKE_CXX_COMPILER}" NO_CACHE)
  foreach(commit IN ITEMS 60732c6 69b8ca7)
    compat_test(
      fleet_${commit} "${REDLOCK_PYTHON3}" -B fleet_test.py ${commit} "${CMAKE_CURRENT_BINARY_DIR}/${commit}"
      $<TARGET_FILE:redlock_compat_client> $<TARGET_FILE:redlock_clock_shim> ${CMAKE_CXX_COMPILER_LAUNCHER}
      "${compiler}")
    compat_test(
      readers_${commit} "${REDLOCK_PYTHON3}" -B readers_test.py ${commit} "${CMAKE_CURRENT_BINARY_DIR}/${commit}"
      $<TARGET_FILE:redlock_compat_reader_client> $<TARGET_FILE:redlock_clock_shim> ${CMAKE_CXX_COMPILER_LAUNCHER}
      "${compiler}")
    # Both build the old client in one folder, so that the second finds it in the compiler cache.
    set_tests_properties(compat.fleet_${commit} compat.readers_${commit} PROPERTIES RESOURCE_LOCK client_${commit})
  endforeach()
endif()
