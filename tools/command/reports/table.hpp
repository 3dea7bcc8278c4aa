// SPDX-License-Identifier: Apache-2.0
// Text in columns, and what is said in them.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <redlock/inspect.hpp>

namespace command {

class Table {
   public:
    using Row = std::vector<std::string>;

    explicit Table(Row head) { add(std::move(head)); }

    void add(Row row) {
        widths_.resize(std::max(widths_.size(), row.size()));
        for (std::size_t i = 0; i < row.size(); ++i) widths_[i] = std::max(widths_[i], row[i].size());
        rows_.push_back(std::move(row));
    }

    /// A line for each row, without blanks at its end.
    [[nodiscard]] std::string text() const {
        std::string all;
        for (const Row& row : rows_) {
            std::string line;
            for (std::size_t i = 0; i < row.size(); ++i) {
                line.append(row[i]).append(widths_[i] + 2 - row[i].size(), ' ');
            }
            line.erase(line.find_last_not_of(' ') + 1);
            all.append(line).append("\n");
        }
        return all;
    }

   private:
    std::vector<Row> rows_;
    std::vector<std::size_t> widths_;
};

/// "12.3 s".
[[nodiscard]] inline std::string seconds(std::chrono::milliseconds time) {
    if (time < std::chrono::milliseconds{0} || time == redlock::forever) return "no end";
    const std::int64_t tenths = time.count() / 100;
    return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " s";
}

/// Who it is, where it says that.
[[nodiscard]] inline std::string holder_of(const std::string& digest, const std::string& owner) {
    return owner.empty() ? digest : owner;
}

[[nodiscard]] inline std::string summary_of(const redlock::Inspection& seen) {
    using State = redlock::Inspection::State;
    if (seen.state == State::held) {
        return "held by " + holder_of(seen.holder, seen.owner) + ", for " + seconds(seen.remaining) + " more";
    }
    return seen.state == State::available ? "available" : "undecided: no quorum of the nodes agrees";
}

}  // namespace command
