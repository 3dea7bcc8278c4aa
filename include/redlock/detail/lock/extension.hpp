// SPDX-License-Identifier: Apache-2.0
// What an extension and a share() change in a lease.
#pragma once

#include <chrono>
#include <optional>
#include <utility>

#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/lock/change_queue.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/protocol/claim.hpp"
#include "redlock/fwd.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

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
    Change change{};
    Patience patience{};

    // begin_extension() sets the rest.
    std::chrono::milliseconds ttl{};
    TimePoint started{};
    TimePoint new_valid_until{};  ///< applies if a quorum confirms the extension
    TimePoint valid_until{};      ///< applies while the extension is in progress
    bool may_shorten = false;
};

}}}  // namespace redlock::detail
