// SPDX-License-Identifier: Apache-2.0
// Reads texts as editors, shells and secret stores write them.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/format.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

inline constexpr std::size_t npos = std::string_view::npos;
inline constexpr std::size_t input_size_max = 1U << 20U;
inline constexpr const char* not_text = "this is not text in UTF-8, or in UTF-16 with a byte-order mark";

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

/// A text that knows where it came from. Its lines end in '\n', and it has no byte-order mark.
struct Input {
    /// `its_source` is empty for the argument of a constructor.
    Input(std::string its_source, std::string_view utf8) : source{std::move(its_source)} {
        if (utf8.size() > input_size_max) throw std::invalid_argument{subject() + " is larger than 1 MiB"};
        for (std::size_t at = utf8.starts_with("\uFEFF") ? 3 : 0; at < utf8.size(); ++at) {
            if (utf8.substr(at, 2) != "\r\n") text.push_back(utf8[at] == '\r' ? '\n' : utf8[at]);
        }
    }

    std::string source;
    std::string text;

    [[nodiscard]] std::string subject() const {
        return source.empty() ? "redlock: the list of nodes" : source;
    }

    /// Names the source and the line on which `part`, a view of `text`, begins.
    [[nodiscard]] std::invalid_argument error(std::string_view part, const std::string& cause) const;

    /// Treats the text as an environment file. Returns the variable's value with its quotes and comment.
    /// Throws if the value is in doubt: if it is set twice, or if other lines are not assignments.
    [[nodiscard]] std::optional<std::string_view> variable(const std::string& name) const;
};

inline std::invalid_argument Input::error(std::string_view part, const std::string& cause) const {
    const auto line = 1 + std::count(text.data(), part.data(), '\n');
    if (source.empty() && !text.contains('\n')) return std::invalid_argument{"redlock: " + cause};
    return std::invalid_argument{joined({subject(), ", line ", line, ": ", cause})};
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
