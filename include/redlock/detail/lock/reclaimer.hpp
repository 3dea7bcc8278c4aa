// SPDX-License-Identifier: Apache-2.0
// Puts a lease's keys back on nodes that have forgotten them, while their pause keeps rivals out (R80).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/core/lease.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/lock/lease_events.hpp"
#include "redlock/detail/lock/reporter.hpp"
#include "redlock/detail/lock/round_factory.hpp"
#include "redlock/detail/protocol/reader_commands.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A reclaim proves nothing by itself: only a quorum's yes to the request that follows does. Driver only.
template <class = Lazy>
class Reclaimer {
   public:
    Reclaimer(Scheduler& scheduler, RoundFactory& rounds, const Reporter* reporter)
        : scheduler_{scheduler}, rounds_{rounds}, reporter_{reporter} {}

    /// Returns true if an extension or a confirmation lacks a quorum, and a reclaim may change that.
    [[nodiscard]] bool may_help(const Round& round) const {
        if (round.verdict() == Verdict::success || round.verdict() == Verdict::cancelled) return false;
        return !round.keys()->is_revoked() && scheduler_.nodes().count_forgetful(round) > 0;
    }

    /// Restores the keys, and replaces `round` by `ask()`. It repeats that for half a second, because a
    /// rival's attempt may have the keys for a round trip. Returns true if a quorum's no is the last word. It
    /// is not while a node refuses the restore, as a restarted master does until its replica is back.
    template <class Ask>
    Task<bool> reclaim(Lease& lease, Ref<ExtensionRound>& round, Ask ask, Call* call) {
        using namespace std::chrono_literals;
        const TimePoint began = scheduler_.now();
        Restore last = Restore::answered;
        const auto is_lost = [&] { return round->is_denied() && last != Restore::unanswered; };
        for (int tries = 0; may_help(*round); ++tries) {
            if (tries >= 3 && has_passed(began + 500ms, scheduler_.now())) co_return is_lost();
            // On slow nodes each try would time out. The caller keeps this round open instead (R76).
            REDLOCK_MARK("reclaim_left_open", last == Restore::unanswered && round->is_unanswered());
            if (last == Restore::unanswered && round->is_unanswered()) co_return false;
            if (tries > 0) co_await scheduler_.sleep_until(scheduler_.now() + 1ms * (1 << tries), call);
            last = co_await restore(lease, *round, call);
            if (last == Restore::lifted) last = co_await restore(lease, *round, call);
            if (!lease.may_restore(scheduler_.now())) co_return round->is_denied();
            round = ask();
            co_await scheduler_.verdict_of(round, call);
        }
        REDLOCK_MARK("reclaimed", round->verdict() == Verdict::success);
        if (reporter_ && round->verdict() == Verdict::success) reporter_->on_reclaimed(lease, began);
        co_return false;
    }

   private:
    enum class Restore : std::uint8_t {
        answered,
        unanswered,  ///< a node that has forgotten the keys did not run it
        lifted,      ///< an attempt that did not count had raised a counter, so the ceiling has followed
    };

    Task<Restore> restore(Lease& lease, const Round& failed, Call* call) {
        const RoundPtr round = may_help(failed) ? rounds_.restore(lease) : nullptr;
        if (!round) co_return Restore::answered;
        for (std::size_t i = 0; i < scheduler_.size(); ++i) {
            if (!scheduler_.nodes()[i].has_forgotten_keys_of(failed)) round->skip(i);
        }
        co_await scheduler_.verdict_of(round, call);
        const auto has_answered = [](const Ballot& ballot) { return is_answer(ballot.vote); };
        Restore outcome =
            std::ranges::all_of(round->ballots, has_answered) ? Restore::answered : Restore::unanswered;
        const auto has_counter = [](const Ballot& ballot) {
            return ballot.vote == Vote::absent && !ballot.values.empty();
        };
        if (count_if(round->ballots, has_counter) == 0) co_return outcome;

        // If the node has all our keys, the counter may be that of a later adopter, whom we must not
        // overtake.
        const RoundPtr watch =
            rounds_.ask(watch_command(lease.current_spec(), lease.grant->token), round_kinds::ask_all, {});
        for (std::size_t i = 0; i < scheduler_.size(); ++i) {
            if (!has_counter(round->ballots[i])) watch->skip(i);
        }
        co_await scheduler_.verdict_of(watch, call);
        for (std::size_t i = 0; i < scheduler_.size(); ++i) {
            const Vote has_token = watch->ballots[i].vote;
            if (!has_counter(round->ballots[i]) || (has_token != Vote::denied && has_token != Vote::absent))
                continue;
            if (!scheduler_.nodes()[i].has_forgotten_keys_of(*round)) continue;  // its pause has ended
            REDLOCK_MARK("ceiling_lifted", true);
            lease.lift_ceiling(round->ballots[i].values.front());
            outcome = Restore::lifted;
        }
        co_return outcome;
    }

    Scheduler& scheduler_;
    RoundFactory& rounds_;
    const Reporter* const reporter_;  ///< null without an observer
};

}}}  // namespace redlock::detail
