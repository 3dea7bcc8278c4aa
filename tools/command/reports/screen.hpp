// SPDX-License-Identifier: Apache-2.0
// Draws on the terminal's alternate screen, which has no scrollback.
#pragma once

#include <chrono>
#include <csignal>
#include <cstddef>
#include <functional>

#include "reports/table.hpp"

namespace command {

/// Restores the terminal when it is destroyed, and when a signal ends or stops the process. Create only one.
class Screen {
   public:
    using Layout = std::function<Lines(std::size_t columns, std::size_t rows)>;

    Screen();
    Screen(const Screen&) = delete;
    Screen& operator=(const Screen&) = delete;
    ~Screen();

    /// True if standard output is a terminal that can move its cursor.
    [[nodiscard]] static bool is_available();

    /// Shows a frame for this long, and redraws it after a resize or a suspension.
    void show(const Layout& layout, std::chrono::milliseconds time) const;

    /// Prints a frame of any height on the normal screen, where it stays.
    static void print(const Layout& layout);

   private:
    sigset_t handled_{};
};

}  // namespace command
