// SPDX-License-Identifier: Apache-2.0
// Token, the random value that proves ownership of a lock, and the upper limit of fencing tokens.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// The largest possible fencing token. Numbers up to this one are exact in Lua and JavaScript too.
inline constexpr std::uint64_t fencing_token_max = (std::uint64_t{1} << 53U) - 1;

/// Proves ownership of a lock: 20 random bytes as 40 hex digits, fresh for every attempt, prefixed with
/// Options::owner and a colon if that is set. It is a distinct type so that it cannot be passed as a
/// resource.
class Token {
   public:
    static constexpr std::size_t byte_count = 20;

    Token() = default;

    /// Builds a token from random bytes.
    explicit Token(std::span<const unsigned char, byte_count> bytes, std::string_view owner = {}) {
        std::array<char, 2 * byte_count> digits{};
        for (std::size_t i = 0; i < byte_count; ++i) {
            digits[2 * i] = "0123456789abcdef"[bytes[i] >> 4U];
            digits[2 * i + 1] = "0123456789abcdef"[bytes[i] & 0xFU];
        }
        text_.reserve(owner.size() + 1 + digits.size());
        if (!owner.empty()) text_.append(owner).push_back(':');
        text_.append(digits.data(), digits.size());
    }

    /// Parses the output of str(), or the token of another Redlock library. Throws std::invalid_argument
    /// unless `text` is 1 to 128 printable ASCII characters without spaces.
    [[nodiscard]] static Token parse(std::string_view text) {
        bool good = !text.empty() && text.size() <= 128;
        for (const char c : text) good = good && c > ' ' && c <= '~';
        if (!good) {
            throw std::invalid_argument{
                "redlock: a token must be 1 to 128 printable characters without spaces"};
        }
        Token token;
        token.text_ = text;
        return token;
    }

    /// Returns the token as text.
    [[nodiscard]] const std::string& str() const noexcept { return text_; }
    [[nodiscard]] explicit operator std::string_view() const noexcept { return text_; }
    friend bool operator==(const Token&, const Token&) = default;
    /// Compares the token's text.
    friend bool operator==(const Token& token, std::string_view text) noexcept { return token.text_ == text; }

   private:
    std::string text_;
};

}}  // namespace redlock
