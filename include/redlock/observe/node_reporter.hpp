// SPDX-License-Identifier: Apache-2.0
// What the observer is told of nodes.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/core/reply.hpp"
#include "redlock/events.hpp"
#include "redlock/nodes/clock_watch.hpp"
#include "redlock/nodes/eligibility.hpp"
#include "redlock/nodes/nodes.hpp"
#include "redlock/observe/event_queue.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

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
        if (queue_ != nullptr && told_[i].server != eligibility.server()) {
            told_[i].server = eligibility.server();
            told_[i].quarantine.reset();
            told_[i].failed_at.reset();
            update_status(i, true);
            queue_->tell(&Observer::on_node_up, [&] { return event_of<NodeEvent>(i); });
        }
        tell_quarantine(i, eligibility);
    }

    /// Once per quarantine while the node stays up.
    void tell_quarantine(std::size_t i, const Eligibility<TimePoint>& eligibility) {
        if (queue_ == nullptr || told_[i].quarantine == eligibility.quarantines()) return;
        told_[i].quarantine = eligibility.quarantines();
        const auto quarantine = eligibility.quarantine(clock_);
        if (!quarantine) return;
        queue_->update_node(i, [&](StatusEvent::Node& node) {
            node.quarantined_until = quarantine->left.count() > 0
                                         ? std::chrono::steady_clock::now() + quarantine->left
                                         : EventQueue::Instant::max();
        });
        queue_->tell(&Observer::on_node_quarantined, [&] {
            auto event = event_of<QuarantinedEvent>(i, quarantine->text());
            event.remaining = std::chrono::ceil<std::chrono::milliseconds>(quarantine->left);
            return event;
        });
    }

    /// Not again for the same reason: connects are tried again and again.
    void tell_down(std::size_t i, std::string_view why) {
        if (queue_ == nullptr || (!told_[i].server && told_[i].fault == why)) return;
        told_[i].server.reset();
        told_[i].fault = why;
        update_status(i, false);
        queue_->tell(&Observer::on_node_down, [&] { return event_of<NodeEvent>(i, told_[i].fault); });
    }

    /// A connected node is down from a refusal until it votes on a later request. An error that is about the
    /// value of one key, or about the script cache, says nothing of the node.
    void note_answer(std::size_t i, const Node<TimePoint>& node, const Round<TimePoint>& round,
                     const Answer& answer) {
        if (queue_ == nullptr || !told_[i].server || !asks_for_lease(round.command)) return;
        if (answer.vote == Vote::refused) {
            for (const std::string_view code : {"FOREIGN", "WRONGTYPE", "NOSCRIPT"}) {
                if (has_code(answer.text, code)) return;
            }
            return tell_failing(i, round.started, answer.text);
        }
        const std::optional<TimePoint>& failed_at = told_[i].failed_at;
        if (!failed_at || round.started < *failed_at) return;
        told_[i].server.reset();
        tell_up(i, node.eligibility);
    }

    /// A connected node is also down if an answer is overdue, even in a round that the others have decided.
    /// All replies that arrived before `now` must have been read.
    void note_silence(std::size_t i, const Node<TimePoint>& node, TimePoint now,
                      std::chrono::milliseconds timeout) {
        if (!told_[i].server || now - node.link.since < timeout) return;
        const Round<TimePoint>* oldest = node.in_flight.oldest_for_lease();
        if (oldest == nullptr || now - oldest->started < timeout) return;
        tell_failing(i, now, "it does not answer within node_timeout");
    }

    /// Estimates the clock offset from a reply to TIME. The node read its clock between `sent` and now. That
    /// can be minutes if the node hung or nobody read the reply, so a late reply changes the estimate only as
    /// far as it proves it wrong.
    void note_time(std::size_t i, std::int64_t node_us, TimePoint sent) {
        if (queue_ == nullptr) return;
        using std::chrono::microseconds;
        constexpr std::chrono::milliseconds prompt{20};
        const microseconds least{node_us - clock_.wall_us()};
        const microseconds took = std::max(in_us(clock_.now() - sent), microseconds{0});
        queue_->update_node(i, [&](StatusEvent::Node& node) {
            const microseconds before = node.clock_offset.value_or(microseconds{0});
            node.clock_offset = took <= prompt ? least + took / 2 : std::clamp(before, least, least + took);
            node.clock_read_at = std::chrono::steady_clock::now() - took;
        });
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
        std::optional<std::uint64_t> server{};  ///< the server that it is connected to, if any
        std::string fault{};                    ///< why it is down
        /// Set if the node is connected but down. Votes on requests from before this time do not count.
        std::optional<TimePoint> failed_at{};
        std::optional<std::uint64_t> quarantine{};
    };

    void update_status(std::size_t i, bool is_up) {
        queue_->update_node(i, [&](StatusEvent::Node& node) {
            node.endpoint = transport_.endpoint(i);
            node.is_up = is_up;
            node.quarantined_until = {};
            if (!is_up) node.clock_offset.reset();
        });
    }

    void tell_failing(std::size_t i, TimePoint at, std::string_view why) {
        const bool was_up = !told_[i].failed_at;
        told_[i].failed_at = at;
        if (!was_up) return;
        update_status(i, false);
        queue_->tell(&Observer::on_node_down, [&] { return event_of<NodeEvent>(i, std::string{why}); });
    }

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

}}}  // namespace redlock::detail
