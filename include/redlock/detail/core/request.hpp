// SPDX-License-Identifier: Apache-2.0
// A request, and what a quorum's yes to it would prove. Start reading here; docs/internals/core.md goes on.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/core/fences.hpp"
#include "redlock/detail/core/grant.hpp"
#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"
#include "redlock/detail/records/round_summary.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// What a quorum's yes to a request proves.
enum class Proof : std::uint8_t {
    nothing,
    acquire,       ///< the token has the lock until Stamp::until; see Lease::first()
    adoption,      ///< the same, for a token that another client acquired
    new_fences,    ///< the numbers in the answers are this adopter's alone
    extension,     ///< the keys last until Stamp::until; see Lease::confirm_extension()
    confirmation,  ///< a quorum still has the keys, and has any pending raise
    share,         ///< the writer is now a reader, with new fencing tokens; see Lease::confirm_share()
};

/// What Requests knew when it built a request.
struct Stamp {
    GrantPtr grant{};  ///< the token whose keys the request is about
    Proof proof = Proof::nothing;
    const LockSpec* spec = nullptr;     ///< set if the request takes fencing tokens or gives a first lease
    TimePoint built_at{};               ///< before its first byte is sent (R1)
    std::chrono::milliseconds ttl{0};   ///< 0 unless it sets or extends keys
    std::chrono::nanoseconds drift{0};  ///< how far the clocks may differ by the end of that ttl
    TimePoint until{};                  ///< the keys last until then at least: built_at + ttl - drift
    std::chrono::nanoseconds trust{0};  ///< see Doubt
    TimePoint old_until{};              ///< for an extension: the end of the validity without it

    std::int64_t numbers = 1;               ///< how many numbers an acquire takes from each counter
    std::optional<std::int64_t> wall_us{};  ///< set if it proposes a new lock's fencing tokens from this time
    Fences fences{};  ///< set if the request names the fencing tokens, instead of taking them
    Ref<const RoundSummary> follows{};  ///< for a commit: the votes whose fencing tokens it settles

    std::int64_t raise_to = 0;   ///< unless this is 0, a node that says yes raises its counters to it (R52)
    std::int64_t lifted_to = 0;  ///< see Ceiling::lifted()
    std::uint32_t shortenings = 0;  ///< how often the lease had been shortened
    bool is_renewal = false;
    bool may_repeat = false;  ///< it is safe to run twice (R9)
};

/// A command with its stamp. Only Requests can stamp one, and nobody can change a stamp.
class Request {
   public:
    /// Any other command is a question, whose answers prove nothing.
    Request(Command&& question) : command_{std::move(question)} {}  // NOLINT(google-explicit-constructor)
    Request(Request&&) = default;

    [[nodiscard]] TimePoint built_at() const noexcept { return stamp_.built_at; }

   private:
    friend class BallotBox;
    friend class Requests;

    Request(Command&& command, Stamp&& stamp) : stamp_{std::move(stamp)}, command_{std::move(command)} {}

    Stamp stamp_;
    Command command_;
};

}}}  // namespace redlock::detail
