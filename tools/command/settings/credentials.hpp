// SPDX-License-Identifier: Apache-2.0
// The user and the password, from flags, variables and files.
#pragma once

#include <string>
#include <string_view>

#include "settings/settings.hpp"

namespace command {

/// Sets Options::credentials; the timeouts and TLS must be set already. Returns the likely cause to report if
/// a node refuses the login, or an empty string.
[[nodiscard]] std::string add_credentials(redlock::Options& options, const Settings& settings,
                                          const redlock::Endpoints& nodes);

/// Returns true if the text has a server's reply to a wrong or missing password.
[[nodiscard]] bool is_refused_login(std::string_view text);

}  // namespace command
