// SPDX-License-Identifier: Apache-2.0
// The queues of waiters on the nodes: joining and leaving them, handling the notice that a release sends to
// the first waiter, and deciding when to retry without one.
//
// A notice may be lost, and the holder may crash or be a client that notifies nobody. So every waiter also
// has a time at which it checks again.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/as_size.hpp"
#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "redlock/detail/lock/lease_events.hpp"
#include "redlock/detail/lock/reporter.hpp"
#include "redlock/detail/lock/tie_break.hpp"
#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/detail/protocol/vacancies.hpp"
#include "redlock/detail/waiting/local_queues.hpp"
#include "redlock/detail/waiting/queue_report.hpp"
#include "redlock/task.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// Driver only.
template <class = Lazy>
class NodeQueue {
   public:
    NodeQueue(Engine& engine, LocalQueues& local_queues, LeaseEvents& events, const Reporter* reporter)
        : engine_{engine}, local_queues_{local_queues}, events_{events}, reporter_{reporter} {}

    /// Adds the waiter to the queues on all nodes, unless the resources turn out to be free. Returns true if
    /// it joined. Set its `next_attempt` first: this postpones it if the waiter joins, and brings it forward
    /// if the resources are free.
    Task<bool> enlist(Waiter& waiter) {
        REDLOCK_ASSERT(engine_.is_driver());
        if (!waiter.claim->has_queues()) co_return false;
        // Wait until a quorum can notify us. If that takes too long, the waiter joins on a later try.
        listen();
        const TimePoint limit =
            first_of(waiter.next_attempt, engine_.now() + engine_.deadlines().round_time());
        std::chrono::nanoseconds pause = timer_lateness;
        while (engine_.transport().listening() < quorum_of(engine_.size())) {
            const TimePoint now = engine_.now();
            if (has_passed(limit, now)) co_return false;
            const TimePoint until = first_of(limit, now + std::exchange(pause, 2 * pause));
            const Verdict verdict = co_await local_queues_.pause(waiter, until);
            if (verdict == Verdict::timed_out) continue;
            waiter.next_attempt = engine_.now();
            co_return false;
        }
        const auto round = enlist_round(waiter);
        const Verdict verdict = co_await engine_.verdict_of(round, waiter.call);
        note_refusals(waiter, round->ballots);
        if (verdict == Verdict::success) {
            const std::size_t permits = waiter.claim->permits;
            if (permits != 0) local_queues_.pools().note_vacancies(*waiter.claim, round->ballots);
            QueueReport report =
                permits == 0 ? queue_report_of(round->ballots, round->tally.quorum(), longest_interval())
                             : permit_report_of(round->ballots, permits, longest_interval());
            if (permits == 0 || report.free_in.count() > 0) {
                waiter.attempts_at_once = 0;
                note_report(waiter, std::move(report));
                TimePoint check = next_check(waiter, round->started);
                if (permits != 0) check = first_of(check, check_after_split(waiter, *round).value_or(check));
                waiter.next_attempt = first_of(check, waiter.last_start());
                co_return true;
            }
            const Candidates found = candidates_of(round->ballots, std::vector<bool>(permits));
            if (!found.permits.empty())
                waiter.permit = found.permits[as_size(waiter.number % found.permits.size())];
        } else if (round->tally.denied() <= engine_.size() - round->tally.quorum()) {
            co_return false;
        }
        // So many nodes are free that nobody can hold the lock, so retry at once. That may still fail,
        // because a node that answers here may refuse to vote, so immediate retries are limited.
        waiter.note_round_trip(engine_.now() - round->started);
        if (++waiter.attempts_at_once <= attempts_at_once_max) waiter.next_attempt = engine_.now();
        co_return false;
    }

    /// Removes the waiter from the queues, after each attempt and at the end. An unused notice goes to the
    /// next waiter, unless this one `found_no_permit`: then the next would find none either.
    void delist(Waiter& waiter, bool found_no_permit = false) {
        if (waiter.number == 0) return;
        REDLOCK_ASSERT(engine_.is_driver() && enlisted_.contains(waiter.number));
        waiter.was_notified = waiter.was_notified || waiter.notices > 0;
        waiter.notices = 0;
        const std::uint64_t number = std::exchange(waiter.number, 0);
        enlisted_.erase(number);
        const TimePoint now = engine_.now();
        used_at_ = now;
        events_.request_turn_at(now + idle_max);
        const Claim& claim = *waiter.claim;
        const std::string name = name_of(claim, number);
        engine_.submit(engine_.context().make_round(
            claim.permits == 0 ? delist_command(claim, name)
                               : permit_delist_command(claim, name, !found_no_permit),
            now, now));
    }

    void on_notice(std::size_t node, std::string_view payload) {
        REDLOCK_ASSERT(engine_.is_driver());
        const auto enlisted = enlisted_.find(number_in_notice(payload));
        if (enlisted == enlisted_.end()) return;  // the waiter has left the queue
        Waiter& waiter = *enlisted->second;
        if (waiter.claim->permits != 0) waiter.permit = permit_in_notice(payload);
        if (waiter.permit >= waiter.claim->permits) pass_notice(waiter, node);
        REDLOCK_ASSERT(waiter.notices ==
                       count_if(waiter.notified_by, [](bool has_come) { return has_come; }));
        if (waiter.notified_by[node]) return;
        waiter.notified_by[node] = true;
        if (++waiter.notices == 1 && waiter.is_reported) reporter_->on_notified(waiter.claim);
        const auto suspended = waiter.wakeup.suspended;
        if (!suspended || suspended->decided) return;
        if (waiter.notices >= quorum_of(engine_.size())) return engine_.resume(*suspended);
        // The other nodes' notices should follow, unless their queues are in a different order.
        engine_.resume_by(*suspended, engine_.now() + waiter.round_trip);
    }

    /// Closes subscriptions that nobody has needed for a while.
    void close_idle() {
        REDLOCK_ASSERT(engine_.is_driver());
        if (!is_listening_ || !enlisted_.empty() || engine_.now() - used_at_ < idle_max) return;
        is_listening_ = false;
        engine_.transport().listen({});
    }

   private:
    static constexpr unsigned attempts_at_once_max = 8;  // in a row; then the retry policy applies
    static constexpr int intervals_polled = 10;          // in units of longest_interval()
    static constexpr std::chrono::nanoseconds idle_max = std::chrono::seconds{10};

    /// Returns the longest time between two checks by a waiter that expects a notice.
    [[nodiscard]] std::chrono::milliseconds longest_interval() const {
        return std::max<std::chrono::milliseconds>(std::chrono::seconds{1}, 4 * engine_.options().retry.cap);
    }

    /// Builds the round that queues the waiter. The waiter gets a new number each time it rejoins, so that a
    /// late request to leave cannot remove it.
    [[nodiscard]] RoundPtr enlist_round(Waiter& waiter) {
        if (waiter.number == 0) {
            const std::uint64_t number = ++last_number_;
            enlisted_.emplace(number, &waiter);
            waiter.number = number;
        }
        const TimePoint started = engine_.now();
        const TimePoint deadline = first_of(started + engine_.deadlines().round_time(), waiter.last_start());
        const auto build = waiter.claim->permits == 0 ? enlist_command : permit_enlist_command;
        auto round = engine_.context().make_round(build(*waiter.claim, name_of(*waiter.claim, waiter.number),
                                                        waiter.since_us, 2 * longest_interval()),
                                                  started, deadline);
        waiter.notices = 0;
        waiter.notified_by.assign(waiter.notified_by.size(), false);
        return round;
    }

    /// The notice is from a client that counts more permits, and so may a waiter behind this one.
    void pass_notice(const Waiter& waiter, std::size_t node) {
        const Claim& claim = *waiter.claim;
        const TimePoint now = engine_.now();
        const auto round = engine_.context().make_round(
            pass_notice_command(claim, name_of(claim, waiter.number), waiter.since_us, *waiter.permit), now,
            now);
        for (std::size_t i = 0; i < engine_.size(); ++i) {
            if (i != node) round->skip(i);
        }
        engine_.submit(round);
    }

    /// Records why nodes refused. A node's last answer stands until it answers again, because the wait may
    /// end in the middle of a round.
    static void note_refusals(Waiter& waiter, const Ballots& ballots) {
        waiter.refusals.resize(ballots.size());
        for (std::size_t i = 0; i < ballots.size(); ++i) {
            const Vote vote = ballots[i].vote;
            if (vote == Vote::refused) waiter.refusals[i] = ballots[i].text;
            if (vote == Vote::granted || vote == Vote::denied) waiter.refusals[i].clear();
        }
    }

    /// Stores the report. If the holder changed without a notice, the waiters poll for a while.
    void note_report(Waiter& waiter, QueueReport report) {
        const bool was_notified = std::exchange(waiter.was_notified, false);
        if (waiter.report && !was_notified &&
            holder_has_changed(*waiter.report, report, quorum_of(engine_.size()))) {
            local_queues_.note_polled(waiter, engine_.now() + intervals_polled * longest_interval());
        }
        waiter.report = std::move(report);
    }

    /// Returns when to check again: at the end of the holder's lease at the latest. A holder may release
    /// without notifying, so the waiter also checks earlier: soon at first, then less often, but again while
    /// the waiters behind it still have time. The retry policy sets the pace instead if it is the user's own,
    /// or if such holders have been seen.
    [[nodiscard]] TimePoint next_check(Waiter& waiter, TimePoint started) const {
        const TimePoint at_end = started + delay_to_end_of_lease(*waiter.report, waiter.round_trip);
        TimePoint before = waiter.next_attempt;  // as the retry policy set it
        if (!engine_.options().retry.decide && !local_queues_.of(waiter)->polled_until) {
            const std::chrono::nanoseconds half =
                time_until(local_queues_.of(waiter)->earliest_last_start(waiter), started) / 2;
            before = started + std::min(waiter.interval, std::max(half, first_interval));
            waiter.interval = std::min<std::chrono::nanoseconds>(2 * waiter.interval, longest_interval());
        }
        return first_of(at_end, before);
    }

    /// A permit that is free on some nodes may have only the keys of failed attempts on the others, and their
    /// release notifies nobody. So the waiter soon checks again, but only a few times in a row.
    [[nodiscard]] std::optional<TimePoint> check_after_split(Waiter& waiter, const Round& round) const {
        constexpr unsigned doubts_max = 4;
        const bool is_doubtful =
            candidates_of(round.ballots, std::vector<bool>(waiter.claim->permits)).are_doubtful;
        waiter.doubts = is_doubtful ? waiter.doubts + 1 : 0;
        if (!is_doubtful || waiter.doubts > doubts_max || engine_.options().retry.decide) return std::nullopt;
        const TimePoint now = engine_.now();
        REDLOCK_MARK("waiter_finds_split_permit", true);
        const double rounds = 1 + 3 * engine_.context().random_fraction();
        return now + std::chrono::ceil<std::chrono::nanoseconds>(rounds * (now - round.started));
    }

    void listen() {
        if (channel_.empty()) {
            std::array<unsigned char, Token::byte_count> bytes{};
            engine_.transport().random(bytes);
            channel_ = "redlock:" + Token{bytes}.str();
        }
        is_listening_ = true;
        used_at_ = engine_.now();
        engine_.transport().listen(channel_);
    }

    /// Leading zeros say what the waiter is; see lua::waiters.
    [[nodiscard]] std::string name_of(const Claim& claim, std::uint64_t number) const {
        const std::string_view zeros = claim.only_reads() ? "0" : claim.resources.size() > 1 ? "00" : "";
        return joined({channel_, " ", zeros, number});
    }

    Engine& engine_;
    LocalQueues& local_queues_;
    LeaseEvents& events_;
    const Reporter* const reporter_;             ///< null without an observer
    std::map<std::uint64_t, Waiter*> enlisted_;  ///< keyed by Waiter::number
    std::uint64_t last_number_ = 0;
    std::string channel_;
    bool is_listening_ = false;
    TimePoint used_at_{};
};

}}}  // namespace redlock::detail
