// SPDX-License-Identifier: Apache-2.0
// The errors that all fences share. Users include <redlock/fencing.hpp>.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "redlock/result.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

[[nodiscard]] inline Failure fenced_off(std::string_view resource, std::uint64_t token,
                                        const std::string& seen) {
    return Failure{errc::fenced, "'" + std::string{resource} + "' has seen the fencing token " + seen +
                                     ", later than " + std::to_string(token)};
}

/// Returns why `token` is not a valid fencing token, or an empty string.
[[nodiscard]] inline std::string fence_error(std::uint64_t token) {
    if (token == 0) return "0 is not a fencing token";
    if (token <= fencing_token_max) return {};
    return std::to_string(token) + " is not a fencing token: it must be below 2^53";
}

}}}  // namespace redlock::detail
