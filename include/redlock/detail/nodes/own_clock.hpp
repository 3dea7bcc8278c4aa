// SPDX-License-Identifier: Apache-2.0
// Keeps a client from taking fencing tokens while this machine's wall clock is too far off.
//
// Once a counter has expired, the next fencing token comes from a client's clock. So the clients' clocks must
// differ by less than fence_ttl. That holds if each is within fence_ttl / 2 of the nodes' time.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/base/times.hpp"
#include "redlock/detail/core/request.hpp"
#include "redlock/detail/nodes/clock_watch.hpp"
#include "redlock/detail/nodes/context.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/events.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A wall clock that differs from a quorum's by more than half the fence_ttl.
struct WrongClock {
    std::chrono::microseconds offset{0};  ///< the quorum's clock minus ours
    std::chrono::milliseconds fence_ttl{0};
    std::string_view name = cxx_wording.fence_ttl;

    [[nodiscard]] std::string text() const {
        const std::string size = signed_time(offset).substr(1);  // in_seconds() overflows at 292 years
        return joined({"the wall clock of this machine is ", size,
                       offset.count() > 0 ? " behind" : " ahead of", " that of Redis, more than half of ",
                       name, " (", in_seconds(fence_ttl), ")"});
    }
    static constexpr std::string_view consequence =
        "this client takes no new fenced lock, because its fencing tokens could go backwards";
    [[nodiscard]] std::string remedy() const {
        return joined(
            {"synchronise the clocks of this machine and Redis (NTP), or raise ", name, " in all clients"});
    }
};

/// Compares our wall clock with the times that the nodes have reported, and sends nothing. Driver only.
class OwnClock {
   public:
    explicit OwnClock(const Context& context) : context_{context}, nodes_(context.size()) {}

    /// Node `i` has reported its time, in microseconds since 1970, at some moment after `sent`.
    void on_time(std::size_t i, std::int64_t node_us, TimePoint sent) {
        if (!context_.options().fencing) return;
        nodes_[i].on_time(node_us, sent, context_.now(), context_.options());
        update(/*may_warn=*/is_too_much(std::chrono::abs(offset_of(i))));  // other replies may be old
    }

    /// Returns true if the request proposes fencing tokens from a wrong clock. Such a request must not be
    /// sent, because it would take a counter ahead of all other clocks.
    [[nodiscard]] bool bars(const Stamp& stamp) {
        if (!stamp.wall_us) return false;
        constexpr std::chrono::milliseconds least_step{100};
        if (std::chrono::abs(skew_of(*stamp.wall_us, stamp.built_at) - skew_) > least_step)
            update(/*may_warn=*/true);
        return is_wrong();
    }

    /// Say what the last on_time() or bars() has found. reason() requires is_wrong().
    [[nodiscard]] bool is_wrong() const noexcept { return !reason_.empty(); }
    [[nodiscard]] const std::string& reason() const noexcept { return reason_; }

    /// Returns nothing unless a quorum is certainly too far ahead, or certainly too far behind.
    [[nodiscard]] std::optional<WrongClock> fault() const {
        PerNode<std::chrono::microseconds> offsets(nodes_.size());
        for (std::size_t i = 0; i < offsets.size(); ++i) offsets[i] = offset_of(i);
        sort_few(offsets);
        const std::size_t quorum = quorum_of(offsets.size());
        const std::chrono::microseconds at_least = offsets[offsets.size() - quorum];
        const std::chrono::microseconds at_most = offsets[quorum - 1];
        if (is_too_much(at_least))
            return WrongClock{at_least, context_.options().fence_ttl, context_.names().fence_ttl};
        if (is_too_much(-at_most))
            return WrongClock{at_most, context_.options().fence_ttl, context_.names().fence_ttl};
        return std::nullopt;
    }

   private:
    /// Returns a difference that changes only if somebody sets the wall clock, or the machine is suspended.
    [[nodiscard]] static std::chrono::microseconds skew_of(std::int64_t wall_us, TimePoint at) noexcept {
        return std::chrono::microseconds{wall_us} - in_us(at.reading(0));
    }

    /// Warns at most once an hour.
    void update(bool may_warn) {
        const TimePoint now = context_.now();
        skew_ = skew_of(context_.clock().wall_us(), now);
        const std::optional<WrongClock> wrong = fault();
        if (!wrong) return reason_.clear();
        reason_ = joined({wrong->text(), ": ", WrongClock::consequence, "; ", wrong->remedy()});
        if (!may_warn || !context_.events()) return;
        if (reported_at_ && now - *reported_at_ < std::chrono::hours{1}) return;
        reported_at_ = now;
        context_.events()->post(&Observer::on_clock_offset, [&](ClockOffsetEvent& event) {
            event.offset = wrong->offset;
            event.detail = reason_;
        });
    }

    [[nodiscard]] std::chrono::microseconds offset_of(std::size_t i) const {
        return nodes_[i].certain_offset(context_.clock(), context_.options());
    }

    [[nodiscard]] bool is_too_much(std::chrono::microseconds offset) const noexcept {
        return offset > context_.options().fence_ttl / 2;
    }

    const Context& context_;
    /// Not those of the voters, which would take the coarse time of a login for a jump.
    std::vector<ClockWatch> nodes_;
    std::chrono::microseconds skew_{0};  ///< at the last update()
    std::string reason_;
    std::optional<TimePoint> reported_at_;
};

}}}  // namespace redlock::detail
