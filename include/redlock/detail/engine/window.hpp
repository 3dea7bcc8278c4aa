// SPDX-License-Identifier: Apache-2.0
// Limits how much asynchronous and background work is at the nodes at once (R37, R53).
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/protocol/backlog_shares.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// Each lane has its own limit, its *width*, so that work for one slow node takes no room from other work.
enum class Lane : std::uint8_t { calls, extensions, repairs };

/// A task's request for room in the AdmissionWindow.
struct Ticket final : Suspended {
    /// The rank of a release. Other clients may be waiting for a release, so it ignores the lane's width.
    static constexpr std::int64_t urgent = INT64_MIN;

    using Suspended::Suspended;
    Lane lane{};
    std::int64_t rank = 0;  ///< the lowest goes first
    std::size_t load = 1;   ///< the number of resources, because a node's work grows with it
};

/// Thousands of tasks may start at once. Those beyond what keeps the nodes busy would only queue there and
/// miss their deadlines, so they queue here, before their clocks start. Driver only.
class AdmissionWindow {
   public:
    explicit AdmissionWindow(BacklogShares shares)
        : room_{shares.window()},
          lanes_{{{shares.async_calls(), 128}, {room_, 128}, {shares.repairs(), 8}}} {}

    [[nodiscard]] bool has_waiting() const noexcept {
        return any_of(lanes_, [](const State& lane) { return !lane.waiting.empty(); });
    }

    /// Returns true if background work may be what makes the nodes' answers slow.
    [[nodiscard]] bool is_widened() noexcept {
        return of(Lane::extensions).is_widened() || of(Lane::repairs).is_widened();
    }

    void wait(Ref<Ticket> ticket) {
        std::vector<Entry>& waiting = of(ticket->lane).waiting;
        waiting.push_back({ticket->rank, ++arrivals_, std::move(ticket)});
        std::push_heap(waiting.begin(), waiting.end());
    }

    /// Admits a waiting task that has room, or returns null.
    [[nodiscard]] Ref<Ticket> next() {
        for (State& lane : lanes_) {
            while (!lane.waiting.empty() && lane.waiting[0].ticket->decided) lane.pop();
            if (lane.waiting.empty() || room_ == 0 || lane.count == lane.count_max) continue;
            if (lane.load >= lane.width && lane.waiting[0].rank != Ticket::urgent) continue;
            --room_;
            ++lane.count;
            lane.load += lane.waiting[0].ticket->load;
            return lane.pop();
        }
        return nullptr;
    }

    /// Call it after an admitted task's round. While tasks wait in a lane, its width doubles with each round
    /// trip. If requests queue at the nodes, the width shrinks instead, so that the lane admits nothing until
    /// that queue is gone or the width is at its minimum.
    void adapt(const Ticket& ticket, bool has_queued) noexcept {
        State& lane = of(ticket.lane);
        if (has_queued) {
            lane.width -= std::min(ticket.load, lane.width - lane.width_min);
        } else if (!lane.waiting.empty() && lane.width / ticket.load < lane.count_max) {
            lane.width += ticket.load;
        }
    }

    void leave(const Ticket& ticket) noexcept {
        State& lane = of(ticket.lane);
        REDLOCK_ASSERT(lane.count > 0 && lane.load >= ticket.load);
        ++room_;
        --lane.count;
        lane.load -= ticket.load;
    }

    void start_slowly(Lane lane) noexcept { of(lane).width = of(lane).width_min; }

    /// Removes a waiting task without admitting it. Returns null if none waits.
    [[nodiscard]] Ref<Ticket> pop_any() {
        for (State& lane : lanes_) {
            if (!lane.waiting.empty()) return lane.pop();
        }
        return nullptr;
    }

   private:
    struct Entry {
        std::int64_t rank = 0;
        std::uint64_t arrival = 0;
        Ref<Ticket> ticket;

        bool operator<(const Entry& other) const noexcept {
            return rank != other.rank ? rank > other.rank : arrival > other.arrival;
        }
    };

    struct State {
        std::size_t count_max = 0;
        std::size_t width_min = 0;
        std::size_t width = width_min;  ///< the load at which tasks begin to wait
        std::size_t count = 0;
        std::size_t load = 0;
        std::vector<Entry> waiting{};  ///< a heap

        [[nodiscard]] bool is_widened() const noexcept { return std::min(width, load) > width_min; }

        Ref<Ticket> pop() {
            std::pop_heap(waiting.begin(), waiting.end());
            Ref<Ticket> first = std::move(waiting.back().ticket);
            waiting.pop_back();
            return first;
        }
    };

    [[nodiscard]] State& of(Lane lane) noexcept { return lanes_[static_cast<std::size_t>(lane)]; }

    std::size_t room_;  ///< for more tasks of any lane; the rest of the backlog is for blocking calls
    std::array<State, 3> lanes_;
    std::uint64_t arrivals_ = 0;
};

}}}  // namespace redlock::detail
