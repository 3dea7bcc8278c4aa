// SPDX-License-Identifier: Apache-2.0
// The hashes on which all processes must agree, and the hash tag of a key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Computes FNV-1a.
[[nodiscard]] inline std::uint64_t hash_of(std::string_view text, std::uint64_t seed = 0xcbf29ce484222325) {
    for (const char character : text) seed = (seed ^ static_cast<unsigned char>(character)) * 0x100000001b3;
    return seed;
}

/// Returns the text between the first '{' and the next '}'. If that is empty, the key has no hash tag.
[[nodiscard]] constexpr std::string_view hash_tag_of(std::string_view key) noexcept {
    const std::size_t open = key.find('{');
    const std::size_t close = open == std::string_view::npos ? open : key.find('}', open);
    return close == std::string_view::npos ? std::string_view{} : key.substr(open + 1, close - open - 1);
}

/// Returns the cluster slot of the keys with this hash tag: CRC-16/XMODEM, modulo 16384.
[[nodiscard]] constexpr std::uint16_t slot_of(std::string_view tag) noexcept {
    unsigned crc = 0;
    for (const char character : tag) {
        crc ^= unsigned{static_cast<unsigned char>(character)} << 8U;
        for (int bit = 0; bit < 8; ++bit) crc = (crc & 0x8000U) != 0 ? (crc << 1U) ^ 0x1021U : crc << 1U;
    }
    return static_cast<std::uint16_t>(crc & 0x3FFFU);
}

}}}  // namespace redlock::detail
