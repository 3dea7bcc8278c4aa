# SPDX-License-Identifier: Apache-2.0
# Fault injection on real nodes. One program is both the supervisor and the clients.
redlock_program(redlock_chaos COMPILED main.cpp client.cpp clients.cpp judge.cpp nodes.cpp plan.cpp section.cpp settings.cpp
                shared_state.cpp supervisor.cpp)
target_link_libraries(redlock_chaos PRIVATE redlock_test_support)
target_include_directories(redlock_chaos PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}/..")

# The test keeps two processors busy, so it takes all their slots. It would slow down any other test.
add_test(NAME chaos COMMAND redlock_chaos --seconds 30)
set_tests_properties(chaos PROPERTIES LABELS chaos TIMEOUT 300 PROCESSORS 4)
add_test(NAME chaos.long COMMAND redlock_chaos --seconds 600)
set_tests_properties(chaos.long PROPERTIES LABELS long TIMEOUT 1200 PROCESSORS 4)
add_test(NAME chaos.checks COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/check.sh" $<TARGET_FILE:redlock_chaos>)
set_tests_properties(chaos.checks PROPERTIES LABELS chaos TIMEOUT 300 PROCESSORS 4)
