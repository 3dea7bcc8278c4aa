// SPDX-License-Identifier: Apache-2.0
// What follows a round that was deferred; see IfUnconnected.
#pragma once

#include <utility>

#include "redlock/detail/engine/call.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// Waits for connections until `connect_by`. Then it replaces `round` by the one that `rebuild` returns, with
/// a fresh clock (R1, R5, R22), and gives its verdict. `rebuild` gets the verdict of the wait. If it returns
/// null, nothing is sent, and the verdict stays Verdict::deferred.
template <class AnyRound, class Rebuild>
Task<Verdict> send_when_connected(Scheduler& scheduler, Ref<AnyRound>& round, TimePoint connect_by,
                                  Call* call, const Rebuild& rebuild) {
    const Verdict waited = co_await scheduler.connections_until(connect_by, call);
    Ref<AnyRound> again = rebuild(waited);
    if (!again) co_return Verdict::deferred;
    round = std::move(again);
    co_return co_await scheduler.verdict_of(round, call);
}

}}}  // namespace redlock::detail
