// SPDX-License-Identifier: Apache-2.0
// How a Node's requests reach the transport: at once, or collected into bundles. node.hpp includes this.
//
// A collected request counts as in flight. So the transport must get it before any later request, and before
// it can end the connection without a report.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/nodes/node.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The transport ends a connection without a report only if it has no request, at once or after a hold.
inline Sent Node::connect() {
    if (bundles_.collected == in_flight.size()) send_collected();
    const Sent state = transport().connect(index_);
    if (state != Sent::accepted) send_collected();
    return state;
}

inline Sent Node::write(std::string_view request) {
    send_collected();
    return transport().send(index_, request);
}

/// If the result is Sent::accepted, the caller must add the command's round to `in_flight` next.
inline Sent Node::write(const Command& command, bool by_text) {
    if (by_text || !is_up || connect_state != Sent::accepted || !forms_.may_bundle(command))
        return forms_.write(command, by_text, [this](std::string_view request) { return write(request); });
    if (bundles_.collected == bundle_max) send_collected();
    ++bundles_.collected;
    return Sent::accepted;
}

inline void Node::write_bundles() {
    Bundles::Rounds rounds(std::exchange(bundles_.collected, 0));
    for (std::size_t i = rounds.size(); i > 0; --i) rounds[i - 1] = in_flight.pop_newest();
    if (rounds.size() < bundle_min || !Bundles::may_share(rounds)) return write_collected(rounds, false);
    Bundles::divide(
        rounds, [this](std::span<const RoundPtr> part) { write_collected(part, part.size() >= bundle_min); });
}

inline void Node::write_collected(std::span<const RoundPtr> rounds, bool as_bundle) {
    const auto send = [this](std::string_view request) {
        [[maybe_unused]] const Sent sent = transport().send(index_, request);
        REDLOCK_ASSERT(sent == Sent::accepted);
    };
    if (as_bundle) {
        REDLOCK_MARK("bundle", true);
        if (forms_.needs_load_first(&bundle_script)) send_own(load_command(bundle_script));
        send(bundles_.bundle(rounds));
    }
    for (const RoundPtr& round : rounds) {
        if (!as_bundle) send(round->command.bytes());
        in_flight.push(round);
    }
}

}}}  // namespace redlock::detail
