# SPDX-License-Identifier: Apache-2.0
# Real servers that keep losing their data. The part "faults" runs these with the tests of chaos.
redlock_program(redlock_losses_worker COMPILED worker.cpp detour.cpp)
target_link_libraries(redlock_losses_worker PRIVATE ${CMAKE_DL_LIBS})
redlock_program(redlock_losses_crowd COMPILED crowd.cpp)

if(NOT REDLOCK_PYTHON3)
  redlock_not_built(losses losses python3)
  return()
endif()

add_test(NAME losses.judge COMMAND "${REDLOCK_PYTHON3}" -B judge_test.py)
add_test(NAME losses.faults COMMAND "${REDLOCK_PYTHON3}" -B run.py $<TARGET_FILE:redlock_losses_worker>)
add_test(NAME losses.flush COMMAND "${REDLOCK_PYTHON3}" -B flush.py $<TARGET_FILE:redlock_losses_crowd>)
set_tests_properties(losses.judge losses.faults losses.flush
                     PROPERTIES LABELS losses TIMEOUT 300 WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
# Its time limit is in real time, so it runs alone.
set_tests_properties(losses.flush PROPERTIES PROCESSORS 4)
