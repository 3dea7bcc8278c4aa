// SPDX-License-Identifier: Apache-2.0
// What is in flight on a stream, and when its peer was last heard.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "redlock/hiredis/system.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

class Traffic {
   public:
    /// A peer that is silent for longer, while requests are unanswered, may be dead (R19).
    explicit Traffic(std::chrono::milliseconds silence_limit) noexcept : silence_limit_{silence_limit} {}

    /// `following`: the requests that the login has sent besides. Their replies come first.
    void begin(std::size_t following, SteadyTime when) noexcept {
        unanswered_ = following_ = following;
        heard_at_ = asked_at_ = when;
    }
    void clear() noexcept { unanswered_ = following_ = 0; }

    void on_request(SteadyTime when) noexcept {
        if (unanswered_++ == 0) asked_at_ = when;
    }
    void on_heard(SteadyTime when) noexcept { heard_at_ = when; }

    /// For each reply, where one is to come. False: it was not one to the login.
    [[nodiscard]] bool take_following() noexcept {
        if (following_ == 0) return false;
        --following_;
        --unanswered_;
        return true;
    }
    void on_answer() noexcept { --unanswered_; }

    [[nodiscard]] bool has_unanswered() const noexcept { return unanswered_ > 0; }
    [[nodiscard]] bool has_requests() const noexcept { return unanswered_ > following_; }
    [[nodiscard]] SteadyTime heard_at() const noexcept { return heard_at_; }
    [[nodiscard]] SteadyTime silent_since() const noexcept { return std::max(heard_at_, asked_at_); }
    /// Until when the silence needs no action.
    [[nodiscard]] SteadyTime silent_until() const noexcept {
        return (has_unanswered() ? silent_since() : heard_at_) + silence_limit_;
    }

   private:
    std::chrono::milliseconds silence_limit_;
    SteadyTime heard_at_{};       ///< last
    SteadyTime asked_at_{};       ///< the oldest request that is unanswered, if none was answered since
    std::size_t unanswered_ = 0;  ///< requests
    std::size_t following_ = 0;   ///< of them, the first ones
};

}}}  // namespace redlock::hiredis
