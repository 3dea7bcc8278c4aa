# SPDX-License-Identifier: Apache-2.0
# Checks that the tests catch deliberate defects. run.py builds and runs everything that it needs.
find_program(REDLOCK_PYTHON3 python3)
mark_as_advanced(REDLOCK_PYTHON3)
if(NOT REDLOCK_PYTHON3)
  message(STATUS "Skipping the mutants: python3 was not found")
  return()
endif()

function(redlock_mutants_test name label timeout_s)
  add_test(NAME ${name} COMMAND "${REDLOCK_PYTHON3}" -B "${CMAKE_CURRENT_SOURCE_DIR}/run.py" --build
                                "${CMAKE_CURRENT_BINARY_DIR}/${name}" ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT ${timeout_s} PROCESSORS ${redlock_busy})
endfunction()

redlock_mutants_test(mutants.list mutants 30 --check)
redlock_mutants_test(mutants.quick mutants 900 --quick)
set_tests_properties(mutants.quick PROPERTIES COST 100) # makes it start first
redlock_mutants_test(mutants.long long 7200)
