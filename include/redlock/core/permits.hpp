// SPDX-License-Identifier: Apache-2.0
// Acquires one of several permits. Each permit is an ordinary exclusive lock, so only the choice is made here
// (R51).
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "redlock/core/algorithm.hpp"
#include "redlock/core/failures.hpp"
#include "redlock/core/round.hpp"
#include "redlock/core/tie_break.hpp"
#include "redlock/core/vacancies.hpp"
#include "redlock/result.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/task.hpp"
#include "redlock/text/hash.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Returns the claim for one permit of a pool.
[[nodiscard]] inline Ref<const Claim> permit_claim(const Ref<const Claim>& pool, std::size_t number) {
    auto claim = make_ref<Claim>(*pool);
    claim->resources.front() = permit_name(pool->resources.front(), number);
    claim->permits = 0;
    claim->pool = pool;
    claim->permit = number;
    return claim;
}

/// Thread-safe.
template <class Engine>
class Permits {
   public:
    using TimePoint = typename Engine::TimePoint;
    using LeasePtr = Ref<Lease<TimePoint>>;

    Permits(Engine& engine, Algorithm<Engine>& algorithm) : engine_{engine}, algorithm_{algorithm} {}

    /// Makes one attempt, like Algorithm::acquire(). If the first permit is held, it asks which are free, and
    /// tries those.
    Task<Result<LeasePtr>> acquire(Ref<const Claim> pool, Attempt attempt, AttemptTiming<TimePoint>& timing,
                                   Call* call) {
        const bool is_last = std::exchange(attempt.is_last, attempt.is_last && pool->permits == 1);
        std::size_t permit = first_choice(*pool, attempt);
        Ref<Round<TimePoint>> failed;
        Result<LeasePtr> result =
            co_await algorithm_.acquire(permit_claim(pool, permit), attempt, timing, call, &failed);
        if (result || result.error() != errc::contended || pool->permits == 1) co_return result;

        const TimePoint now = engine_.now();
        const auto node_timeout = engine_.options().node_timeout;
        AttemptTiming<TimePoint> rest{
            first_of(timing.latest, now + (pool->timeouts_per_attempt() * node_timeout - timing.took)), now};
        Failure failure = all_held(*pool, result.error());
        std::vector<bool> taken(pool->permits);
        std::vector<std::size_t> split;  // the permits that all contenders may have given up
        attempt.arbiter.reset();
        for (unsigned tries = 0, doubts = 0;
             (is_last || tries < tries_max) && !has_passed(rest.latest, engine_.now()); ++tries) {
            taken[permit] = attempt.is_last || names_holder(failed->ballots);
            if (is_last && !taken[permit]) split.push_back(permit);
            std::erase_if(split, [&](std::size_t each) { return taken[each]; });

            const auto round = engine_.make_round(vacancies_command(*pool), engine_.now(),
                                                  first_of(rest.latest, engine_.now() + node_timeout));
            const Verdict verdict = co_await engine_.verdict_of(round, call);
            if (verdict == Verdict::cancelled) co_return failure_of(errc::cancelled, *pool, *round);
            if (has_passed(rest.latest, engine_.now())) break;
            if (verdict != Verdict::success) co_return failure_of(errc::unreachable, *pool, *round);
            const auto left = time_to_vacancy(round->ballots, pool->permits, longest_ttl);
            if (left < longest_ttl) failure.set_holder_remaining(left);
            Candidates found = candidates_of(round->ballots, taken);
            if (found.permits.empty() || (found.are_doubtful && ++doubts > tries_max)) found = {split, true};
            if (found.permits.empty()) break;

            // Contenders first spread over the free permits. If they keep meeting, a tie-break decides.
            permit = found.permits[random_below(found.permits.size())];
            attempt.is_last = is_last && (found.permits.size() == 1 || found.are_doubtful || tries > 0);
            result = co_await algorithm_.acquire(permit_claim(pool, permit), attempt, rest, call, &failed);
            if (result || result.error() == errc::cancelled) co_return result;
            // A round that was cut short says nothing about the nodes.
            if (result.error() != errc::contended && !has_passed(rest.latest, engine_.now()))
                co_return result;
        }
        co_return failure;
    }

    /// The next attempt for this permit's pool asks for it first.
    void on_released(const Claim& permit) noexcept { hint_of(*permit.pool) = permit.permit + 1; }

   private:
    /// Limits the doubtful permits that an attempt tries, and all its tries if it can wait in the queue
    /// instead.
    static constexpr unsigned tries_max = 3;

    [[nodiscard]] std::size_t first_choice(const Claim& pool, const Attempt& attempt) {
        if (attempt.permit && *attempt.permit < pool.permits) return *attempt.permit;
        const std::size_t hint = hint_of(pool).exchange(0);
        return hint != 0 && hint <= pool.permits ? hint - 1 : random_below(pool.permits);
    }

    [[nodiscard]] std::size_t random_below(std::size_t count) const {
        return static_cast<std::size_t>(random_fraction(engine_.transport()) * static_cast<double>(count));
    }

    /// Pools may share a hint, which then costs them a round trip.
    [[nodiscard]] std::atomic<std::size_t>& hint_of(const Claim& pool) noexcept {
        return hints_[hash_of(pool.resources.front()) % hints_.size()];
    }

    [[nodiscard]] Failure failure_of(errc reason, const Claim& pool, const Round<TimePoint>& round) const {
        return attempt_failure(reason, pool, round.ballots, engine_.nodes().reports(round.ballots));
    }

    [[nodiscard]] static Failure all_held(const Claim& pool, const Failure& first) {
        Failure failure{errc::contended, describe(pool), first.nodes()};
        failure.set_attempts(1);
        return failure;
    }

    Engine& engine_;
    Algorithm<Engine>& algorithm_;
    std::array<std::atomic<std::size_t>, 61> hints_{};  ///< the last released permit plus one, or 0
};

}}}  // namespace redlock::detail
