// SPDX-License-Identifier: Apache-2.0
// Takes over a lock that another client acquired, using its token.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/engine/deferred_round.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/engine/slot.hpp"
#include "redlock/detail/lock/commit.hpp"
#include "redlock/detail/lock/failures.hpp"
#include "redlock/detail/lock/fences.hpp"
#include "redlock/detail/lock/lease.hpp"
#include "redlock/detail/lock/reporter.hpp"
#include "redlock/detail/lock/round_factory.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/task.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

template <class = Lazy>
class Adoption {
   public:
    Adoption(Scheduler& scheduler, RoundFactory& rounds, const Reporter* reporter)
        : scheduler_{scheduler}, rounds_{rounds}, reporter_{reporter} {}

    /// Succeeds if a quorum has the token. If no fencing tokens were handed over, it takes new ones, like an
    /// acquire: the values in the counters may be another holder's.
    Task<Result<LeasePtr>> adopt(ClaimPtr claim, Token token, Fences fences, std::chrono::milliseconds ttl,
                                 Call* call = nullptr) {
        Slot slot = Slot::for_new_lock(scheduler_, call, std::nullopt);
        const Verdict admitted = co_await slot;
        if (admitted != Verdict::success) co_return not_admitted(*claim, admitted);
        Request request{*claim, token, fences, ttl, claim->is_fenced() && fences.empty(), call};
        if (request.takes_fences) {
            Result<void> taken = co_await ask(request);
            if (!taken) co_return std::move(taken).error();
            fences = agreed_fences(request.round->ballots, claim->counter_count());
            if (fences.empty()) {
                const Verdict verdict = co_await commit_largest(scheduler_, rounds_, *claim, token,
                                                                request.round, fences, call, /*above=*/true);
                if (verdict != Verdict::success) co_return failure_of(request, verdict);
            }
            rounds_.note_fences(fences);
            request.takes_fences = false;
        }
        Result<void> extended = co_await ask(request);
        if (!extended) co_return std::move(extended).error();
        const RoundPtr& round = request.round;
        const TimePoint sent = round->started;
        const auto validity = validity_of(ttl, scheduler_.now() - sent, scheduler_.options());
        if (validity.count() <= 0) {
            co_return Failure{errc::too_slow, describe(*claim), scheduler_.nodes().reports(round->ballots)};
        }
        round->summary->took = scheduler_.now() - sent;
        expect_keys(*round, ttl);
        auto lease = make_ref<Lease>(std::move(claim), std::move(token), std::move(fences), round, sent,
                                     sent + (ttl - drift_of(ttl, scheduler_.options())));
        if (reporter_) reporter_->count_as_held(*lease);
        co_return lease;
    }

   private:
    struct Request {
        const Claim& claim;
        const Token& token;
        const Fences& fences;
        std::chrono::milliseconds ttl{};
        bool takes_fences = false;
        Call* call = nullptr;
        RoundPtr round{};
    };

    /// Sends the request, and fails unless a quorum says yes.
    Task<Result<void>> ask(Request& request) {
        const TimePoint connect_by = scheduler_.now() + scheduler_.options().connect_timeout;
        request.round = round_for(request);
        request.round->if_unconnected = IfUnconnected::defer;
        Verdict verdict = co_await scheduler_.verdict_of(request.round, request.call);
        if (verdict == Verdict::deferred) {
            const auto rebuild = [&](Verdict /*waited*/) { return round_for(request); };
            verdict =
                co_await send_when_connected(scheduler_, request.round, connect_by, request.call, rebuild);
        }
        if (verdict != Verdict::success) co_return failure_of(request, verdict);
        co_return Result<void>{};
    }

    [[nodiscard]] RoundPtr round_for(const Request& request) const {
        if (request.takes_fences) return rounds_.adopt(request.claim, request.token, request.ttl);
        return rounds_.extend_adopted(request.claim, request.token, request.ttl, request.fences);
    }

    [[nodiscard]] Failure failure_of(const Request& request, Verdict verdict) const {
        if (verdict == Verdict::cancelled) return Failure{errc::cancelled, describe(request.claim)};
        const Round& round = *request.round;
        return advised(scheduler_, round,
                       unconfirmed(request.claim, round.tally, scheduler_.nodes().reports(round.ballots)));
    }

    /// Records how long the keys may exist. They may outlast the lease, because another client created them
    /// and the extension never shortens them.
    void expect_keys(const Round& round, std::chrono::milliseconds ttl) const {
        for (const Ballot& ballot : round.ballots) {
            for (const std::int64_t left : ballot.values) {
                ttl = std::max(ttl, std::min(std::chrono::milliseconds{left}, longest_ttl));
            }
        }
        const TimePoint end = scheduler_.now() + (ttl + drift_of(ttl, scheduler_.options()));
        for (std::size_t i = 0; i < scheduler_.size(); ++i) round.keys->expect(i, end);
    }

    Scheduler& scheduler_;
    RoundFactory& rounds_;
    const Reporter* const reporter_;  ///< null without an observer
};

#ifdef REDLOCK_COMPILED
extern template class Adoption<>;
#endif

}}}  // namespace redlock::detail
