// SPDX-License-Identifier: Apache-2.0
// How Options::owner appears in a token.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "redlock/text/printable.hpp"
#include "redlock/text/sha1.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Token::parse() of every release takes 128 characters, so a longer token could not be handed over. An owner
/// that does not fit keeps its head (a host name) and its tail (a pid), with a digest of the whole between.
[[nodiscard]] inline std::string owner_in_token(std::string_view owner) {
    constexpr std::size_t room = 128 - 1 - 2 * Token::byte_count;
    constexpr std::size_t head = 64;
    constexpr std::size_t tail = 8;
    if (owner.size() <= room) return std::string{owner};
    const auto digest = sha1_hex(owner);
    const std::string_view middle{digest.data(), room - head - tail - 2};
    return joined({owner.substr(0, head), "~", middle, "~", owner.substr(owner.size() - tail)});
}

}}}  // namespace redlock::detail
