# SPDX-License-Identifier: Apache-2.0
# Each program replaces functions of the C library to behave like another system. Sanitizers replace them too.
if(CMAKE_SYSTEM_NAME STREQUAL "Linux" AND NOT REDLOCK_SANITIZE)
  foreach(system IN ITEMS freebsd macos)
    set(program redlock_pretended_${system}_tests)
    redlock_program(${program} ${system}_test.cpp)
    target_include_directories(${program} PRIVATE ..)
    target_compile_options(${program} PRIVATE -O0 -DREDLOCK_POSIX)
    target_link_libraries(${program} PRIVATE GTest::gtest_main)
    redlock_each_test(${program} pretended "*" LABELS pretended TIMEOUT 60)
  endforeach()
endif()
