// SPDX-License-Identifier: Apache-2.0
// One call to extend a lease, and how such calls take turns (R33).
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/protocol/claim.hpp"
#include "redlock/fwd.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// The result of Lease::begin_extension().
enum class ExtensionStart : std::uint8_t {
    begun,     ///< it is in progress until end_extension()
    busy,      ///< another extension is in progress
    needless,  ///< the lease already lasts long enough
    over,      ///< the lease is not held any more
};

/// Says which extension of a lease may run next.
enum class ExtensionState : std::uint8_t {
    free,     ///< no extension is in progress or queued
    taken,    ///< an extension is in progress
    offered,  ///< an extension has ended, and the driver resumes the first in the queue at once
};

/// What a share() makes of a lease.
struct AsReader final : Counted {
    explicit AsReader(const Claim& writer) {
        auto reader = make_ref<Claim>(writer);
        reader->modes.assign(writer.resources.size(), '1');
        claim = std::move(reader);
    }

    ClaimPtr claim;
    Numbers fences;
};

/// One call to extend.
struct Extension {
    std::optional<std::chrono::milliseconds>
        requested_ttl;  ///< empty for a renewal, which picks its ttl later
    TimePoint requested_at{};
    TimePoint deadline{};
    SuspendedPtr in_queue{};       ///< null unless it had to wait for its turn
    bool only_takes_turn = false;  ///< for a share() or a raise, which leave the validity as it is
    Patience patience{};

    // begin_extension() sets the rest.
    std::chrono::milliseconds ttl{};
    TimePoint started{};
    TimePoint new_valid_until{};  ///< applies if a quorum confirms the extension
    TimePoint valid_until{};      ///< applies while the extension is in progress
    bool may_shorten = false;
};

}}}  // namespace redlock::detail
