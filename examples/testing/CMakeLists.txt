# SPDX-License-Identifier: Apache-2.0
# One example per test framework that is installed.

# testing_example(<name> <package> <target>)
function(testing_example name package library)
  find_package(${package} QUIET)
  if(NOT TARGET ${library})
    redlock_not_built(examples.testing.${name} "examples;frameworks" ${library})
    return()
  endif()
  redlock_program(example_testing_${name} COMPILED ${name}.cpp)
  target_link_libraries(example_testing_${name} PRIVATE ${library})
  target_compile_options(example_testing_${name} PRIVATE -O0)
  add_test(NAME examples.testing.${name} COMMAND example_testing_${name})
  set_tests_properties(examples.testing.${name} PROPERTIES LABELS "examples;frameworks" TIMEOUT 60)
endfunction()

testing_example(googletest GTest GTest::gtest_main)
testing_example(catch2 Catch2 Catch2::Catch2WithMain)
testing_example(doctest doctest doctest::doctest)
