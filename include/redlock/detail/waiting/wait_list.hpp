// SPDX-License-Identifier: Apache-2.0
// The states and the order of the local calls that wait for the same resources (R47).
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/list.hpp"
#include "redlock/detail/waiting/tuning.hpp"
#include "redlock/detail/waiting/waiter.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

[[nodiscard]] constexpr bool may_move(WaiterState from, WaiterState to) noexcept {
    switch (to) {
        case WaiterState::in_line: return from != WaiterState::in_line && from != WaiterState::invited;
        case WaiterState::front: return from == WaiterState::in_line || from == WaiterState::front_idle;
        case WaiterState::front_idle: return from == WaiterState::front;
        case WaiterState::invited: return from == WaiterState::in_line || from == WaiterState::front_idle;
        case WaiterState::asking: return from == WaiterState::invited;
        case WaiterState::deciding: return from == WaiterState::front || from == WaiterState::asking;
        case WaiterState::outside: return from != WaiterState::outside;
    }
    return false;
}

/// In this class, a *writer* is any waiter that does not only read.
class WaitList {
   public:
    /// Only this function changes a state. A waiter that it moves outside may be destroyed before it returns.
    void move_to(Waiter& waiter, WaiterState to) noexcept {
        const WaiterState from = waiter.state();
        REDLOCK_ASSERT(may_move(from, to) && (from == WaiterState::outside || count(from) > 0));
        List<Waiter>& list = reads(waiter) ? readers_ : writers_;
        if (from == WaiterState::in_line) list.remove(waiter);
        if (from == WaiterState::outside) waiter.ticket_ = ++last_ticket_;
        if (to == WaiterState::in_line)
            list.insert_after(from == WaiterState::outside ? list.last() : last_before(list, waiter), waiter);
        if (front_ == &waiter) front_ = nullptr;
        if (to == WaiterState::front || to == WaiterState::front_idle) front_ = &waiter;
        if (from == WaiterState::outside) ++size_;
        if (from != WaiterState::outside) --counts_[index(from)];
        if (to == WaiterState::outside) --size_;
        if (to != WaiterState::outside) ++counts_[index(to)];
        if (reads(waiter) && from == WaiterState::outside) ++reader_count_;
        if (reads(waiter) && to == WaiterState::outside) --reader_count_;
        REDLOCK_ASSERT(count(WaiterState::front) + count(WaiterState::front_idle) ==
                       (front_ != nullptr ? 1U : 0U));
        waiter.state_.store(to, std::memory_order_release);
    }

    /// Call it before a waiter leaves with a lease. If many calls wait, or if alternating between readers and
    /// writers could take half of this waiter's wait, a *phase* begins: all present waiters of its kind
    /// (readers or writers) go next.
    void on_granted(const Waiter& waiter, std::chrono::nanoseconds round_trip) noexcept {
        if (is_in_phase(waiter) || readers_.empty() || writers_.empty()) return;
        const std::size_t readers = reader_count_ - (reads(waiter) ? 1 : 0);
        const int rounds =
            tuning::rounds_per_change * static_cast<int>(std::min(readers, size_ - 1 - readers));
        if (size_ > tuning::strict_order_max || rounds * round_trip > waiter.budget().wait / 2)
            phase_ = {reads(waiter), waiter.ticket_, last_ticket_, waiter.since_us};
    }

    [[nodiscard]] std::size_t size() const noexcept { return size_; }
    [[nodiscard]] std::size_t count(WaiterState state) const noexcept { return counts_[index(state)]; }
    [[nodiscard]] std::size_t beside_front() const noexcept {
        return count(WaiterState::invited) + count(WaiterState::asking);
    }
    [[nodiscard]] Waiter* front() const noexcept { return front_; }

    /// Returns the first waiter in line that matches, or null.
    template <class Predicate>
    [[nodiscard]] Waiter* find(const Predicate& matches) const {
        Waiter* reader = readers_.first();
        Waiter* writer = writers_.first();
        while (reader != nullptr || writer != nullptr) {
            const bool is_reader = !writer || (reader && rank_of(*reader) < rank_of(*writer));
            Waiter*& first = is_reader ? reader : writer;
            if (matches(*first)) return first;
            first = first->next;
        }
        return nullptr;
    }
    [[nodiscard]] Waiter* next() const noexcept {
        return find([](const Waiter& /*any*/) { return true; });
    }

    /// Visits the front and the waiters in line, but none in another state.
    template <class Visit>
    void for_each(const Visit& visit) const {
        if (front_ != nullptr) visit(*front_);
        static_cast<void>(find([&](const Waiter& each) {
            visit(each);
            return false;
        }));
    }

    /// Returns the first waiter that would ask the nodes if it were invited, or null.
    [[nodiscard]] Waiter* first_idle() const noexcept {
        return count(WaiterState::front_idle) > 0 ? front_ : next();
    }

    /// Returns the waiter that may move to the front, or null. None may until the invited waiters have sent
    /// their requests. A waiter for an exclusive lock also waits for their answers.
    [[nodiscard]] Waiter* successor() const noexcept {
        Waiter* const first = front_ == nullptr && count(WaiterState::invited) == 0 ? next() : nullptr;
        return first != nullptr && (beside_front() == 0 || !first->spec->is_exclusive()) ? first : nullptr;
    }

    /// Returns true if an older waiter of the other kind has returned to the line since the front got there.
    [[nodiscard]] bool is_front_outranked() const noexcept {
        const Waiter* const other =
            front_ == nullptr ? nullptr : (reads(*front_) ? writers_ : readers_).first();
        return other != nullptr && rank_of(*other) < rank_of(*front_);
    }

    /// Pass null for a reader that has not joined the list.
    [[nodiscard]] bool is_behind_writer(const Waiter* reader) const noexcept {
        if (front_ != nullptr && !reads(*front_)) return true;
        return !writers_.empty() && (reader == nullptr || rank_of(*writers_.first()) < rank_of(*reader));
    }

    /// Returns the start time that ranks the waiter in the queues on the nodes.
    [[nodiscard]] std::int64_t since_us_of(const Waiter& waiter) const noexcept {
        return is_in_phase(waiter) ? std::min(waiter.since_us, phase_.since_us) : waiter.since_us;
    }

   private:
    /// All readers, or all writers, with a ticket up to `last`. None of them ranks later than ticket `first`.
    struct Phase {
        bool reads = false;
        std::uint64_t first = 0;
        std::uint64_t last = 0;
        std::int64_t since_us = 0;
    };

    [[nodiscard]] static std::size_t index(WaiterState state) noexcept {
        return static_cast<std::size_t>(state);
    }
    [[nodiscard]] static bool reads(const Waiter& waiter) noexcept { return waiter.spec->only_reads(); }

    [[nodiscard]] static Waiter* last_before(const List<Waiter>& list, const Waiter& waiter) noexcept {
        Waiter* later = list.first();
        while (later != nullptr && later->ticket_ < waiter.ticket_) later = later->next;
        return later != nullptr ? later->previous : list.last();
    }

    [[nodiscard]] bool is_in_phase(const Waiter& waiter) const noexcept {
        return waiter.ticket_ <= phase_.last && reads(waiter) == phase_.reads;
    }
    [[nodiscard]] std::uint64_t rank_of(const Waiter& waiter) const noexcept {
        return is_in_phase(waiter) ? std::min(waiter.ticket_, phase_.first) : waiter.ticket_;
    }

    List<Waiter> readers_;  ///< those in line, sorted by ticket
    List<Waiter> writers_;  ///< those in line, sorted by ticket
    Waiter* front_ = nullptr;
    std::array<std::size_t, static_cast<std::size_t>(WaiterState::outside)> counts_{};
    std::size_t size_ = 0;          ///< the waiters in any state but `outside`
    std::size_t reader_count_ = 0;  ///< the readers among them
    std::uint64_t last_ticket_ = 0;
    Phase phase_;
};

}}}  // namespace redlock::detail
