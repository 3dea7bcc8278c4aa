# SPDX-License-Identifier: Apache-2.0
# Each fuzz target is <name>.cpp, with seed inputs in corpus/<name>. If REDLOCK_SANITIZE includes fuzzer-no-link (the
# preset "fuzz"), the targets are linked with libFuzzer. Otherwise each is a test that replays its corpus.

add_custom_target(redlock_fuzz)

# redlock_fuzz_target(<name> [<parts>...])
function(redlock_fuzz_target name)
  set(program redlock_fuzz_${name})
  if(REDLOCK_SANITIZE MATCHES "fuzzer")
    redlock_program(${program} COMPILED ${name}.cpp)
    target_link_options(${program} PRIVATE -fsanitize=fuzzer)
  else()
    redlock_program(${program} COMPILED ${name}.cpp replay.cpp)
    target_compile_options(${program} PRIVATE -O0) # optimising takes longer than the replay
    add_test(NAME fuzz.${name} COMMAND ${program} "${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name}")
    set_tests_properties(fuzz.${name} PROPERTIES LABELS fuzz TIMEOUT 60 PROCESSORS ${redlock_busy})
    add_dependencies(redlock_suites ${program})
  endif()
  target_include_directories(${program} PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}/..")
  target_link_libraries(${program} PRIVATE ${ARGN})
  add_dependencies(redlock_fuzz ${program})
endfunction()

redlock_fuzz_target(endpoints)
redlock_fuzz_target(handoff)
redlock_fuzz_target(will)
redlock_fuzz_target(replies)
redlock_fuzz_target(login)
redlock_fuzz_target(schedule redlock_simulation)
