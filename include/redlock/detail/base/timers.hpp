// SPDX-License-Identifier: Apache-2.0
// Deadlines in order.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>
#include <vector>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The base of everything that is due at a point in time.
struct Timer : Counted {
    Timer() = default;
    explicit Timer(TimePoint when) : deadline{when} {}

    TimePoint deadline{};
    /// The position in each heap of Timers, from 1; 0 if the timer is not scheduled.
    std::array<std::size_t, TimePoint::reading_count> heap_positions{};
};

/// Orders entries by deadline and keeps them alive.
///
/// It has one heap per reading of the clock, because a deadline has passed as soon as any reading
/// says so, and the readings may order the entries differently. Unlike std::priority_queue it can remove
/// any entry.
class AnyTimers {
   public:
    [[nodiscard]] bool empty() const noexcept { return heaps_[0].empty(); }
    [[nodiscard]] bool has(const Timer& entry) const noexcept { return entry.heap_positions[0] != 0; }

    /// Returns the time at which the first entry is due. Requires !empty().
    [[nodiscard]] TimePoint next_due() const {
        REDLOCK_ASSERT(!empty());
        TimePoint next = heaps_[0].front().deadline;
        for (const Heap& heap : heaps_) next = first_of(next, heap.front().deadline);
        return next;
    }

    /// Returns the earliest entry by the first reading. Requires !empty().
    [[nodiscard]] Timer* earliest() const { return heaps_[0].front().entry.get(); }

    /// Returns entry `i` modulo the size, in no particular order. Requires !empty().
    [[nodiscard]] Timer* at(std::size_t i) const { return heaps_[0][i % heaps_[0].size()].entry.get(); }

    /// Returns an entry whose deadline has passed, or null.
    [[nodiscard]] Timer* due(const TimePoint& now) const {
        for (const Heap& heap : heaps_) {
            if (!heap.empty() && has_passed(heap.front().deadline, now)) return heap.front().entry.get();
        }
        return nullptr;
    }

    void add(Ref<Timer> entry) {
        REDLOCK_ASSERT(!has(*entry));
        for (Heap& heap : heaps_) {  // reserve first, so that the entry is in no heap if memory runs out
            if (heap.size() == heap.capacity()) heap.reserve(2 * heap.size() + 1);
        }
        for (std::size_t h = 1; h < heaps_.size(); ++h) push(h, entry);
        push(0, std::move(entry));
    }

    void remove(Timer& entry) {
        if (!has(entry)) return;
        for (std::size_t h = heaps_.size(); h-- > 0;) pull(h, entry);
    }

    /// A changed deadline has no effect until this is called. Does nothing if the entry is not scheduled.
    void update(Timer& entry) {
        if (!has(entry)) return;
        for (std::size_t h = 0; h < heaps_.size(); ++h) {
            const std::size_t at = entry.heap_positions[h] - 1;
            place(h, at, {entry.deadline, std::move(heaps_[h][at].entry)});
        }
    }

   private:
    /// Has a copy of the deadline, so that a comparison need not load the entry.
    struct Item {
        TimePoint deadline{};
        Ref<Timer> entry;
    };
    using Heap = std::vector<Item>;

    /// Each level that an item passes costs a write to another entry, so the heaps are shallow.
    static constexpr std::size_t children = 4;

    [[nodiscard]] static bool is_before(TimePoint a, TimePoint b, std::size_t h) noexcept {
        return a.reading(h) < b.reading(h);
    }

    void push(std::size_t h, Ref<Timer> entry) {
        heaps_[h].emplace_back();
        place(h, heaps_[h].size() - 1, {entry->deadline, std::move(entry)});
    }

    void pull(std::size_t h, Timer& entry) {
        Heap& heap = heaps_[h];
        const std::size_t at = std::exchange(entry.heap_positions[h], 0) - 1;
        REDLOCK_ASSERT(at < heap.size() && heap[at].entry.get() == &entry);
        const Ref<Timer> removed = std::move(heap[at].entry);
        Item last = std::move(heap.back());
        heap.pop_back();
        if (at < heap.size()) place(h, at, std::move(last));
    }

    /// Moves the gap at `at` up or down until the item fits into it.
    void place(std::size_t h, std::size_t at, Item item) {
        Heap& heap = heaps_[h];
        const auto fill_gap = [&](Item& with) {
            with.entry->heap_positions[h] = at + 1;
            heap[at].deadline = with.deadline;
            heap[at].entry.swap(with.entry);
        };
        for (; at > 0 && is_before(item.deadline, heap[(at - 1) / children].deadline, h);
             at = (at - 1) / children)
            fill_gap(heap[(at - 1) / children]);
        for (std::size_t first = children * at + 1; first < heap.size(); first = children * at + 1) {
            std::size_t child = first;
            for (std::size_t other = first + 1; other < std::min(first + children, heap.size()); ++other) {
                if (is_before(heap[other].deadline, heap[child].deadline, h)) child = other;
            }
            if (!is_before(heap[child].deadline, item.deadline, h)) break;
            fill_gap(heap[child]);
            at = child;
        }
        fill_gap(item);
    }

    std::array<Heap, TimePoint::reading_count> heaps_;
};

/// AnyTimers whose entries are all of the class `Entry`, which derives from Timer.
template <class Entry>
class Timers : private AnyTimers {
   public:
    using AnyTimers::empty;
    using AnyTimers::has;
    using AnyTimers::next_due;
    using AnyTimers::remove;
    using AnyTimers::update;

    [[nodiscard]] Ref<Entry> earliest() const { return as_entry(AnyTimers::earliest()); }
    [[nodiscard]] Ref<Entry> at(std::size_t i) const { return as_entry(AnyTimers::at(i)); }
    [[nodiscard]] Ref<Entry> due(const TimePoint& now) const { return as_entry(AnyTimers::due(now)); }
    void add(Ref<Entry> entry) { AnyTimers::add(std::move(entry)); }

   private:
    [[nodiscard]] static Ref<Entry> as_entry(Timer* timer) noexcept {
        return Ref<Entry>{static_cast<Entry*>(timer)};
    }
};

}}}  // namespace redlock::detail
