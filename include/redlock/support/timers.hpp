// SPDX-License-Identifier: Apache-2.0
// Deadlines in order.
#pragma once

#include <array>
#include <cstddef>
#include <utility>
#include <vector>

#include "redlock/clock.hpp"
#include "redlock/support/ref.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// The base of everything that is due at a point in time.
template <class TimePoint>
struct Timer : Counted {
    Timer() = default;
    explicit Timer(TimePoint when) : deadline{when} {}

    TimePoint deadline{};
    /// The position in each heap of Timers, from 1; 0 if the timer is not scheduled.
    std::array<std::size_t, reading_count<TimePoint>> heap_positions{};
};

/// Orders entries by deadline and keeps them alive. `Entry` derives from Timer.
///
/// It has one binary heap per reading of the clock, because a deadline has passed as soon as any reading
/// says so, and the readings may order the entries differently. Unlike std::priority_queue it can remove
/// any entry.
template <class Entry>
class Timers {
   public:
    using TimePoint = decltype(Entry::deadline);

    [[nodiscard]] bool empty() const noexcept { return heaps_[0].empty(); }
    [[nodiscard]] static bool has(const Entry& entry) noexcept { return entry.heap_positions[0] != 0; }

    /// Returns the time at which the first entry is due. Requires !empty().
    [[nodiscard]] TimePoint next_due() const {
        TimePoint next = heaps_[0].front()->deadline;
        for (const Heap& heap : heaps_) next = first_of(next, heap.front()->deadline);
        return next;
    }

    /// Returns the earliest entry by the first reading. Requires !empty().
    [[nodiscard]] Ref<Entry> earliest() const { return heaps_[0].front(); }

    /// Returns entry `i` modulo the size, in no particular order. Requires !empty().
    [[nodiscard]] Ref<Entry> at(std::size_t i) const { return heaps_[0][i % heaps_[0].size()]; }

    /// Returns an entry whose deadline has passed, or null.
    [[nodiscard]] Ref<Entry> due(const TimePoint& now) const {
        for (const Heap& heap : heaps_) {
            if (!heap.empty() && has_passed(heap.front()->deadline, now)) return heap.front();
        }
        return nullptr;
    }

    void add(Ref<Entry> entry) {
        for (Heap& heap : heaps_) {  // reserve first, so that the entry is in no heap if memory runs out
            if (heap.size() == heap.capacity()) heap.reserve(2 * heap.size() + 1);
        }
        for (std::size_t h = 1; h < heaps_.size(); ++h) push(h, entry);
        push(0, std::move(entry));
    }

    /// Does nothing if the entry is not scheduled.
    void remove(Entry& entry) {
        if (!has(entry)) return;
        for (std::size_t h = heaps_.size(); h-- > 0;) remove(h, entry);
    }

    /// Call it after changing the entry's deadline. Does nothing if the entry is not scheduled.
    void update(Entry& entry) {
        if (!has(entry)) return;
        for (std::size_t h = 0; h < heaps_.size(); ++h) {
            sift_up(h, entry.heap_positions[h] - 1);
            sift_down(h, entry.heap_positions[h] - 1);
        }
    }

   private:
    using Heap = std::vector<Ref<Entry>>;

    void push(std::size_t h, Ref<Entry> entry) {
        heaps_[h].push_back(std::move(entry));
        sift_up(h, heaps_[h].size() - 1);
    }

    void remove(std::size_t h, Entry& entry) {
        Heap& heap = heaps_[h];
        const std::size_t at = std::exchange(entry.heap_positions[h], 0) - 1;
        Ref<Entry> last = std::move(heap.back());
        heap.pop_back();
        if (at == heap.size()) return;
        const Ref<Entry> removed = std::exchange(heap[at], std::move(last));
        sift_up(h, at);
        sift_down(h, heap[at]->heap_positions[h] - 1);
    }

    void sift_up(std::size_t h, std::size_t at) {
        Heap& heap = heaps_[h];
        while (at > 0 && is_before(heap[at]->deadline, heap[(at - 1) / 2]->deadline, h)) {
            heap[at].swap(heap[(at - 1) / 2]);
            heap[at]->heap_positions[h] = at + 1;
            at = (at - 1) / 2;
        }
        heap[at]->heap_positions[h] = at + 1;
    }

    void sift_down(std::size_t h, std::size_t at) {
        Heap& heap = heaps_[h];
        for (;;) {
            std::size_t least = at;
            for (std::size_t child = 2 * at + 1; child <= 2 * at + 2 && child < heap.size(); ++child) {
                if (is_before(heap[child]->deadline, heap[least]->deadline, h)) least = child;
            }
            if (least == at) break;
            heap[at].swap(heap[least]);
            heap[at]->heap_positions[h] = at + 1;
            at = least;
        }
        heap[at]->heap_positions[h] = at + 1;
    }

    std::array<Heap, reading_count<TimePoint>> heaps_;
};

}}}  // namespace redlock::detail
