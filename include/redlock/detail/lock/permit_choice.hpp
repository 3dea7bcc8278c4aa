// SPDX-License-Identifier: Apache-2.0
// Chooses which permits an attempt asks for, if its first choice was held.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/protocol/reply.hpp"
#include "redlock/detail/protocol/vacancies.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Decides from the votes alone.
class PermitChoice {
   public:
    struct Next {
        std::vector<std::size_t> permits;  ///< ask for one of these; if there is none, the attempt has failed
        bool breaks_tie = false;           ///< if the vote is split, break the tie instead of moving on
    };

    /// A call's last attempt cannot fall back on the queue, so it goes on until it has a definite answer.
    PermitChoice(std::size_t permits, bool is_last_attempt)
        : is_last_attempt_{is_last_attempt}, taken_(permits) {}

    [[nodiscard]] bool may_go_on() const noexcept { return is_last_attempt_ || tries_ < tries_max; }

    /// Returns true if permits keep changing hands faster than this attempt can ask for them.
    [[nodiscard]] bool is_outpaced() const noexcept { return retaken_ >= tries_max; }

    /// Call it when the round for `permit` has failed. If `is_taken` is false, the vote was split.
    void note_failure(std::size_t permit, bool is_taken) {
        if (is_taken && taken_[permit]) ++retaken_;
        taken_[permit] = is_taken;
        if (is_last_attempt_ && !is_taken) split_.push_back(permit);
        drop_if(split_, [this](std::size_t each) { return taken_[each]; });
    }

    /// Takes the answers to a vacancies_command().
    [[nodiscard]] Next next(const Ballots& vacancies) {
        Candidates found = candidates_of(vacancies, taken_);
        if (found.permits.empty() || (found.are_doubtful && ++doubts_ > tries_max)) found = {split_, true};
        // Contenders first spread over the free permits. If they meet, an arbiter or a tie-break decides.
        const bool may_meet = found.permits.size() == 1 || found.are_doubtful || tries_ > 0;
        ++tries_;
        return {std::move(found.permits), is_last_attempt_ && may_meet};
    }

   private:
    /// Limits an attempt's tries for doubtful permits. Unless it is the last attempt, this limits all tries.
    static constexpr unsigned tries_max = 3;

    const bool is_last_attempt_;
    std::vector<bool> taken_;
    std::vector<std::size_t> split_;  ///< the permits that all contenders may have given up
    unsigned tries_ = 0;
    unsigned doubts_ = 0;
    unsigned retaken_ = 0;  ///< how often a permit was taken, then free, and then taken again
};

}}}  // namespace redlock::detail
