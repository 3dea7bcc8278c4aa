// SPDX-License-Identifier: Apache-2.0
// Removes our own arguments, which may be secret, from a server's error message.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/base/format.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Finds a secret in every form in which servers echo an argument: verbatim, with unprintable characters
/// replaced, escaped, or truncated.
class EchoFinder {
   public:
    explicit EchoFinder(std::string_view text) : text_{text}, is_covered_(text.size()) {}

    void cover(std::string_view secret) {
        // A server that treats an argument as a C string stops at its first NUL.
        const std::size_t nul = secret.find('\0');
        if (nul != std::string_view::npos) cover(secret.substr(0, nul));
        if (secret.empty()) return;
        for (std::size_t at = 0; at < text_.size(); ++at) {
            for (const bool is_escaped : {false, true}) {
                const Echo echo = echo_at(at, secret, is_escaped);
                if (!reveals(echo, at, secret)) continue;
                const auto first = is_covered_.begin() + static_cast<std::ptrdiff_t>(at);
                std::fill(first, first + static_cast<std::ptrdiff_t>(echo.length), true);
            }
        }
    }

    /// Returns the text up to `end`, with "***" in place of each covered range.
    [[nodiscard]] std::string masked(std::size_t end) const {
        std::string plain;
        for (std::size_t at = 0; at < std::min(end, text_.size()); ++at) {
            if (!is_covered_[at]) {
                plain.push_back(text_[at]);
            } else if (at == 0 || !is_covered_[at - 1]) {
                plain.append("***");
            }
        }
        return plain;
    }

   private:
    /// A match: `length` bytes of the text echo the first `secret` bytes of the secret.
    struct Echo {
        std::size_t length = 0;
        std::size_t secret = 0;
    };

    [[nodiscard]] static bool is_alphanumeric(char c) noexcept {
        return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
               static_cast<unsigned char>(c) >= 0x80;
    }
    [[nodiscard]] static bool is_printable(char c) noexcept { return c >= ' ' && c <= '~'; }

    [[nodiscard]] bool is_delimited(std::size_t begin, std::size_t end) const noexcept {
        const bool is_open = begin == 0 || !is_alphanumeric(text_[begin - 1]);
        return is_open && (end >= text_.size() || !is_alphanumeric(text_[end]));
    }

    /// Returns true if the echo shows too much of the secret to be a coincidence.
    [[nodiscard]] bool reveals(const Echo& echo, std::size_t at, std::string_view secret) const noexcept {
        constexpr std::size_t long_enough = 4;  // shorter matches occur by chance
        constexpr std::size_t long_prefix = 8;
        if (echo.secret < std::min(secret.size(), long_prefix)) return false;
        return echo.length >= long_enough || is_delimited(at, at + echo.length);
    }

    [[nodiscard]] Echo echo_at(std::size_t at, std::string_view secret, bool is_escaped) const {
        Echo echo;
        while (echo.secret < secret.size()) {
            const std::string_view rest = text_.substr(at + echo.length);
            const std::size_t step =
                is_escaped ? escape_of(secret[echo.secret], rest) : byte_of(secret[echo.secret], rest);
            if (step == 0) break;
            echo.length += step;
            ++echo.secret;
        }
        return echo;
    }

    /// Returns 1 if the first byte of `text` can be an echo of `c`, otherwise 0.
    [[nodiscard]] static std::size_t byte_of(char c, std::string_view text) noexcept {
        if (text.empty()) return 0;
        if (text.front() == c) return 1;
        const bool is_stand_in = text.front() == ' ' || text.front() == '.' || text.front() == '?';
        return !is_printable(c) && is_stand_in ? 1 : 0;
    }

    /// Returns the length of the echo of `c` at the start of `text` if the server escapes (\" \\ \n \x0a).
    [[nodiscard]] static std::size_t escape_of(char c, std::string_view text) noexcept {
        if (text.size() < 2 || text.front() != '\\') return c == '\\' ? 0 : byte_of(c, text);
        if (text[1] == c && !is_alphanumeric(c)) return 2;
        constexpr std::string_view named{
            "\nn\rr\tt\aa\bb\0"
            "0",
            12};
        for (std::size_t i = 0; i + 1 < named.size(); i += 2) {
            if (named[i] == c && named[i + 1] == text[1]) return 2;
        }
        if (text.size() < 4 || (text[1] != 'x' && text[1] != 'X')) return 0;
        std::uint64_t byte = 0;
        return read_number<16>(text.substr(2, 2), byte) && byte == static_cast<unsigned char>(c) ? 4 : 0;
    }

    std::string_view text_;
    std::vector<bool> is_covered_;
};

/// Returns a server's error message with our arguments masked (R31), cut to 256 bytes. A secret of four or
/// more characters is masked everywhere, as is any prefix of at least eight; a shorter secret only as a whole
/// word. If the search would be too expensive, only the first word is kept.
[[nodiscard]] inline std::string scrubbed(std::string_view text, std::span<const std::string_view> secrets) {
    constexpr std::size_t longest_read = 1024;
    constexpr std::size_t longest = 256;
    // The cut may fall inside a secret, so drop the tail before it.
    const std::string_view read = cut_to(text, longest_read);
    std::size_t end = read.size() < text.size() ? read.size() - longest : read.size();
    for (const std::string_view listing : {", with args", "with args beginning with"}) {
        end = std::min(end, read.find(listing));
    }
    std::size_t work = 0;
    for (const std::string_view secret : secrets) work += std::min(secret.size(), read.size()) * read.size();
    constexpr std::size_t work_max = std::size_t{1} << 20U;  // about a millisecond; other calls are waiting
    if (work > work_max) return joined({read.substr(0, std::min(end, read.find(' '))), " …"});
    EchoFinder finder{read};
    for (const std::string_view secret : secrets) finder.cover(secret);
    return std::string{cut_to(finder.masked(end), longest)};
}

}}}  // namespace redlock::detail
