# SPDX-License-Identifier: Apache-2.0
# Tests the promises to users of earlier releases: their programs still work, and their clients work alongside
# new ones. tests/consumer builds release_0_2.cpp with every other way of linking, and release_0_3.cpp with the shared
# library, the module and the single header.

function(compat_test name)
  add_test(NAME compat.${name} COMMAND ${ARGN} WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
  set_tests_properties(compat.${name} PROPERTIES LABELS compat TIMEOUT 300 PROCESSORS ${redlock_busy} SKIP_RETURN_CODE 77)
endfunction()

add_custom_target(redlock_compat)
add_dependencies(redlock_compat redlock_clock_shim)

set(frozen release_0_1 release_0_2 release_0_3)
if(TARGET redlock::asio AND TARGET redlock::prometheus AND TARGET redlock::tls)
  list(APPEND frozen release_0_2_components release_0_3_components)
endif()
foreach(name IN ITEMS client ${frozen})
  redlock_program(redlock_compat_${name} COMPILED ${name}.cpp)
  target_compile_options(redlock_compat_${name} PRIVATE -O0 -g0)
  add_dependencies(redlock_compat redlock_compat_${name})
  if(name MATCHES "_components$")
    target_link_libraries(redlock_compat_${name} PRIVATE redlock::asio redlock::prometheus redlock::tls)
  endif()
endforeach()
foreach(name IN LISTS frozen)
  compat_test(${name} "${CMAKE_CURRENT_SOURCE_DIR}/with_node.sh" $<TARGET_FILE:redlock_compat_${name}>)
endforeach()
if(TARGET redlock::opentelemetry)
  redlock_program(redlock_compat_release_0_3_opentelemetry COMPILED release_0_3_opentelemetry.cpp)
  target_compile_options(redlock_compat_release_0_3_opentelemetry PRIVATE -O0 -g0)
  target_link_libraries(redlock_compat_release_0_3_opentelemetry PRIVATE redlock::opentelemetry)
  add_dependencies(redlock_compat redlock_compat_release_0_3_opentelemetry)
  compat_test(release_0_3_opentelemetry $<TARGET_FILE:redlock_compat_release_0_3_opentelemetry>)
endif()
compat_test(programs_are_unchanged sha256sum --check frozen.sha256)

find_program(REDLOCK_PYTHON3 python3)
if(REDLOCK_PYTHON3)
  # clang++ compiles the old clients faster.
  find_program(compiler NAMES clang++ "${CMAKE_CXX_COMPILER}" NO_CACHE)
  foreach(commit IN ITEMS 60732c6 69b8ca7 a76b7b8)
    # A fixture compiles each old client once, for all tests of its release.
    set(scratch "${CMAKE_CURRENT_BINARY_DIR}/${commit}")
    compat_test(old_client_${commit} "${REDLOCK_PYTHON3}" -B old_client.py ${commit} "${scratch}"
                ${CMAKE_CXX_COMPILER_LAUNCHER} "${compiler}")
    set_tests_properties(compat.old_client_${commit} PROPERTIES FIXTURES_SETUP old_client_${commit})
    foreach(suite IN ITEMS fleet readers)
      compat_test(${suite}_${commit} "${REDLOCK_PYTHON3}" -B ${suite}_test.py ${commit} "${scratch}"
                  $<TARGET_FILE:redlock_compat_client> $<TARGET_FILE:redlock_clock_shim>)
      set_tests_properties(compat.${suite}_${commit} PROPERTIES FIXTURES_REQUIRED old_client_${commit})
    endforeach()
  endforeach()
endif()
