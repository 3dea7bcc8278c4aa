// SPDX-License-Identifier: Apache-2.0
// When a node may be tried again.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "redlock/core/reply.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

/// A node that refuses locks still answers these, so they must not end the backoff (R22).
[[nodiscard]] inline bool is_time_or_role(const detail::Reply& reply) noexcept {
    if (reply.text.starts_with("# Replication")) return true;
    const auto is_text = [&](std::size_t i) { return reply.elements[i].kind == detail::Reply::Kind::text; };
    return reply.elements.size() == 2 && is_text(0) && is_text(1);
}

/// The delay before the next try doubles with each failure, with jitter, until a request was answered (R22).
class Backoff {
   public:
    using TimePoint = std::chrono::steady_clock::time_point;

    /// `now`: clients that were made at different times spread their tries differently.
    Backoff(std::chrono::milliseconds min, std::chrono::milliseconds max, TimePoint now)
        : min_{min}, max_{max}, jitter_{static_cast<std::uint32_t>(now.time_since_epoch().count())} {}

    /// Whether nothing has failed since a request was last answered, if one ever was.
    [[nodiscard]] bool is_clear() const noexcept { return failures_ == 0; }
    [[nodiscard]] TimePoint until() const noexcept { return until_; }

    /// A request was answered on a connection that is up since then.
    void on_answer(TimePoint up_since, TimePoint now) noexcept {
        if (is_flapping(up_since, now)) return;
        failures_ = 0;
        until_ = {};
    }

    /// A connection has ended. Where it has answered a request, the next try is at once: the node was well a
    /// moment ago. One that ended after the login and before any answer counts as a failure (R22), unless it
    /// lasted for long; so do several in a row that did not last.
    void on_end(TimePoint up_since, TimePoint now, bool has_answered) {
        short_lived_ = now - up_since < stable_after ? short_lived_ + 1 : 0;
        if (!has_answered || is_flapping(up_since, now)) grow(up_since);
    }

    /// After a failure. The delay counts from `since`.
    void grow(TimePoint since) {
        constexpr unsigned doublings = 20;
        const std::int64_t longest = std::min<std::int64_t>(min_.count() << failures_, max_.count());
        failures_ = std::min(failures_ + 1, doublings);
        jitter_ = jitter_ * 1664525U + 1013904223U;  // any spread will do
        const std::int64_t shortest = (longest + 1) / 2;
        until_ = since + std::chrono::milliseconds{shortest + jitter_ % (longest - shortest + 1)};
    }

   private:
    static constexpr std::chrono::seconds stable_after{1};  ///< a connection that lasts so long

    /// A node that answers something and hangs up, again and again, is not well.
    [[nodiscard]] bool is_flapping(TimePoint up_since, TimePoint now) const noexcept {
        return short_lived_ > 3 && now - up_since < stable_after;
    }

    std::chrono::milliseconds min_;
    std::chrono::milliseconds max_;
    unsigned failures_ = 0;
    unsigned short_lived_ = 0;  ///< connections in a row that did not last
    std::uint32_t jitter_;
    TimePoint until_{};
};

}}}  // namespace redlock::hiredis
