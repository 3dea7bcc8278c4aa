// SPDX-License-Identifier: Apache-2.0
// Counts the system calls of a function, by tracing a child process.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

namespace redlock::test {

// How often each system call was made. Those without a name here have their number.
using SystemCalls = std::map<std::string, int>;

// Runs `work` in a child, and returns the calls of its first thread between each two calls of mark(). Returns
// an empty list if the system does not allow tracing.
[[nodiscard]] std::vector<SystemCalls> system_calls_between_marks(const std::function<void()>& work);

void mark();

}  // namespace redlock::test
