// SPDX-License-Identifier: Apache-2.0
// Detects whether a thread is blocked.
#pragma once

#include <sys/types.h>

#include <fstream>
#include <string>

namespace redlock::test {

// Returns true if the kernel reports this thread of our process as sleeping.
[[nodiscard]] inline bool is_asleep(pid_t thread) {
    std::ifstream file{"/proc/self/task/" + std::to_string(thread) + "/stat"};
    std::string id, name, state;
    return file >> id >> name >> state && state == "S";
}

}  // namespace redlock::test
