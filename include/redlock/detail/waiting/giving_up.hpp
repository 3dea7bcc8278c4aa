// SPDX-License-Identifier: Apache-2.0
// Decides when a waiting call fails, and with which reason (R55).
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "redlock/detail/lock/failures.hpp"
#include "redlock/detail/waiting/local_queues.hpp"
#include "redlock/detail/waiting/waiter.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

class GivingUp {
   public:
    GivingUp(Engine& engine, LocalQueues& queues) : engine_{engine}, queues_{queues} {}

    struct FailedAttempt {
        TimePoint started;
        std::chrono::nanoseconds took;
        bool has_asked_only_arbiter;
    };

    /// Records a failed attempt. Returns false if no other may follow. Driver only.
    ///
    /// An attempt says nothing about the nodes if the end of the wait cut it short, or if it did not get past
    /// a silent arbiter. Then the call reports what it knew before.
    [[nodiscard]] bool note_failure(Waiter& waiter, Failure&& failure, const FailedAttempt& attempt) {
        REDLOCK_ASSERT(engine_.is_driver());
        const TimeBudget& budget = waiter.budget;
        const bool is_unanswered = failure == errc::unreachable;
        const auto full_time =
            waiter.claim->rounds_per_attempt() * engine_.deadlines().round_time({waiter.how.ttl});
        const bool was_cut_short = !waiter.is_like_try() && has_passed(budget.end(), engine_.now()) &&
                                   budget.end() - attempt.started < full_time;
        ++waiter.attempts;
        if (is_unanswered && was_cut_short && (waiter.failure || engine_.nodes().has_healthy_quorum())) {
            if (!waiter.failure) give_up(waiter);
            waiter.failure->set_attempts(waiter.attempts);
            return false;
        }
        const bool is_news = !is_unanswered || !attempt.has_asked_only_arbiter;
        if (is_news) waiter.failure = std::move(failure);
        if (!waiter.failure) waiter.failure = Failure{errc::contended, describe(*waiter.claim)};
        waiter.failure->set_attempts(waiter.attempts);
        if (is_news && is_unanswered) queues_.note_silence(waiter, attempt.started);
        if (!is_unanswered && *waiter.failure != errc::cancelled) note_answer(waiter, attempt.took);
        return !is_unreachable_too_long(waiter);
    }

    /// Returns true, and sets the failure, if `end` has passed or the nodes have been silent for too long.
    [[nodiscard]] bool gives_up(Waiter& waiter, TimePoint end) {
        const bool is_silent = is_unreachable_too_long(waiter);
        if (!is_silent && !has_passed(end, engine_.now())) return false;
        give_up(waiter, is_silent);
        return true;
    }

    /// Like gives_up(), for a queued waiter whose timer has fired. The attempt of the first waiter may still
    /// be in progress, and so have told the queue nothing. Driver only.
    [[nodiscard]] bool gives_up_in_queue(Waiter& waiter) {
        REDLOCK_ASSERT(engine_.is_driver());
        const TimePoint now = engine_.now();
        const bool is_over = has_passed(waiter.end(), now);
        // The waiter's budget may date from before a far node had logged in.
        auto limit = engine_.deadlines().attempt_time(waiter.claim->rounds_per_attempt(), {waiter.how.ttl});
        if (!is_over) limit = std::max(limit, waiter.silence_limit());
        REDLOCK_MARK("budget_older_than_far_login",
                     engine_.nodes().have_been_silent(waiter.budget.attempt_time) &&
                         !engine_.nodes().have_been_silent(limit));
        waiter.has_checked_silence = has_passed(waiter.budget.began + waiter.silence_limit(), now);
        const bool is_silent = (is_over || waiter.has_checked_silence) &&
                               engine_.nodes().have_been_silent(limit) && !is_ours(waiter);
        if (is_silent) give_up(waiter, true);
        return is_silent || gives_up(waiter, waiter.end());
    }

    /// Sets the failure of a waiter whose wait ends between attempts.
    void give_up(Waiter& waiter, bool is_silent = false) {
        const TimePoint now = engine_.now();
        bool holds = false;
        std::optional<TimePoint> taken_until;
        if (const auto locked = queues_.of(waiter); locked.queue != nullptr) {
            locked->is_overloaded = true;
            is_silent = is_silent || locked->silence();
            holds = static_cast<bool>(locked->held);
            taken_until = locked->end_of_holder();
        }
        if (is_silent) {
            if (waiter.failure) return;
            waiter.failure = Failure{
                errc::unreachable,
                joined({"no quorum answered this process's other waiters for ", describe(*waiter.claim)})};
            return;
        }
        if (holds || !waiter.failure) {
            waiter.failure =
                Failure{errc::contended, joined({holds ? "this process itself holds "
                                                       : "other callers in this process are waiting for ",
                                                 describe(*waiter.claim)})};
            waiter.failure->set_attempts(waiter.attempts);
        }
        std::optional<std::chrono::milliseconds> left;
        if (taken_until && !has_passed(*taken_until, now))
            left = std::chrono::ceil<std::chrono::milliseconds>(*taken_until - now);
        waiter.failure->set_holder_remaining(left);
    }

    [[nodiscard]] std::optional<TimePoint> unreachable_deadline(const Waiter& waiter) const {
        const auto locked = queues_.of(waiter);
        return locked.queue != nullptr ? locked->unreachable_deadline(waiter) : std::nullopt;
    }

   private:
    void note_answer(Waiter& waiter, std::chrono::nanoseconds took) {
        waiter.note_round_trip(took);
        const auto queue = queues_.of(waiter);
        queue->end_silence();
        if (*waiter.failure != errc::contended) return;
        queue->has_rivals = true;
        queue->round_trip = waiter.round_trip;
        queue->taken_until.reset();
        if (const auto left = waiter.failure->holder_remaining())
            queue->taken_until = engine_.now() + std::min(*left, max_duration);
    }

    [[nodiscard]] bool is_ours(const Waiter& waiter) const {
        const auto locked = queues_.of(waiter);
        return locked.queue == nullptr || locked->held;
    }

    [[nodiscard]] bool is_unreachable_too_long(const Waiter& waiter) const {
        const auto end = unreachable_deadline(waiter);
        return end && has_passed(*end, engine_.now());
    }

    Engine& engine_;
    LocalQueues& queues_;
};

}}}  // namespace redlock::detail
