// SPDX-License-Identifier: Apache-2.0
// An observer that records each event as a short line.
#pragma once

#include <algorithm>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/events.hpp"
#include "support/eventually.hpp"

namespace redlock::test {

class Recorder : public Observer {
   public:
    // Returns the lines in the order of the events. Omits late votes, because their timing is random.
    [[nodiscard]] std::vector<std::string> lines() const {
        const std::lock_guard lock{mutex_};
        return lines_;
    }
    // Counts the lines with this prefix.
    [[nodiscard]] std::size_t count(std::string_view beginning) const {
        const auto all = lines();
        return static_cast<std::size_t>(std::count_if(
            all.begin(), all.end(), [&](const auto& line) { return line.starts_with(beginning); }));
    }
    [[nodiscard]] bool hears(std::string_view beginning, std::size_t times = 1) const {
        return eventually(patience, [&] { return count(beginning) >= times; });
    }
    // Returns all lines, for failure messages.
    [[nodiscard]] std::string text() const {
        std::string all;
        for (const std::string& line : lines()) all.append(line).append("\n");
        return all;
    }

    void on_attempt(const AttemptEvent& event) override {
        std::size_t grants = 0;
        for (const NodeReport& node : event.nodes) grants += node.vote == Vote::granted ? 1U : 0U;
        add(event, "attempt " + outcome(event.failure) + " " + std::to_string(grants));
    }
    void on_late_vote(const LateVoteEvent& event) override {
        const std::lock_guard lock{mutex_};
        late_votes_.push_back(event.node);
    }
    [[nodiscard]] std::vector<NodeReport> late_votes() const {
        const std::lock_guard lock{mutex_};
        return late_votes_;
    }
    void on_waiting(const WaitingEvent& event) override { add(event, "waiting"); }
    void on_notified(const NotifiedEvent& event) override { add(event, "notified"); }
    void on_acquired(const AcquiredEvent& event) override {
        using Way = AcquiredEvent::Way;
        add(event, event.way == Way::granted     ? "acquired granted"
                   : event.way == Way::passed_on ? "acquired passed_on"
                                                 : "acquired adopted");
    }
    void on_not_acquired(const NotAcquiredEvent& event) override {
        add(event, "not_acquired " + std::string{to_string(event.failure.code())});
    }
    void on_extended(const ExtendedEvent& event) override {
        add(event, (event.is_renewal ? "renewed " : "extended ") + outcome(event.failure));
    }
    void on_renewal_late(const RenewalLateEvent& event) override { add(event, "renewal_late"); }
    void on_lost(const LostEvent& event) override {
        add(event, "lost " + std::string{to_string(event.reason)});
    }
    void on_reclaimed(const ReclaimedEvent& event) override { add(event, "reclaimed"); }
    void on_released(const ReleasedEvent& event) override {
        using Way = ReleasedEvent::Way;
        const std::string way = event.way == Way::unlocked    ? "unlocked "
                                : event.way == Way::passed_on ? "passed_on "
                                                              : "handed_over ";
        add(event, "released " + way + outcome(event.failure));
    }
    void on_node_up(const NodeEvent& event) override { add("up " + std::to_string(event.node)); }
    void on_node_down(const NodeEvent& event) override {
        add("down " + std::to_string(event.node) + " " + event.detail);
    }
    void on_node_quarantined(const QuarantinedEvent& event) override {
        add("quarantined " + std::to_string(event.node) + " " + std::to_string(event.remaining.count()));
    }
    void on_clock_jumped(const ClockJumpedEvent& event) override {
        add("clock " + std::to_string(event.node) + " " + std::to_string(event.by.count() / 1'000'000));
    }
    void on_missed(const MissedEvent& event) override { add("missed " + std::to_string(event.count)); }
    void on_closed(const Event& event) override {
        add("closed " + std::to_string(event.held) + " " + std::to_string(event.waiting));
    }

   protected:
    void add(std::string line) {
        const std::lock_guard lock{mutex_};
        lines_.push_back(std::move(line));
    }

   private:
    // Appends the resource and the numbers of held locks and waiters.
    void add(const ResourceEvent& event, const std::string& what) {
        add(what + " " + event.resources.front() + " " + std::to_string(event.held) + "/" +
            std::to_string(event.waiting));
    }
    [[nodiscard]] static std::string outcome(const std::optional<errc>& failure) {
        return failure ? std::string{to_string(*failure)} : "ok";
    }

    mutable std::mutex mutex_;
    std::vector<std::string> lines_;
    std::vector<NodeReport> late_votes_;
};

}  // namespace redlock::test
