// SPDX-License-Identifier: Apache-2.0
// redlock run: runs a job while a lock is held.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "settings/settings.hpp"

namespace command {

struct RunSettings {
    std::vector<std::string> names{};
    std::vector<std::string> job{};
    std::chrono::milliseconds ttl{30'000};
    std::chrono::milliseconds wait = redlock::forever;
    std::chrono::milliseconds hold{0};
    std::optional<std::chrono::milliseconds> stop_time{};  ///< see stop_times_of(), like the next
    std::optional<std::chrono::milliseconds> kill_after{};
    std::chrono::milliseconds max_time{0};  ///< 0: no limit
    bool is_shared = false;
    std::size_t permits = 0;  ///< 0: an ordinary lock
    int conflict_status = 1;
    std::string metrics_file{};
    bool is_single_child = false;  ///< only the command gets forwarded signals
    bool is_shell_line = false;    ///< the job begins with the shell

    /// "'a', 'b'"
    [[nodiscard]] std::string quoted_names() const {
        std::string text;
        for (const std::string& name : names)
            text.append(text.empty() ? "'" : ", '").append(name).append("'");
        return text;
    }
};

/// Returns the exit status. If a signal killed the job, this process dies of the same signal.
[[nodiscard]] int run(const Settings& settings, const RunSettings& how);

}  // namespace command
