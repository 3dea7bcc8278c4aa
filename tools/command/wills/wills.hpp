// SPDX-License-Identifier: Apache-2.0
// redlock wills: frees the locks of dead processes, once or all the time.
#pragma once

#include <cstddef>
#include <string>

#include "settings/settings.hpp"

namespace command {

struct WillsSettings {
    std::string directory{};
    std::size_t shards = 0;
    bool watches = false;
};

/// Returns the program's exit status, or throws if it cannot start.
[[nodiscard]] int wills(const Settings& settings, const WillsSettings& how);

}  // namespace command
