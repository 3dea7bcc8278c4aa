// SPDX-License-Identifier: Apache-2.0
// Reads files and variables as editors, shells and secret stores write them.
#pragma once

#include <cstddef>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>

namespace command {

inline constexpr std::size_t npos = std::string_view::npos;
inline constexpr std::size_t file_size_max = 1U << 20U;

/// Returns an empty string if the variable is not set.
[[nodiscard]] std::string from_environment(const char* name);

[[nodiscard]] bool is_regular_file(const std::string& path);

/// Reads at most file_size_max + 1 bytes. With `first_line_only`, the rest of a pipe stays unread. Errors
/// begin with `source`, the flag or variable that named the file.
[[nodiscard]] std::string read_file(const std::string& source, const std::string& path,
                                    bool first_line_only = false);

/// Converts UTF-16 to UTF-8 and line ends to '\n', and drops a byte-order mark. Broken UTF-16 yields a NUL.
[[nodiscard]] std::string decoded(std::string_view bytes);

/// These drop white space, including the invisible characters that come with pasted text.
[[nodiscard]] std::string_view trimmed_front(std::string_view text);
[[nodiscard]] std::string_view trimmed(std::string_view text);

[[nodiscard]] inline std::string_view first_line(std::string_view text) {
    return text.substr(0, text.find('\n'));
}

/// If `text` begins with a quoted string, removes that string and returns what is between its quotes.
[[nodiscard]] std::optional<std::string_view> take_quoted(std::string_view& text);

/// If `text` begins with `NAME=` or `export NAME=`, removes that and returns the name.
[[nodiscard]] std::optional<std::string_view> take_assignment(std::string_view& text);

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

}  // namespace command
