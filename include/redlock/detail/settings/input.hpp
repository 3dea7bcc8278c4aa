// SPDX-License-Identifier: Apache-2.0
// Reads files and values as editors, shells and secret stores write them.
#pragma once

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdio>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

inline constexpr std::size_t npos = std::string_view::npos;
inline constexpr std::size_t file_size_max = 1U << 20U;

inline constexpr std::array<std::string_view, 9> spaces{" ",      "\t",     "\n",     "\r",    "\u00A0",
                                                        "\u200B", "\u202F", "\u3000", "\uFEFF"};

/// People give the secret itself in place of its file. So the value is shown only if it or its folder exists.
[[nodiscard]] inline std::runtime_error unreadable(const std::string& source, const std::string& path,
                                                   int error) {
    const auto is_known = [](const std::string& name) {
        struct stat status{};
        return ::stat(name.c_str(), &status) == 0 || (errno == EACCES && name.starts_with('/'));
    };
    if (!is_known(path) && !is_known(path.substr(0, path.rfind('/')))) {
        return std::runtime_error{source + ": " +
                                  (error == EACCES ? words_for_error(error) : "no such file")};
    }
    return std::runtime_error{source + ": '" + path + "' cannot be read: " + words_for_error(error)};
}

/// If the text is UTF-16, returns the index of the high byte within a code unit.
[[nodiscard]] inline std::optional<std::size_t> utf16_order(std::string_view bytes) {
    if (bytes.starts_with("\xFF\xFE")) return 1;
    if (bytes.starts_with("\xFE\xFF")) return 0;
    if (bytes.size() < 2 || (bytes[0] == '\0') == (bytes[1] == '\0')) return std::nullopt;
    return bytes[0] == '\0' ? 0 : 1;
}

[[nodiscard]] inline unsigned unit_at(std::string_view bytes, std::size_t at, std::size_t high) {
    if (at + 1 >= bytes.size()) return 0;
    return static_cast<unsigned char>(bytes[at + high]) * 256U +
           static_cast<unsigned char>(bytes[at + 1 - high]);
}

[[nodiscard]] inline bool ends_line(std::string_view bytes) {
    const auto high = utf16_order(bytes);
    if (!high) return bytes.ends_with('\n');
    return bytes.size() % 2 == 0 && unit_at(bytes, bytes.size() - 2, *high) == '\n';
}

[[nodiscard]] inline std::string from_utf16(std::string_view bytes, std::size_t high) {
    constexpr std::array<unsigned, 4> leading_bits{0x00, 0xC0, 0xE0, 0xF0};
    std::string text;
    for (std::size_t at = 0; at < bytes.size(); at += 2) {
        unsigned code = unit_at(bytes, at, high);
        if ((code & 0xF800U) == 0xD800U) {
            at += 2;
            const unsigned low = unit_at(bytes, at, high);
            const bool is_pair = code < 0xDC00U && (low & 0xFC00U) == 0xDC00U;
            code = is_pair ? 0x10000U + ((code & 0x3FFU) << 10U) + (low & 0x3FFU) : 0;
        }
        unsigned more = code < 0x80U ? 0 : code < 0x800U ? 1 : code < 0x10000U ? 2 : 3;
        text.push_back(static_cast<char>(leading_bits[more] | code >> (6 * more)));
        while (more > 0) text.push_back(static_cast<char>(0x80U | (code >> (6 * --more) & 0x3FU)));
    }
    return text;
}

[[nodiscard]] inline bool is_regular_file(const std::string& path) {
    struct stat status{};
    return ::stat(path.c_str(), &status) == 0 && S_ISREG(status.st_mode);
}

/// Reads at most file_size_max + 1 bytes. With `first_line_only`, the rest of a pipe stays unread. Errors
/// begin with `source`, the flag or variable that named the file.
[[nodiscard]] inline std::string read_file(const std::string& source, const std::string& path,
                                           bool first_line_only = false) {
    const auto close = [](std::FILE* open) { static_cast<void>(std::fclose(open)); };
    const std::unique_ptr<std::FILE, decltype(close)> file{std::fopen(path.c_str(), "re"), close};
    if (!file) throw unreadable(source, path, errno);
    if (first_line_only) static_cast<void>(std::setvbuf(file.get(), nullptr, _IONBF, 0));
    constexpr std::size_t line_max = 65'536;  // more than any password, in any encoding
    std::string bytes;
    while (first_line_only ? bytes.size() < line_max && !ends_line(bytes) : bytes.size() <= file_size_max) {
        const int byte = std::fgetc(file.get());
        if (byte == EOF) break;
        bytes.push_back(static_cast<char>(byte));
    }
    if (std::ferror(file.get()) != 0) throw unreadable(source, path, errno);
    return bytes;
}

/// Converts UTF-16 to UTF-8 and line ends to '\n', and drops a byte-order mark. Broken UTF-16 yields a NUL.
[[nodiscard]] inline std::string decoded(std::string_view bytes) {
    const auto high = utf16_order(bytes);
    const std::string utf8 = high ? from_utf16(bytes, *high) : std::string{bytes};
    std::string text;
    for (std::size_t at = utf8.starts_with("\uFEFF") ? 3 : 0; at < utf8.size(); ++at) {
        if (utf8.compare(at, 2, "\r\n") != 0) text.push_back(utf8[at] == '\r' ? '\n' : utf8[at]);
    }
    return text;
}

/// This and trimmed() drop white space, including the invisible characters that come with pasted text.
[[nodiscard]] inline std::string_view trimmed_front(std::string_view text) {
    for (;;) {
        const auto space = std::ranges::find_if(spaces, [&](auto one) { return text.starts_with(one); });
        if (space == spaces.end()) return text;
        text.remove_prefix(space->size());
    }
}

[[nodiscard]] inline std::string_view trimmed(std::string_view text) {
    for (;;) {
        const auto space = std::ranges::find_if(spaces, [&](auto one) { return text.ends_with(one); });
        if (space == spaces.end()) return trimmed_front(text);
        text.remove_suffix(space->size());
    }
}

[[nodiscard]] inline std::string_view first_line(std::string_view text) {
    return text.substr(0, text.find('\n'));
}

/// If `text` begins with a quoted string, removes that string and returns what is between its quotes.
[[nodiscard]] inline std::optional<std::string_view> take_quoted(std::string_view& text) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 4> quotes{
        {{"\"", "\""}, {"'", "'"}, {"“", "”"}, {"‘", "’"}}};
    for (const auto& [open, close] : quotes) {
        if (!text.starts_with(open)) continue;
        for (std::size_t at = open.size(); at < text.size(); ++at) {
            if (text.substr(at).starts_with(close)) {
                const std::string_view inside = text.substr(open.size(), at - open.size());
                text.remove_prefix(at + close.size());
                return inside;
            }
            if (open == "\"" && text[at] == '\\') ++at;
        }
    }
    return std::nullopt;
}

/// If `text` begins with `NAME=` or `export NAME=`, removes that and returns the name.
[[nodiscard]] inline std::optional<std::string_view> take_assignment(std::string_view& text) {
    std::string_view rest = text;
    const auto take = [&rest](std::string_view characters) {
        const std::string_view taken = rest.substr(0, rest.find_first_not_of(characters));
        rest.remove_prefix(taken.size());
        return taken;
    };
    if (rest.starts_with("export ") || rest.starts_with("export\t")) rest.remove_prefix(6);
    take(" \t");
    const std::string_view name = take("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_");
    take(" \t");
    if (name.empty() || !rest.starts_with('=')) return std::nullopt;
    rest.remove_prefix(1);
    take(" \t");
    text = rest;
    return name;
}

/// Removes and returns the rest of an assignment. Quotes or a final backslash continue it on the next line.
[[nodiscard]] inline std::string_view take_value(std::string_view& text) {
    const std::string_view whole = text;
    if (text.starts_with('"') || text.starts_with('\'')) static_cast<void>(take_quoted(text));
    while (first_line(text).ends_with('\\') && text.contains('\n')) text.remove_prefix(text.find('\n') + 1);
    text.remove_prefix(first_line(text).size());
    return whole.substr(0, whole.size() - text.size());
}

/// Drops white space and quotes. The value of an assignment may also have a comment and escapes.
[[nodiscard]] inline std::string unwrapped(std::string_view text, bool is_assigned) {
    std::string_view rest = trimmed(text);
    const bool has_escapes = is_assigned && rest.starts_with('"');
    const auto inside = take_quoted(rest);
    if (!inside || !(rest.empty() || (is_assigned && trimmed(rest).starts_with('#')))) {
        return std::string{trimmed(is_assigned ? text.substr(0, text.find(" #")) : text)};
    }
    std::string plain;
    for (rest = *inside; !rest.empty(); rest.remove_prefix(1)) {
        if (has_escapes && rest.starts_with('\\') && rest.find_first_of("\"\\$`", 1) == 1)
            rest.remove_prefix(1);
        plain.push_back(rest.front());
    }
    return plain;
}

[[nodiscard]] inline bool is_blank(std::string_view text) { return unwrapped(text, false).empty(); }

/// A decoded text that knows where it came from.
struct Input {
    std::string source;
    std::string text;

    /// Names the source and the line on which `part`, a view of `text`, begins.
    [[nodiscard]] std::invalid_argument error(std::string_view part, const std::string& cause) const;

    /// Treats the text as an environment file. Returns the variable's value with its quotes and comment.
    /// Throws if the value is in doubt: if it is set twice, or if other lines are not assignments.
    [[nodiscard]] std::optional<std::string_view> variable(const std::string& name) const;
};

inline std::invalid_argument Input::error(std::string_view part, const std::string& cause) const {
    const auto line = 1 + std::count(text.data(), part.data(), '\n');
    return std::invalid_argument{joined({source, ", line ", line, ": ", cause})};
}

inline std::optional<std::string_view> Input::variable(const std::string& name) const {
    std::optional<std::string_view> found;
    std::optional<std::string_view> stray;
    for (std::string_view rest = trimmed_front(text); !rest.empty(); rest = trimmed_front(rest)) {
        if (const auto assigned = take_assignment(rest)) {
            const std::string_view value = take_value(rest);
            if (*assigned != name) continue;
            if (found) throw error(value, name + " is set twice");
            found = value;
        } else {
            if (!stray && !rest.starts_with('#')) stray = rest;
            rest.remove_prefix(first_line(rest).size());
        }
    }
    if (found && stray) {
        throw error(*stray, "expected NAME=value, because another line sets " + name +
                                "; a value of several lines needs quotes");
    }
    return found;
}

}}}  // namespace redlock::detail::settings
