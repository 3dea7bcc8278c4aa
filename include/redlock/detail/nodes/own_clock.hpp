// SPDX-License-Identifier: Apache-2.0
// Notices that this machine's wall clock is too far off for Options::fence_ttl.
//
// Once a counter has expired, the next fencing token comes from a client's clock. So the clients' clocks must
// differ by less than fence_ttl. That holds if each is within fence_ttl / 2 of the nodes' time.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/base/times.hpp"
#include "redlock/detail/nodes/context.hpp"
#include "redlock/detail/nodes/node.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/events.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A wall clock that differs from a quorum's by more than half the fence_ttl.
struct WrongClock {
    std::chrono::microseconds offset{0};  ///< the quorum's clock minus ours
    std::chrono::milliseconds fence_ttl{0};

    [[nodiscard]] std::string text() const {
        const std::string size = signed_time(offset).substr(1);  // in_seconds() overflows at 292 years
        return joined({"the wall clock of this machine is ", size,
                       offset.count() > 0 ? " behind" : " ahead of",
                       " that of Redis, more than half of Options::fence_ttl (", in_seconds(fence_ttl), ")"});
    }
    static constexpr std::string_view consequence =
        "if clients' clocks differ by that whole time, fencing tokens can go backwards after a counter "
        "expires, and a fence then refuses the holder";
    static constexpr std::string_view remedy =
        "synchronise the clocks of this machine and Redis (NTP), or raise Options::fence_ttl in all clients";
};

/// Uses what each node's ClockWatch knows, and sends nothing. Driver only.
class OwnClock {
   public:
    OwnClock(const Context& context, const std::vector<Node>& nodes) : context_{context}, nodes_{nodes} {}

    /// Returns nothing unless a quorum is certainly too far ahead, or certainly too far behind.
    [[nodiscard]] std::optional<WrongClock> fault() const {
        PerNode<std::chrono::microseconds> offsets(nodes_.size());
        for (std::size_t i = 0; i < offsets.size(); ++i) offsets[i] = offset_of(i);
        sort_few(offsets);
        const std::size_t quorum = quorum_of(offsets.size());
        const std::chrono::microseconds at_least = offsets[offsets.size() - quorum];
        const std::chrono::microseconds at_most = offsets[quorum - 1];
        if (is_too_much(at_least)) return WrongClock{at_least, context_.options().fence_ttl};
        if (is_too_much(-at_most)) return WrongClock{at_most, context_.options().fence_ttl};
        return std::nullopt;
    }

    /// Node `i` has answered TIME. Warns only if this node shows the offset too, as other replies may be old.
    void on_time(std::size_t i) {
        if (!context_.events() || !is_too_much(std::chrono::abs(offset_of(i)))) return;
        const TimePoint now = context_.now();
        if (reported_at_ && now - *reported_at_ < std::chrono::hours{1}) return;
        const std::optional<WrongClock> wrong = fault();
        if (!wrong) return;
        reported_at_ = now;
        context_.events()->post(&Observer::on_clock_offset, [&](ClockOffsetEvent& event) {
            event.offset = wrong->offset;
            event.detail = joined({wrong->text(), ": ", WrongClock::consequence, "; ", WrongClock::remedy});
        });
    }

   private:
    [[nodiscard]] std::chrono::microseconds offset_of(std::size_t i) const {
        if (!nodes_[i].is_up) return {};
        return nodes_[i].clock_watch().certain_offset(context_.clock(), context_.options());
    }

    [[nodiscard]] bool is_too_much(std::chrono::microseconds offset) const noexcept {
        return context_.options().fencing && offset > context_.options().fence_ttl / 2;
    }

    const Context& context_;
    const std::vector<Node>& nodes_;
    std::optional<TimePoint> reported_at_;
};

}}}  // namespace redlock::detail
