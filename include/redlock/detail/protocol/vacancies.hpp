// SPDX-License-Identifier: Apache-2.0
// Asks the nodes which permits are free, and reads their answers.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Writes the start of an EVALSHA. Its keys are the pool's first `permits` permits, the counters of the
/// `counted` permits and, if `with_queue`, the pool's queue.
[[nodiscard]] inline RequestWriter begin_pool_script(const Script& script, const LockSpec& pool,
                                                     std::size_t permits, bool with_queue,
                                                     std::span<const Yielded> counted = {}) {
    const std::size_t key_count = permits + counted.size() + (with_queue ? 1 : 0);
    RequestWriter writer;
    writer.arg("EVALSHA").arg(sha1_of(script)).arg(static_cast<std::int64_t>(key_count));
    for (std::size_t i = 0; i < permits; ++i) writer.secret(permit_name(pool.resources.front(), i));
    for (const Yielded& each : counted)
        writer.secret(fence_key(permit_name(pool.resources.front(), each.index), pool.fence_suffix));
    if (with_queue) writer.companion_keys(pool, pool.queue_suffix);
    return writer;
}

[[nodiscard]] inline Command vacancies_command(const LockSpec& pool) {
    return {Command::Kind::vacancies,
            begin_pool_script(vacancies_script, pool, pool.permits, /*with_queue=*/false), &vacancies_script};
}

/// Like enlist_command(), with the reply of vacancies_command().
[[nodiscard]] inline Command permit_enlist_command(const LockSpec& pool, std::string_view waiter,
                                                   std::int64_t since, std::chrono::milliseconds life,
                                                   std::span<const Yielded> yielded = {}) {
    RequestWriter writer = begin_pool_script(vacancies_script, pool, pool.permits, /*with_queue=*/true,
                                             pool.is_fenced() ? yielded : yielded.first(0));
    writer.secret(waiter).arg(since).arg(life);
    if (!yielded.empty()) writer.arg(static_cast<std::int64_t>(pool.permits));
    for (const Yielded& each : yielded) writer.arg(static_cast<std::int64_t>(each.index)).arg(each.counter);
    return {Command::Kind::vacancies, std::move(writer), &vacancies_script};
}

/// With `passes_notice`, the next waiter gets this one's notice if a permit is free.
[[nodiscard]] inline Command permit_delist_command(const LockSpec& pool, std::string_view waiter,
                                                   bool passes_notice) {
    RequestWriter writer =
        begin_pool_script(permit_delist_script, pool, passes_notice ? pool.permits : 0, /*with_queue=*/true);
    writer.secret(waiter);
    return {Command::Kind::delist, std::move(writer), &permit_delist_script};
}

/// Passes the notice for a permit beyond this waiter's pool size to the waiters behind it. If the notice went
/// to the front of the queue, two such waiters would pass it to each other for ever.
[[nodiscard]] inline Command pass_notice_command(const LockSpec& pool, std::string_view waiter,
                                                 std::int64_t since, std::size_t permit) {
    RequestWriter writer;
    writer.arg("EVALSHA").arg(sha1_of(permit_delist_script)).arg(std::int64_t{2});
    writer.secret(permit_name(pool.resources.front(), permit)).companion_keys(pool, pool.queue_suffix);
    writer.secret(waiter).arg(since);
    return {Command::Kind::delist, std::move(writer), &permit_delist_script};
}

[[nodiscard]] inline bool lists_permits(const Ballot& ballot, std::size_t permits) noexcept {
    return ballot.vote == Vote::granted && ballot.values.size() == 1 + permits;
}

/// The permits that the largest number of nodes report as free.
struct Candidates {
    std::vector<std::size_t> permits;
    bool are_doubtful = false;  ///< some node has their keys, as a leftover or as part of a quorum
};

/// Reads the answers to vacancies_command(). Omits a permit that is `taken` if any node has its key.
[[nodiscard]] inline Candidates candidates_of(const Ballots& ballots, const std::vector<bool>& taken) {
    Candidates best;
    std::size_t most = 1;
    for (std::size_t permit = 0; permit < taken.size(); ++permit) {
        std::size_t free = 0;
        std::size_t held = 0;
        for (const Ballot& ballot : ballots) {
            if (!lists_permits(ballot, taken.size())) continue;
            if (ballot.values[1 + permit] == 0) ++free;
            if (ballot.values[1 + permit] != 0) ++held;
        }
        if (free < most || (held > 0 && taken[permit])) continue;
        if (free > most) best.permits.clear();
        most = free;
        best.permits.push_back(permit);
        best.are_doubtful = held > 0;
    }
    return best;
}

/// Returns the time until a quorum has one of the permits free, but at most `longest`.
[[nodiscard]] inline std::chrono::milliseconds time_to_vacancy(const Ballots& ballots, std::size_t permits,
                                                               std::chrono::milliseconds longest) {
    std::int64_t soonest = longest.count();
    for (std::size_t permit = 0; permit < permits; ++permit) {
        PerNode<std::int64_t> lefts;
        for (const Ballot& ballot : ballots) {
            lefts.push_back(lists_permits(ballot, permits) ? ballot.values[1 + permit] : longest.count());
        }
        sort_few(lefts);
        soonest = std::min(soonest, lefts[quorum_of(ballots.size()) - 1]);
    }
    return std::chrono::milliseconds{std::max<std::int64_t>(soonest, 0)};
}

}}}  // namespace redlock::detail
