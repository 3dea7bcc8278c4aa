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

#include "reports/holder.hpp"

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

}  // namespace command
