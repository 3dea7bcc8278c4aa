// SPDX-License-Identifier: Apache-2.0
// The subcommands for operators. Each returns the program's exit status, or throws if it cannot ask the
// nodes.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "reports/accept.hpp"
#include "settings/settings.hpp"

namespace command {

/// Reports whether the nodes are fit for locks. With a `name`, also checks the rights to that lock's keys.
[[nodiscard]] int check(const Settings& settings, const std::string& name, const Codes& accepted,
                        bool is_json);

/// Checks each tag of redlock::Shards::over_tags(), and reports the worst.
[[nodiscard]] int check_shards(const Settings& settings, std::size_t count, const Codes& accepted,
                               bool is_json);

/// Prints the result of a check that could not start.
[[nodiscard]] int check_unknown(const std::string& reason, bool is_json);

/// Shows who holds a lock.
[[nodiscard]] int inspect(const Settings& settings, const std::string& name, bool is_json);

/// Shows the locks whose names match a Redis glob pattern. `wants_all` adds keys that only might be locks.
[[nodiscard]] int list(const Settings& settings, const std::string& pattern, bool wants_all, bool is_json);

/// Takes a lock from its holder. `is_forced` also permits tokens of other Redlock clients.
[[nodiscard]] int break_lock(const Settings& settings, const std::string& name, bool is_confirmed,
                             bool is_forced);

struct WatchSettings {
    std::vector<std::string> names{};
    double interval_s = 1;
    unsigned count = 0;  ///< 0: until it is ended
};

/// Shows the nodes and the holders of locks at an interval.
[[nodiscard]] int watch(const Settings& settings, const WatchSettings& how);

}  // namespace command
