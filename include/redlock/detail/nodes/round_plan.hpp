// SPDX-License-Identifier: Apache-2.0
// How a round is sent and awaited: the constant settings of its kind, and its own times.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/nodes/patience.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Which votes decide a round before its deadline.
enum class WaitFor : std::uint8_t {
    quorum,             ///< a quorum has said yes, or no longer can (R5)
    quorum_or_denial,   ///< if no quorum can say yes, it also waits for a quorum's no (R11)
    quorum_either_way,  ///< a quorum has said yes or no, or every node has voted; see Round::reopen()
    holder_or_split,    ///< if it is denied, it also waits until the votes show a holder or a split (R39)
    all,                ///< every node has voted
    all_but_hung,       ///< like `all`, but a quorum's answers suffice if the others were hung at the start
};

struct RoundSettings {
    WaitFor wait_for = WaitFor::quorum;
    /// It follows another round of its call, so it may use all that is left of the limit.
    bool is_sequel = false;
    /// If a quorum is still connecting at the start, it gets connect_timeout more (R22).
    bool awaits_connections = false;
    /// False if a whole fleet sends such rounds at once, so that their latency is mostly queueing.
    bool measures_distance = true;
    /// A destructor sends it, so the process may be gone when the replies arrive (R23).
    bool may_go_unread = false;
    /// It is a renewal or a repair's, so a failure does not end the matter.
    bool is_retried = false;
};

// clang-format off
namespace round_kinds {
inline constexpr RoundSettings
    acquire        {.wait_for = WaitFor::quorum},
    last_acquire   {.wait_for = WaitFor::holder_or_split},
    probe          {.wait_for = WaitFor::holder_or_split},
    commit         {.wait_for = WaitFor::quorum, .is_sequel = true},
    take_fences    {.wait_for = WaitFor::quorum},
    share          {.wait_for = WaitFor::quorum},
    copy           {.wait_for = WaitFor::quorum, .awaits_connections = true},

    extension      {.wait_for = WaitFor::quorum_or_denial},  // also an adoption, or the check of a call
    renewal        {.wait_for = WaitFor::quorum_or_denial, .is_retried = true},
    repair_check   {.wait_for = WaitFor::quorum_or_denial, .measures_distance = false, .is_retried = true},
    reopened       {.wait_for = WaitFor::quorum_either_way, .measures_distance = false, .is_retried = true},
    repair         {.wait_for = WaitFor::all, .measures_distance = false},  // a restore, or a look before it

    release        {.wait_for = WaitFor::quorum_or_denial, .awaits_connections = true},
    parting_release{.wait_for = WaitFor::quorum_or_denial, .may_go_unread = true},
    cleanup        {.wait_for = WaitFor::quorum},  // a release whose result nobody gets
    will           {.wait_for = WaitFor::all_but_hung},

    ask_quorum     {.wait_for = WaitFor::quorum},  // also whatever nobody awaits
    ask_all        {.wait_for = WaitFor::all};
}  // namespace round_kinds
// clang-format on

/// Everything that the creator of a round decides, apart from the request.
struct RoundPlan {
    RoundSettings settings;
    TimePoint started;
    TimePoint limit;                     ///< the call's own deadline, which allows for the farthest node
    std::optional<Patience> patience{};  ///< without it, the round waits until its limit
    /// If a node's connection ends and the request is safe to run twice, it is resent, and the round may wait
    /// for the new connection until this time (R9).
    std::optional<TimePoint> repeat_until{};
    /// The node to ask first. It is reset when the others are asked.
    std::optional<std::size_t> arbiter{};
    /// If this is not 0, the round limits each node's reconnect delay to this time (R22).
    std::chrono::milliseconds reconnect_within{0};
    /// If this is not 0, connections that are silent for this long are replaced (R19).
    std::chrono::nanoseconds silence_limit{0};
};

}}}  // namespace redlock::detail
