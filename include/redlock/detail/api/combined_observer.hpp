// SPDX-License-Identifier: Apache-2.0
// Forwards events to several observers.
#pragma once

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "redlock/detail/base/ignore_exceptions.hpp"
#include "redlock/events.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class CombinedObserver : public Observer {
   public:
    using List = std::vector<std::shared_ptr<Observer>>;

    explicit CombinedObserver(List observers) : all_{std::move(observers)} {
        std::erase(all_, nullptr);
        for (const auto& observer : all_) {
            if (observer->wants_status()) wanting_status_.push_back(observer);
        }
    }

    void on_attempt(const AttemptEvent& event) override { forward(all_, &Observer::on_attempt, event); }
    void on_late_vote(const LateVoteEvent& event) override { forward(all_, &Observer::on_late_vote, event); }
    void on_waiting(const WaitingEvent& event) override { forward(all_, &Observer::on_waiting, event); }
    void on_notified(const NotifiedEvent& event) override { forward(all_, &Observer::on_notified, event); }
    void on_acquired(const AcquiredEvent& event) override { forward(all_, &Observer::on_acquired, event); }
    void on_not_acquired(const NotAcquiredEvent& event) override {
        forward(all_, &Observer::on_not_acquired, event);
    }
    void on_extended(const ExtendedEvent& event) override { forward(all_, &Observer::on_extended, event); }
    void on_renewal_late(const RenewalLateEvent& event) override {
        forward(all_, &Observer::on_renewal_late, event);
    }
    void on_lost(const LostEvent& event) override { forward(all_, &Observer::on_lost, event); }
    void on_released(const ReleasedEvent& event) override { forward(all_, &Observer::on_released, event); }
    void on_node_up(const NodeEvent& event) override { forward(all_, &Observer::on_node_up, event); }
    void on_node_down(const NodeEvent& event) override { forward(all_, &Observer::on_node_down, event); }
    void on_node_quarantined(const QuarantinedEvent& event) override {
        forward(all_, &Observer::on_node_quarantined, event);
    }
    void on_node_health(const NodeHealthEvent& event) override {
        forward(all_, &Observer::on_node_health, event);
    }
    void on_misuse(const MisuseEvent& event) override { forward(all_, &Observer::on_misuse, event); }
    void on_node_unsafe(const UnsafeNodeEvent& event) override {
        forward(all_, &Observer::on_node_unsafe, event);
    }
    void on_clock_jumped(const ClockJumpedEvent& event) override {
        forward(all_, &Observer::on_clock_jumped, event);
    }
    void on_clock_offset(const ClockOffsetEvent& event) override {
        forward(all_, &Observer::on_clock_offset, event);
    }
    void on_other_list(const OtherListEvent& event) override {
        forward(all_, &Observer::on_other_list, event);
    }
    void on_reclaimed(const ReclaimedEvent& event) override { forward(all_, &Observer::on_reclaimed, event); }
    void on_shared(const SharedEvent& event) override { forward(all_, &Observer::on_shared, event); }
    void on_will(const WillEvent& event) override { forward(all_, &Observer::on_will, event); }
    void on_not_covered(const NotCoveredEvent& event) override {
        forward(all_, &Observer::on_not_covered, event);
    }
    void on_missed(const MissedEvent& event) override { forward(all_, &Observer::on_missed, event); }
    void on_closed(const Event& event) override { forward(all_, &Observer::on_closed, event); }
    void on_status(const StatusEvent& event) override {
        forward(wanting_status_, &Observer::on_status, event);
    }

    [[nodiscard]] bool wants_status() const noexcept override { return !wanting_status_.empty(); }
    [[nodiscard]] bool wants_routine() const noexcept override {
        return std::ranges::any_of(all_, &Observer::wants_routine);
    }

    [[nodiscard]] std::shared_ptr<Observer> observer_for_call() override {
        List for_call;
        for (const auto& observer : all_) {
            ignore_exceptions([&] {
                if (auto one = observer->observer_for_call()) for_call.push_back(std::move(one));
            });
        }
        if (for_call.size() > 1) return std::make_shared<CombinedObserver>(std::move(for_call));
        return for_call.empty() ? nullptr : for_call.front();
    }

   private:
    template <class E>
    static void forward(const List& observers, void (Observer::*function)(const E&), const E& event) {
        for (const auto& observer : observers) ignore_exceptions([&] { (*observer.*function)(event); });
    }

    List all_;
    List wanting_status_;
};

}}}  // namespace redlock::detail
