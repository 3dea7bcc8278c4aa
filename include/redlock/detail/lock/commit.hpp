// SPDX-License-Identifier: Apache-2.0
// The second round of a call that takes fencing tokens, if no quorum has given the same ones.
#pragma once

#include <cstdint>

#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/engine/call.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/lock/fences.hpp"
#include "redlock/detail/lock/round_factory.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"
#include "redlock/task.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns true if a quorum has said yes, but has not agreed on the fencing tokens.
[[nodiscard]] inline bool needs_commit(Verdict verdict, const LockSpec& spec, const Fences& agreed) noexcept {
    return verdict == Verdict::success && spec.is_fenced() && agreed.empty();
}

/// Sets `fences` to the largest values in `round`, and replaces `round` by one that writes them to the other
/// nodes. If `above` is set, it adds one to each value: other clients may adopt the same token, and a number
/// that one of them has received must not be used again.
template <class L = Lazy>
Dependent<L, Task<Verdict>> commit_largest(Scheduler& scheduler, const RoundFactory& rounds,
                                           const LockSpec& spec, const Token& token, RoundPtr& round,
                                           Fences& fences, Call* call, bool above = false) {
    fences = largest_fences(round->ballots, spec.counter_count());
    for (std::int64_t& fence : fences) fence += above ? 1 : 0;
    round = rounds.commit(spec, token, *round, fences, above);
    co_return co_await scheduler.verdict_of(round, call);
}

}}}  // namespace redlock::detail
