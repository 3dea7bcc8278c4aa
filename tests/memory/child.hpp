// SPDX-License-Identifier: Apache-2.0
// Runs a function in a forked child, where it may safely end the process or exhaust its resources.
#pragma once

#include <functional>
#include <string>

namespace redlock::test {

// How a child ended: its function returned a number, it called std::terminate, it got a signal, or it hung.
struct ChildEnd {
    enum class How { returned, terminated, signalled, hung };
    How how = How::returned;
    int number = 0;

    [[nodiscard]] bool returned(int wanted) const { return how == How::returned && number == wanted; }
    [[nodiscard]] std::string text() const;
};

// `work` must return at most 99. The child has none of the parent's other threads, and dies with the parent.
[[nodiscard]] ChildEnd run_in_child(const std::function<int()>& work);

// Returns the number of descriptors that this process has open.
[[nodiscard]] long open_descriptors();

}  // namespace redlock::test
