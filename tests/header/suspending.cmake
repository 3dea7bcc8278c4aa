# SPDX-License-Identifier: Apache-2.0
# Checks that no await_suspend() can be inlined; Scheduler::Awaitable explains why. Task's is exempt, because no other
# thread can resume the task yet. Call it with -DROOT=<include/redlock>.

set(of_a_task "std::coroutine_handle<> await_suspend\\(std::coroutine_handle<> continuation\\) noexcept {$")

file(GLOB_RECURSE headers RELATIVE "${ROOT}" "${ROOT}/*.hpp")
set(problems "")
set(count 0)
foreach(header IN LISTS headers)
  file(STRINGS "${ROOT}/${header}" lines REGEX " await_suspend\\(([^)]|$)")
  foreach(line IN LISTS lines)
    math(EXPR count "${count} + 1")
    if(NOT line MATCHES "gnu::noinline" AND NOT (header STREQUAL "task.hpp" AND line MATCHES "${of_a_task}"))
      string(APPEND problems "  ${header}: ${line}\n")
    endif()
  endforeach()
endforeach()

if(problems OR count EQUAL 0)
  message(FATAL_ERROR "found ${count} declarations of await_suspend(); these lack gnu::noinline:\n${problems}")
endif()
