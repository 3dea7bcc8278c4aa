# SPDX-License-Identifier: Apache-2.0
# Checks that mistakes outside the core cannot break safety. run.py builds its own program, on a copy of the headers.

# This only gives clang-tidy flags for the files, and shows that they compile.
add_library(redlock_boundary_schedule OBJECT schedule.cpp switches.cpp)
redlock_use(redlock_boundary_schedule COMPILED)
target_include_directories(redlock_boundary_schedule PRIVATE ..)

if(NOT REDLOCK_PYTHON3)
  return()
endif()

add_test(NAME boundary.list COMMAND "${REDLOCK_PYTHON3}" -B "${CMAKE_CURRENT_SOURCE_DIR}/run.py" --check)
set_tests_properties(boundary.list PROPERTIES LABELS boundary TIMEOUT 30 PROCESSORS ${redlock_busy})
