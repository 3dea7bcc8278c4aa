// SPDX-License-Identifier: Apache-2.0
// Builds messages that are safe to log: one line, with no control or invisible characters.
#pragma once

#include <algorithm>
#include <array>
#include <charconv>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <system_error>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// White space, including the invisible characters that come with pasted text.
inline constexpr std::array<std::string_view, 9> spaces{" ",      "\t",     "\n",     "\r",    "\u00A0",
                                                        "\u200B", "\u202F", "\u3000", "\uFEFF"};

/// Returns at most `longest` bytes, without splitting a UTF-8 character.
[[nodiscard]] inline std::string_view cut_to(std::string_view text, std::size_t longest) noexcept {
    if (text.size() <= longest) return text;
    std::size_t end = longest;
    while (end + 3 > longest && end > 0 && (static_cast<unsigned char>(text[end]) & 0xC0U) == 0x80U) --end;
    return text.substr(0, end);
}

/// An argument of joined(): a string, or an integer to be written in decimal.
class Part {
   public:
    // NOLINTBEGIN(google-explicit-constructor)
    Part(std::string_view text) noexcept : text_{text} {}
    [[gnu::noinline]] Part(const char* text) noexcept : text_{text} {}
    Part(const std::string& text) noexcept : text_{text} {}
    template <std::integral Number>
    [[gnu::noinline]] Part(Number number) noexcept {
        const char* const end = std::to_chars(digits_, digits_ + sizeof digits_, +number).ptr;
        text_ = {digits_, static_cast<std::size_t>(end - digits_)};
    }
    // NOLINTEND(google-explicit-constructor)
    Part(const Part&) = delete;
    Part& operator=(const Part&) = delete;
    ~Part() = default;

    [[nodiscard]] std::string_view text() const noexcept { return text_; }

   private:
    char digits_[21]{};  // holds the text of a number
    std::string_view text_;
};

/// Concatenates the parts. With this many messages, chains of operator+ and std::to_string would take several
/// times as long to compile.
[[nodiscard, gnu::noinline]] inline std::string joined(std::initializer_list<Part> parts) {
    std::string whole;
    for (const Part& part : parts) whole.append(part.text());
    return whole;
}

/// Parses an unsigned number. Returns false if `digits` has other characters or the value overflows.
template <int Base = 10>
[[nodiscard]] bool read_number(std::string_view digits, std::uint64_t& number) noexcept {
    number = 0;
    const char* const end = digits.data() + digits.size();
    const auto [stop, error] = std::from_chars(digits.data(), end, number, Base);
    return error == std::errc{} && stop == end;
}

/// Returns at least `digits` hexadecimal digits.
[[nodiscard]] inline std::string hex_of(unsigned number, int digits, bool is_upper_case = false) {
    char text[16]{};
    static_cast<void>(std::snprintf(text, sizeof text, is_upper_case ? "%0*X" : "%0*x", digits, number));
    return text;
}

/// Quotes a name for a message, truncating a long one.
[[nodiscard]] inline std::string in_quotes(std::string_view name) {
    const std::string_view shown = cut_to(name, 64);
    return joined({"'", shown, shown.size() < name.size() ? "…'" : "'"});
}

/// Quotes the first three names and says how many more there are.
[[nodiscard]] inline std::string in_quotes(std::span<const std::string> names) {
    constexpr std::size_t longest = 3;
    std::string text;
    for (const std::string& name : names.first(std::min(names.size(), longest))) {
        text.append(text.empty() ? "" : ", ").append(in_quotes(name));
    }
    if (names.size() > longest) text.append(joined({" and ", names.size() - longest, " more"}));
    return text;
}

struct Character {
    char32_t code = 0;
    std::size_t size = 1;  ///< in bytes
    bool is_valid = true;  ///< false for a single byte that is not valid UTF-8
};

/// Decodes the first character. Precondition: `text` is not empty.
[[nodiscard]] inline Character first_character(std::string_view text) noexcept {
    const auto byte = [&](std::size_t at) { return static_cast<unsigned char>(text[at]); };
    if (byte(0) < 0x80U) return {byte(0), 1, true};
    const std::size_t size = byte(0) >= 0xF0U ? 4 : byte(0) >= 0xE0U ? 3 : 2;
    constexpr char32_t least_of_size[] = {0, 0, 0x80, 0x800, 0x10000};
    if (byte(0) < 0xC0U || byte(0) > 0xF7U || text.size() < size) return {byte(0), 1, false};
    char32_t code = byte(0) & (0x7FU >> size);
    for (std::size_t i = 1; i < size; ++i) {
        if ((byte(i) & 0xC0U) != 0x80U) return {byte(0), 1, false};
        code = code << 6U | (byte(i) & 0x3FU);
    }
    const bool is_surrogate = code >= 0xD800 && code <= 0xDFFF;
    if (code < least_of_size[size] || code > 0x10FFFF || is_surrogate) return {byte(0), 1, false};
    return {code, size, true};
}

/// Returns true if the character breaks a line, controls a terminal, changes text direction or is invisible.
[[nodiscard]] inline bool is_control(char32_t code) noexcept {
    struct Range {
        char32_t first;
        char32_t last;
    };
    constexpr Range controls[] = {
        {0x00, 0x1F},        // C0
        {0x7F, 0x9F},        // delete, C1
        {0xAD, 0xAD},        // soft hyphen
        {0x34F, 0x34F},      // joiner
        {0x61C, 0x61C},      // direction
        {0x115F, 0x1160},    // fillers
        {0x180E, 0x180E},    // separator
        {0x200B, 0x200B},    // zero-width space; 200C and 200D are used within words
        {0x200E, 0x200F},    // direction
        {0x2028, 0x202E},    // line, paragraph, direction
        {0x2060, 0x206F},    // joiner, direction
        {0x3164, 0x3164},    // filler
        {0xFEFF, 0xFEFF},    // byte order mark
        {0xFFA0, 0xFFA0},    // filler
        {0xFFF9, 0xFFFB},    // annotations
        {0xE0000, 0xE007F},  // tags
    };
    for (const Range& range : controls) {
        if (code >= range.first && code <= range.last) return true;
    }
    return false;
}

/// Returns `text` with control characters and invalid UTF-8 escaped as \xNN.
[[nodiscard]] inline std::string printable(std::string_view text) {
    std::string plain;
    while (!text.empty()) {
        const Character first = first_character(text);
        const std::string_view bytes = text.substr(0, first.size);
        text.remove_prefix(first.size);
        if (first.is_valid && !is_control(first.code)) {
            plain.append(bytes);
            continue;
        }
        for (const char c : bytes) plain += "\\x" + hex_of(static_cast<unsigned char>(c), 2);
    }
    return plain;
}

}}}  // namespace redlock::detail
