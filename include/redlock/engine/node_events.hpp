// SPDX-License-Identifier: Apache-2.0
// What the observer is told of nodes.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/engine/clock_watch.hpp"
#include "redlock/engine/eligibility.hpp"
#include "redlock/engine/event_queue.hpp"
#include "redlock/events.hpp"

namespace redlock::inline v0_3::detail {

/// Tells the observer what becomes of each node, and nothing twice. Without an observer it does nothing.
template <class Transport, class Clock>
class NodeEvents {
   public:
    using TimePoint = typename Clock::time_point;

    /// `queue`: null where there is no observer.
    NodeEvents(const Transport& transport, const Clock& clock, EventQueue* queue)
        : transport_{transport}, clock_{clock}, queue_{queue}, told_(transport.size()) {}

    /// Not again of the same server: idle connections end and are made anew.
    void tell_up(std::size_t i, const Eligibility<TimePoint>& eligibility) {
        if (queue_ == nullptr || told_[i].server == eligibility.server()) return;
        told_[i].server = eligibility.server();
        queue_->tell(&Observer::on_node_up, [&] { return event_of<NodeEvent>(i); });
        const auto objection = eligibility.objection(clock_);
        if (!objection) return;
        queue_->tell(&Observer::on_node_quarantined, [&] {
            auto event = event_of<QuarantinedEvent>(i, objection->text());
            event.remaining = std::chrono::ceil<std::chrono::milliseconds>(objection->left);
            return event;
        });
    }

    /// Not again for the same reason: connects are tried again and again.
    void tell_down(std::size_t i, std::string_view why) {
        if (queue_ == nullptr || (!told_[i].server && told_[i].fault == why)) return;
        told_[i].server.reset();
        told_[i].fault = why;
        queue_->tell(&Observer::on_node_down, [&] { return event_of<NodeEvent>(i, told_[i].fault); });
    }

    void tell_jump(std::size_t i, const ClockJump<TimePoint>& jump) {
        if (queue_ == nullptr) return;
        queue_->tell(&Observer::on_clock_jumped, [&] {
            auto event = event_of<ClockJumpedEvent>(i, words_of_jump(jump.by, jump.is_of_another_server));
            event.by = jump.by;
            return event;
        });
    }

   private:
    struct Told {
        std::optional<std::uint64_t> server{};  ///< it is up, with this server; none: it is down
        std::string fault{};                    ///< why it is down
    };

    template <class E>
    [[nodiscard]] E event_of(std::size_t i, const std::string& detail = {}) const {
        E event;
        event.node = i;
        event.endpoint = transport_.endpoint(i);
        event.detail = detail;
        return event;
    }

    const Transport& transport_;
    const Clock& clock_;
    EventQueue* const queue_;
    std::vector<Told> told_;  ///< of each node, last
};

}  // namespace redlock::inline v0_3::detail
