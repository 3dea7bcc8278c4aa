// SPDX-License-Identifier: Apache-2.0
// Decides which seed's answer to trust.
#pragma once

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/small_vector.hpp"
#include "redlock/detail/transport/discovery/master.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Collects the answers of a node's seeds, one query after another.
///
/// A query waits for a majority and trusts the newest answer, because a single seed may be cut off from the
/// others and still name an old master. If fewer answer, they are trusted too, unless their epoch is older
/// than one trusted before. An older epoch is accepted only if no seed reports the newer one, and either a
/// majority agrees on the older one or all seeds have answered. In that case the seeds have lost their state,
/// or the seed that was ahead was wrong.
///
/// The epochs of two clusters cannot be compared. If a seed is not in the cluster that was trusted before, it
/// is ignored, unless a majority of the seeds is in its cluster.
class SeedAnswers {
   public:
    explicit SeedAnswers(std::size_t seed_count) : seed_count_{seed_count} {}

    /// Starts a new query. Forgets the answers, but not the newest trusted epoch.
    void begin() noexcept {
        answers_.clear();
        is_newest_reported_ = false;
    }

    /// A seed with two addresses may answer twice: the later answer counts.
    void add(Master answer) {
        drop_if(answers_, [&](const Master& other) { return other.seed == answer.seed; });
        if (answer.epoch >= 0 && !is_behind(answer) && is_familiar(answer)) is_newest_reported_ = true;
        answers_.push_back(std::move(answer));
    }

    /// Drops the answers that name `server`, which proved unusable.
    void forget(const HostPort& server) {
        drop_if(answers_, [&](const Master& answer) { return answer.server == server; });
    }

    [[nodiscard]] const SmallVector<Master, 1>& all() const noexcept { return answers_; }
    /// Returns true if the answer's epoch is older than one trusted before.
    [[nodiscard]] bool is_behind(const Master& answer) const noexcept {
        return answer.epoch >= 0 && answer.epoch < newest_epoch_ && is_familiar(answer);
    }
    /// Returns false if the answer comes from another cluster than the one trusted before.
    [[nodiscard]] bool is_familiar(const Master& answer) const noexcept {
        return overlap(answer.members, members_);
    }
    /// Returns true if the answer's cluster has no majority of the seeds, and is not the one trusted before.
    /// Until a cluster is trusted, one without a majority is foreign only if another cluster has answered
    /// too.
    [[nodiscard]] bool is_foreign(const Master& answer) const {
        if (is_majority(in_cluster_of(answer))) return false;
        return members_.empty() ? in_cluster_of(answer) < answers_.size() : !is_familiar(answer);
    }

    /// Returns true if the remaining seeds need not be asked. If answers of one epoch name different servers,
    /// a majority must agree first. With `needs_address`, two addresses of one server count as different too.
    [[nodiscard]] bool is_settled(bool needs_address = true) const {
        if (!is_majority(answers_.size())) return false;
        const Master& best_one = best();
        if (!is_majority(in_cluster_of(best_one))) return false;
        const auto contradicts = [&](const Master& other) {
            return other.epoch == best_one.epoch && overlap(best_one.members, other.members) &&
                   (needs_address ? other.server != best_one.server : best_one.is_replaced_by(other));
        };
        if (std::ranges::any_of(answers_, contradicts) && !is_majority(agreeing_with(best_one))) return false;
        return have_epochs() ? !is_behind(best_one) : is_majority(agreeing_with(best_one));
    }

    /// Returns the master, or nothing if no answer can be trusted.
    [[nodiscard]] std::optional<Master> decide() {
        if (answers_.empty() || !is_believed(best())) return std::nullopt;
        const Master& chosen = best();
        Master master = chosen;
        for (const Master& other : answers_) {
            const bool is_same = overlap(chosen.members, other.members) && !chosen.is_replaced_by(other);
            if (&other != &chosen && is_same) master.merge(other);
        }
        if (master.epoch >= 0) newest_epoch_ = master.epoch;
        members_ = master.members;
        return master;
    }

   private:
    /// Returns true if both belong to one cluster. Sentinels list no members, so they always do.
    [[nodiscard]] static bool overlap(const Members& one, const Members& other) noexcept {
        return one.empty() || other.empty() || std::ranges::any_of(one, [&](std::uint64_t member) {
                   return std::ranges::binary_search(other, member);
               });
    }
    [[nodiscard]] std::size_t in_cluster_of(const Master& one) const {
        return count_if(answers_, [&](const Master& other) { return overlap(one.members, other.members); });
    }

    [[nodiscard]] static bool agree(const Master& one, const Master& other) {
        const bool may_be_same = one.epoch == other.epoch || one.epoch < 0 || other.epoch < 0;
        return one.server == other.server && may_be_same;
    }
    [[nodiscard]] std::size_t agreeing_with(const Master& one) const {
        return count_if(answers_, [&](const Master& other) { return agree(one, other); });
    }
    [[nodiscard]] bool is_majority(std::size_t count) const noexcept { return count > seed_count_ / 2; }

    /// If any answer lacks its epoch, the epochs cannot show which seeds are cut off.
    [[nodiscard]] bool have_epochs() const {
        return std::ranges::all_of(answers_, [](const Master& answer) { return answer.epoch >= 0; });
    }

    /// The criteria for the best answer, the most important first.
    struct Rank {
        bool is_of_our_cluster;
        std::size_t in_its_cluster;
        std::int64_t epoch;
        std::size_t agreeing;

        auto operator<=>(const Rank&) const = default;
    };

    /// Returns the newest answer; among equals, the one that most agree on. Precondition: there is an answer.
    [[nodiscard]] const Master& best() const {
        const auto rank = [this, by_epoch = have_epochs()](const Master& one) {
            return Rank{!is_foreign(one), in_cluster_of(one), by_epoch ? one.epoch : -1, agreeing_with(one)};
        };
        const Master* found = &answers_.front();
        for (const Master& answer : answers_) {
            if (rank(*found) < rank(answer)) found = &answer;
        }
        return *found;
    }

    [[nodiscard]] bool is_believed(const Master& master) const {
        if (is_foreign(master)) return false;
        if (!is_behind(master)) return true;
        return !is_newest_reported_ && (is_majority(agreeing_with(master)) || answers_.size() >= seed_count_);
    }

    std::size_t seed_count_;
    SmallVector<Master, 1> answers_;
    bool is_newest_reported_ = false;  ///< some answer was not behind, even if it was dropped
    std::int64_t newest_epoch_ = -1;   ///< the last trusted epoch
    Members members_;                  ///< the cluster of the last trusted answer
};

}}}  // namespace redlock::detail
