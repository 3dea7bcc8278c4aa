// SPDX-License-Identifier: Apache-2.0
// redlock run.
#pragma once

#include <string>
#include <vector>

#include "settings/settings.hpp"

namespace command {

struct RunSettings {
    std::string name{};
    std::vector<std::string> job{};
    double ttl_s = 30;
    double wait_s = -1;  ///< below 0: as long as it takes
    bool is_impatient = false;
    int conflict_status = 1;
    double kill_after_s = 5;
};

/// Runs a job while the lock is held.
[[nodiscard]] int run(const Settings& settings, const RunSettings& how);

}  // namespace command
