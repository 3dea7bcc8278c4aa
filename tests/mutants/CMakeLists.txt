# SPDX-License-Identifier: Apache-2.0
# Checks that the tests catch deliberate defects. run.py configures the preset "mutants". It compiles each catcher
# itself, with the flags and the archives that workshop.json names.

add_library(redlock_mutant_support STATIC EXCLUDE_FROM_ALL $<TARGET_OBJECTS:redlock_test_support>
                                                           $<TARGET_OBJECTS:redlock_test_places>)
add_dependencies(redlock_mutant_support redlock_clock_shim redlock_disk_shim)
add_library(redlock_mutant_simulations STATIC EXCLUDE_FROM_ALL $<TARGET_OBJECTS:redlock_simulation>)

if(REDLOCK_MUTANTS)
  set(libraries "")
  foreach(library IN ITEMS GTest::gmock GTest::gtest_main GTest::gtest OpenSSL::SSL OpenSSL::Crypto)
    string(APPEND libraries "\"$<TARGET_FILE:${library}>\", ")
  endforeach()
  file(
    GENERATE
    OUTPUT workshop.json
    CONTENT
      "{
  \"compiler\": [\"${CMAKE_CXX_COMPILER_LAUNCHER}\", \"${CMAKE_CXX_COMPILER}\"],
  \"flags\": [\"$<JOIN:$<TARGET_PROPERTY:redlock_development,INTERFACE_COMPILE_OPTIONS>,\"$<COMMA> \">\"],
  \"support\": \"$<TARGET_FILE:redlock_mutant_support>\",
  \"simulations\": \"$<TARGET_FILE:redlock_mutant_simulations>\",
  \"libraries\": [${libraries}\"-lhiredis\"]
}
"
    TARGET redlock_mutant_support)
endif()

# This only gives clang-tidy flags for the file, and shows that it compiles.
add_library(redlock_mutant_schedules OBJECT schedules.cpp)
redlock_use(redlock_mutant_schedules COMPILED)
target_include_directories(redlock_mutant_schedules PRIVATE ..)

if(NOT REDLOCK_PYTHON3)
  return()
endif()

add_test(NAME mutants.list COMMAND "${REDLOCK_PYTHON3}" -B "${CMAKE_CURRENT_SOURCE_DIR}/run.py" --check)
set_tests_properties(mutants.list PROPERTIES LABELS mutants TIMEOUT 30 PROCESSORS ${redlock_busy})
