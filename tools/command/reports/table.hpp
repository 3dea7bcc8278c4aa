// SPDX-License-Identifier: Apache-2.0
// Lays out UTF-8 text in the columns of a terminal, whatever the locale is.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace command {

using Lines = std::vector<std::string>;

/// Counts the terminal cells that printable text takes.
[[nodiscard]] std::size_t width_of(std::string_view text);

/// Replaces the end with an ellipsis if the text is wider than `width`.
[[nodiscard]] std::string clipped(std::string_view text, std::size_t width);

class Table {
   public:
    using Row = std::vector<std::string>;

    /// A last column without a title is for remarks, and gets only the space that the others leave.
    explicit Table(Row head);

    /// Escapes control characters and invalid UTF-8.
    void add(Row row);

    /// All rows in full, each with a newline.
    [[nodiscard]] std::string text() const;

    /// Fits the rows into `width` by cutting the middle out of the widest cells.
    [[nodiscard]] Lines lines(std::size_t width) const;

   private:
    std::vector<Row> rows_;
    std::vector<std::size_t> widths_;
};

}  // namespace command
