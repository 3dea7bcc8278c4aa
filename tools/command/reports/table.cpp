// SPDX-License-Identifier: Apache-2.0
#include "reports/table.hpp"

#include <algorithm>
#include <clocale>
#include <cwchar>
#include <numeric>
#include <utility>

#include <redlock/detail/base/format.hpp>

namespace command {
namespace {

constexpr std::size_t gap = 2;

/// Removes the first character and returns its width.
std::size_t take_character(std::string_view& text) {
    const auto first = redlock::detail::first_character(text);
    text.remove_prefix(first.size);
    if (first.code < 0x80) return 1;
    static auto* const utf8 = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
    auto* const before = ::uselocale(utf8);
    const int width = ::wcwidth(static_cast<wchar_t>(first.code));
    ::uselocale(before);
    return width < 0 ? 1 : static_cast<std::size_t>(width);
}

/// The longest prefix that fits, with its combining characters.
std::string_view head_of(std::string_view text, std::size_t width) {
    std::size_t used = 0;
    for (std::string_view rest = text; !rest.empty();) {
        const std::size_t end = text.size() - rest.size();
        used += take_character(rest);
        if (used > width) return text.substr(0, end);
    }
    return text;
}

/// Keeps both ends, because names and owners often differ only in their last characters.
std::string shortened(std::string_view text, std::size_t width) {
    const std::size_t whole = width_of(text);
    if (whole <= width) return std::string{text};
    const std::string_view head = head_of(text, (width - 1) / 2);
    const std::size_t room = width - 1 - width_of(head);
    std::string_view tail = text.substr(head_of(text, whole - room).size());
    // the cut falls inside a wide character
    if (width_of(tail) > room) tail.remove_prefix(head_of(tail, 2).size());
    return redlock::detail::joined({head, "…", tail});
}

std::string line_of(const Table::Row& row, const std::vector<std::size_t>& widths) {
    std::string line;
    for (std::size_t i = 0; i < row.size(); ++i) {
        line.append(row[i]).append(widths[i] - std::min(widths[i], width_of(row[i])) + gap, ' ');
    }
    line.erase(line.find_last_not_of(' ') + 1);
    return line;
}

}  // namespace

std::size_t width_of(std::string_view text) {
    std::size_t width = 0;
    while (!text.empty()) width += take_character(text);
    return width;
}

std::string clipped(std::string_view text, std::size_t width) {
    return width_of(text) <= width ? std::string{text} : std::string{head_of(text, width - 1)} + "…";
}

Table::Table(Row head) : widths_(head.size()) { add(std::move(head)); }

void Table::add(Row row) {
    constexpr std::size_t widest = 120;  // one huge name must not pad all other rows
    row.resize(widths_.size());
    for (std::size_t i = 0; i < row.size(); ++i) {
        row[i] = redlock::detail::printable(row[i]);
        widths_[i] = std::clamp(width_of(row[i]), widths_[i], widest);
    }
    rows_.push_back(std::move(row));
}

std::string Table::text() const {
    std::string all;
    for (const Row& row : rows_) all.append(line_of(row, widths_)).append("\n");
    return all;
}

Lines Table::lines(std::size_t width) const {
    constexpr std::size_t narrowest = 9;
    constexpr std::size_t shortest_remark = 12;
    std::vector<std::size_t> widths = widths_;
    const std::size_t titled = widths.size() - (rows_.front().back().empty() ? 1 : 0);
    if (titled < widths.size()) widths.back() = std::min(widths.back(), shortest_remark);
    while (std::accumulate(widths.begin(), widths.end(), gap * (widths.size() - 1)) > width) {
        std::size_t& widest = *std::ranges::max_element(widths);
        if (widest <= narrowest) break;
        --widest;
    }
    Lines all;
    for (Row row : rows_) {
        for (std::size_t i = 0; i < titled; ++i) row[i] = shortened(row[i], widths[i]);
        all.push_back(clipped(line_of(row, widths), width));
    }
    return all;
}

}  // namespace command
