// SPDX-License-Identifier: Apache-2.0
// What the standard algorithms lack: an unsigned count, removals, and a stable sort that does not allocate.
//
// The removals are for a SmallVector. For a standard container, use std::erase_if() and std::erase().
#pragma once

#include <cstddef>
#include <utility>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Unlike std::ranges::count_if(), this returns an unsigned number.
template <class Range, class Predicate>
[[nodiscard]] constexpr std::size_t count_if(const Range& items, const Predicate& matches) {
    std::size_t count = 0;
    for (const auto& item : items) count += matches(item) ? 1U : 0U;
    return count;
}

/// Removes the items that match, and returns their number. It tests each item once, and keeps the order.
template <class Vector, class Predicate>
std::size_t drop_if(Vector& items, const Predicate& matches) {
    const std::size_t size = items.size();
    std::size_t kept = 0;
    for (std::size_t i = 0; i < size; ++i) {
        if (matches(items[i])) continue;
        if (kept != i) items[kept] = std::move(items[i]);
        ++kept;
    }
    while (items.size() > kept) items.pop_back();
    return size - kept;
}

/// Removes the items that equal `value`, which must not be one of them, and returns their number.
template <class Vector, class Value>
std::size_t drop_equal(Vector& items, const Value& value) {
    return drop_if(items, [&](const auto& item) { return item == value; });
}

/// A stable insertion sort. Its time is quadratic, so use it only for short lists, such as one item per node.
template <class Vector, class Less>
void sort_few(Vector& items, const Less& is_before) {
    for (std::size_t i = 1; i < items.size(); ++i) {
        auto item = std::move(items[i]);
        std::size_t place = i;
        for (; place > 0 && is_before(item, items[place - 1]); --place)
            items[place] = std::move(items[place - 1]);
        items[place] = std::move(item);
    }
}

template <class Vector>
void sort_few(Vector& items) {
    sort_few(items, [](const auto& one, const auto& other) { return one < other; });
}

}}}  // namespace redlock::detail
