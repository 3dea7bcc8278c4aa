// SPDX-License-Identifier: Apache-2.0
// Sends the releases that dead processes could not send, and removes their wills (R63).
#pragma once

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/core/requests.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/protocol/backlog_shares.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/detail/will/reading.hpp"
#include "redlock/result.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Executes the wills of one directory together, so that they share their round trips.
template <class = Lazy>
class Execution {
   public:
    Execution(Scheduler& scheduler, std::span<FoundWill> wills)
        : scheduler_{scheduler}, wills_{wills}, is_known_(wills.size()) {
        for (std::size_t i = 0; i < wills.size(); ++i) {
            for (const ListedLock& lock : wills[i].contents.locks) items_.push_back({i, &lock});
        }
    }

    [[nodiscard]] bool has_requests() const noexcept { return !items_.empty(); }

    /// Sends the requests in batches that fit the backlog. A node answers in order, so it is enough to wait
    /// for the last round of each batch.
    Task<> send() {
        const Options& options = scheduler_.options();
        co_await scheduler_.connections_until(scheduler_.now() + options.connect_timeout, nullptr);
        const std::size_t batch_max = std::min<std::size_t>(BacklogShares{options.backlog}.batch(), 256);
        for (std::span<Item> rest = items_; !rest.empty();) {
            const std::span<Item> batch = rest.first(std::min(rest.size(), batch_max));
            rest = rest.subspan(batch.size());
            for (Item& item : batch) {
                item.round = round_for(item);
                if (&item != &batch.back()) scheduler_.submit(item.round);
            }
            const RoundPtr last = batch.back().round;
            co_await scheduler_.verdict_of(last, nullptr);
            const bool is_silent = count_if(last->ballots, [](const Ballot& ballot) {
                                       return is_answer(ballot.vote) || ballot.vote == Vote::refused;
                                   }) < last->tally.quorum();
            for (const Item& item : is_silent ? rest : std::span<Item>{}) fail(item, last->ballots);
            for (Item& item : batch) note(item, *std::exchange(item.round, nullptr));
            if (is_silent) break;
        }
    }

    /// Removes the wills that are fully executed. Call it outside the engine, because a disk may be slow.
    void remove_files() {
        const std::string ours = scheduler_.list_digest();
        for (std::size_t i = 0; i < wills_.size(); ++i) {
            FoundWill& will = wills_[i];
            if (will.failure || will.is_of_other_user) continue;
            // The same nodes may have other URIs here, so the digest alone does not decide.
            if (!will.contents.locks.empty() && !is_known_[i] &&
                text_in(will.contents.header.nodes) != ours) {
                will.refuse(
                    "was written for other URIs, and the given ones show too little trace of its locks: "
                    "use the holder's URIs, or delete it once its locks have expired");
            } else if (::unlink(will.path.c_str()) != 0 && errno != ENOENT) {
                const int error = errno;
                will.refuse(joined({"is executed, but cannot be removed: ", words_for_error(error)}));
            }
        }
    }

   private:
    struct Item {
        std::size_t will = 0;
        const ListedLock* lock = nullptr;
        RoundPtr round{};
    };

    [[nodiscard]] RoundPtr round_for(const Item& item) const {
        constexpr Patience patience{endless};
        const TimePoint now = scheduler_.now();
        const ListedLock& lock = *item.lock;
        const WillHeader& header = wills_[item.will].contents.header;
        LockSpec spec{{lock.resource}, text_in(header.fence_suffix), text_in(header.queue_suffix)};
        spec.pool = make_ref<LockSpec>(std::vector{lock.awaited});
        return scheduler_.context().make_round(
            Requests::release_for_dead(spec, lock.token, lock.ceiling),
            {round_kinds::will, now, now + scheduler_.deadlines().limit(patience), patience});
    }

    void note(const Item& item, const Round& round) {
        const auto count = [&](KeyFate fate) {
            return count_if(round.ballots, [fate](const Ballot& ballot) {
                return ballot.values.size() == 1 && ballot.values[0] == static_cast<std::int64_t>(fate);
            });
        };
        const std::size_t deleted = count(KeyFate::deleted);
        const std::size_t kept = count(KeyFate::kept);
        const std::size_t gone = count(KeyFate::gone);
        const std::size_t without_token = deleted + gone + count(KeyFate::unknown);
        const std::size_t quorum = round.tally.quorum();
        // Our list of nodes may differ from the holder's, so the size of the holder's quorum matters too.
        const std::size_t holders_quorum = quorum_of(wills_[item.will].contents.header.node_count);
        if (deleted + kept + gone >= holders_quorum) is_known_[item.will] = true;
        if (std::max(without_token, kept) < quorum && without_token + kept < scheduler_.size())
            return fail(item, round.ballots);
        if (deleted > 0 && without_token >= std::max(quorum, holders_quorum))
            wills_[item.will].freed.push_back(item.lock->resource);
    }

    void fail(const Item& item, Ballots ballots) {
        FoundWill& will = wills_[item.will];
        if (will.failure) return;
        for (Ballot& ballot : ballots) {
            if (ballot.vote == Vote::pending) ballot.vote = Vote::timeout;
        }
        will.failure = Failure{errc::unreachable,
                               joined({"could not confirm the release of ", in_quotes(item.lock->resource),
                                       " in ", path_in_quotes(will.path)}),
                               scheduler_.nodes().reports(ballots)};
    }

    Scheduler& scheduler_;
    std::span<FoundWill> wills_;
    std::vector<bool> is_known_;  ///< for each will: the holder's quorum has a trace of one of its locks
    std::vector<Item> items_;
};

}}}  // namespace redlock::detail
