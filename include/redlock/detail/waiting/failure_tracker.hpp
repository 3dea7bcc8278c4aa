// SPDX-License-Identifier: Apache-2.0
// Decides when a waiting call fails, and with which reason (R55).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "redlock/detail/lock/failures.hpp"
#include "redlock/detail/waiting/local_queues.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Each waiting call has its own tracker, which never changes the queue.
class FailureTracker {
   public:
    FailureTracker(Engine& engine, const LocalQueues& queues, const Waiter& waiter)
        : engine_{engine}, queues_{queues}, waiter_{waiter} {}

    [[nodiscard]] std::uint32_t attempts() const noexcept { return attempts_; }
    [[nodiscard]] const std::optional<Failure>& failure() const noexcept { return failure_; }

    /// Counts a failed attempt. Pass nullopt if it says nothing about the nodes; the last failure then stays.
    void note_failure(std::optional<Failure> failure) {
        if (failure) failure_ = std::move(failure);
        if (!failure_) failure_ = reason();
        failure_->set_attempts(++attempts_);
    }

    [[nodiscard]] std::optional<TimePoint> unreachable_at() const {
        return queues_.read(waiter_, [&](const LocalQueue& queue) { return queue.unreachable_at(waiter_); });
    }

    /// Returns true if `end` has passed, or the nodes have been silent for too long.
    [[nodiscard]] bool is_over(TimePoint end) const {
        return has_passed(*first_of(end, unreachable_at()), engine_.now());
    }

    /// Call it if the timer of a waiter in line has fired. It asks Nodes directly, because the queue learns
    /// of an outage only when the front's attempt ends. Driver only.
    [[nodiscard]] bool finds_nodes_silent() const {
        REDLOCK_ASSERT(engine_.is_driver());
        const TimeBudget& budget = waiter_.budget();
        if (!has_passed(budget.began + std::min(budget.wait, waiter_.silence_limit()), engine_.now()))
            return false;
        const auto knows_holder = [](const LocalQueue& queue) { return queue.held || queue.taken_until; };
        const TimePoint connect_is_late = last_of(budget.wait_ends(), budget.began + budget.attempt_time);
        if (has_passed(connect_is_late, engine_.now()) && !engine_.nodes().has_connected_quorum() &&
            !queues_.read(waiter_, knows_holder))
            return true;
        // The waiter's budget may date from before a far node had logged in.
        auto limit = engine_.deadlines().attempt_time(waiter_.spec->rounds_per_attempt(), {waiter_.how.ttl});
        if (!has_passed(budget.wait_ends(), engine_.now())) limit = std::max(limit, waiter_.silence_limit());
        REDLOCK_MARK("budget_older_than_far_login", engine_.nodes().have_been_silent(budget.attempt_time) &&
                                                        !engine_.nodes().have_been_silent(limit));
        return engine_.nodes().have_been_silent(limit) &&
               queues_.read(waiter_, [](const LocalQueue& queue) { return !queue.held; });
    }

    /// See Options::fail_on_wrong_login. Driver only.
    [[nodiscard]] bool finds_login_wrong() const {
        if (!engine_.options().fail_on_wrong_login || !failure_ || !failure_->is_login_refused())
            return false;
        REDLOCK_ASSERT(engine_.is_driver());
        return !engine_.nodes().has_been_let_in() || lacks_right(*failure_);
    }

    /// Returns the failure of a call whose wait ends between attempts. In an outage, that is what the nodes
    /// have last said to any waiter. Only the driver may pass `is_silent`.
    [[nodiscard]] Failure reason(bool is_silent = false) const {
        const TimePoint now = engine_.now();
        bool holds = false;
        std::shared_ptr<const Failure> outage;
        const auto taken_until = queues_.read(waiter_, [&](const LocalQueue& queue) {
            outage = queue.outage.last();
            const LeasePtr& own = queue.held || !waiter_.spec->is_exclusive() ? queue.held : queue.shared;
            holds = static_cast<bool>(own);
            return own ? own->valid_until() : queue.taken_until;
        });
        if (outage) {
            Failure failure = *outage;
            failure.set_attempts(attempts_);
            return failure;
        }
        if (is_silent) return failure_ ? *failure_ : unanswered();
        const char* const why =
            holds ? "this process itself holds " : "other callers in this process are waiting for ";
        Failure failure{errc::contended, why + describe(*waiter_.spec)};
        if (failure_ && !holds) failure = *failure_;
        failure.set_attempts(attempts_);
        std::optional<std::chrono::milliseconds> left;
        if (taken_until && !has_passed(*taken_until, now))
            left = std::chrono::ceil<std::chrono::milliseconds>(*taken_until - now);
        failure.set_holder_remaining(left);
        return failure;
    }

    [[nodiscard]] Failure cancelled() const {
        Failure failure{errc::cancelled, describe(*waiter_.spec),
                        failure_ ? failure_->nodes() : std::vector<NodeReport>{}};
        failure.set_attempts(attempts_);
        return failure;
    }

   private:
    /// Another waiter's attempt is still open.
    [[nodiscard]] Failure unanswered() const {
        Nodes& nodes = engine_.nodes();
        std::vector<NodeReport> reports;
        for (std::size_t i = 0; i < engine_.size(); ++i) {
            const Node& node = nodes[i];
            const bool is_late =
                node.in_flight.has_waited(engine_.options().node_timeout, nodes.read_until());
            const Vote vote = !node.is_up ? Vote::unreachable : is_late ? Vote::timeout : Vote::pending;
            reports.push_back(
                {std::string{engine_.transport().endpoint(i)}, vote, node.is_up ? "" : "not connected"});
        }
        Failure failure{errc::unreachable, describe(*waiter_.spec), std::move(reports)};
        failure.set_advice(joined({"another waiter of this process has no answer yet: ", if_late}));
        return failure;
    }

    Engine& engine_;
    const LocalQueues& queues_;
    const Waiter& waiter_;
    std::uint32_t attempts_ = 0;
    std::optional<Failure> failure_;
};

}}}  // namespace redlock::detail
