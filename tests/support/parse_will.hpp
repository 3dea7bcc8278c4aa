// SPDX-License-Identifier: Apache-2.0
// Parses a will that is in memory.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "redlock/detail/will/format.hpp"

namespace redlock::test {

[[nodiscard]] inline auto parse_will(std::string_view bytes, std::string& why) {
    const auto next = [&](std::size_t count) {
        const std::string_view piece = bytes.substr(0, count);
        bytes.remove_prefix(piece.size());
        return piece;
    };
    return redlock::detail::parse_will(bytes.size(), next, why);
}

}  // namespace redlock::test
