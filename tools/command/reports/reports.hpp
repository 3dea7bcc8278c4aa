// SPDX-License-Identifier: Apache-2.0
// The commands; each returns the exit status of the program.
#pragma once

#include <string>
#include <vector>

#include "settings/settings.hpp"

namespace command {

/// Whether the nodes are fit for locks; `name`: whose keys are looked at too.
[[nodiscard]] int check(const Settings& settings, const std::string& name, bool is_json);

/// Who holds a lock.
[[nodiscard]] int inspect(const Settings& settings, const std::string& name);

struct WatchSettings {
    std::vector<std::string> names{};
    double interval_s = 1;
    unsigned count = 0;  ///< 0: until it is ended
};

/// The nodes and the holders of locks, again and again.
[[nodiscard]] int watch(const Settings& settings, const WatchSettings& how);

}  // namespace command
