// SPDX-License-Identifier: Apache-2.0
// Metrics of locks and nodes, on prometheus-cpp: find_package(redlock COMPONENTS prometheus), target
// redlock::prometheus.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include <prometheus/counter.h>
#include <prometheus/family.h>
#include <prometheus/gauge.h>
#include <prometheus/histogram.h>
#include <prometheus/registry.h>

#include "redlock/events.hpp"

namespace redlock::inline v0_3 {

/// What the metrics are labelled with.
struct PrometheusOptions {
    /// On every metric, as {"service", "billing"}.
    ::prometheus::Labels labels{};
    /// Gives the label `resource` of what concerns locks. Each value is a time series of its own, for good:
    /// let it be one of few, as "orders" for "orders/42". Called by one thread at a time; where it throws the
    /// event is not counted. Empty: there is no such label.
    std::function<std::string(std::string_view resource)> resource_label{};
};

/// Counts events into a registry, which an exporter of prometheus-cpp serves:
///
///     auto registry = std::make_shared<prometheus::Registry>();
///     options.observer = std::make_shared<redlock::PrometheusObserver>(registry);
///
///   | metric                            | kind      | labels                                   |
///   |-----------------------------------|-----------|------------------------------------------|
///   | redlock_calls_total               | counter   | outcome: granted, passed_on, adopted, or |
///   |                                   |           | the errc                                 |
///   | redlock_attempt_seconds           | histogram | –                                        |
///   | redlock_wait_seconds              | histogram | – ; of calls that got a lock             |
///   | redlock_hold_seconds              | histogram | –                                        |
///   | redlock_validity_left_seconds     | histogram | – ; when a lock was unlocked             |
///   | redlock_extensions_total          | counter   | outcome: extended, or the errc           |
///   | redlock_renewals_late_total       | counter   | –                                        |
///   | redlock_losses_total              | counter   | reason: expired, revoked, renew_limit    |
///   | redlock_waiting, redlock_held     | gauge     | –                                        |
///   | redlock_node_votes_total          | counter   | node, vote                               |
///   | redlock_node_latency_seconds      | histogram | node                                     |
///   | redlock_node_up                   | gauge     | node                                     |
///   | redlock_node_clock_jumps_total    | counter   | node                                     |
///   | redlock_events_missed_total       | counter   | –                                        |
///
/// All but those of nodes, the gauges and the last also have the label `resource`, where there is one.
/// Give one observer to all Redlocks of the process: two on one registry would overwrite each other's gauges.
class PrometheusObserver final : public Observer {
   public:
    /// Throws std::invalid_argument without a registry, and what prometheus-cpp throws for bad labels.
    explicit PrometheusObserver(const std::shared_ptr<::prometheus::Registry>& registry,
                                PrometheusOptions options = {})
        : registry_{checked(registry)}, options_{std::move(options)} {
        if (options_.resource_label) return;
        prepare({});
        for (const char* outcome : {"granted", "contended", "unreachable"}) {
            calls_.Add({{"outcome", outcome}});
        }
    }

    /// Counts the event.
    void on_attempt(const AttemptEvent& event) override {
        observe(attempt_seconds_, of(event), event.took);
        for (const NodeReport& node : event.nodes) {
            if (node.vote != Vote::pending) count_vote(node);
            observe_latency(node);
        }
    }
    void on_late_vote(const LateVoteEvent& event) override {
        if (!event.had_timed_out) count_vote(event.node);
        observe_latency(event.node);
    }
    void on_waiting(const WaitingEvent& event) override { note_gauges(event); }
    void on_acquired(const AcquiredEvent& event) override {
        using Way = AcquiredEvent::Way;
        const char* outcome = event.way == Way::granted     ? "granted"
                              : event.way == Way::passed_on ? "passed_on"
                                                            : "adopted";
        const Labels labels = of(event);
        prepare(labels);
        calls_.Add(with(labels, "outcome", outcome)).Increment();
        observe(wait_seconds_, labels, event.took);
        note_gauges(event);
    }
    void on_not_acquired(const NotAcquiredEvent& event) override {
        calls_.Add(with(of(event), "outcome", to_string(event.failure.code()))).Increment();
        note_gauges(event);
    }
    void on_extended(const ExtendedEvent& event) override {
        const std::string_view outcome = event.failure ? to_string(*event.failure) : "extended";
        extensions_.Add(with(of(event), "outcome", outcome)).Increment();
    }
    void on_renewal_late(const RenewalLateEvent& event) override {
        late_renewals_.Add(of(event)).Increment();
    }
    void on_lost(const LostEvent& event) override {
        using Reason = LostEvent::Reason;
        const char* reason = event.reason == Reason::expired   ? "expired"
                             : event.reason == Reason::revoked ? "revoked"
                                                               : "renew_limit";
        losses_.Add(with(of(event), "reason", reason)).Increment();
        observe(hold_seconds_, of(event), event.held_for);
        note_gauges(event);
    }
    void on_released(const ReleasedEvent& event) override {
        observe(hold_seconds_, of(event), event.held_for);
        if (event.way == ReleasedEvent::Way::unlocked) {
            observe(validity_left_seconds_, of(event), event.remaining);
        }
        note_gauges(event);
    }
    void on_node_up(const NodeEvent& event) override {
        clock_jumps_.Add({{"node", event.endpoint}});
        note_node(event, true);
    }
    void on_node_down(const NodeEvent& event) override { note_node(event, false); }
    void on_clock_jumped(const ClockJumpedEvent& event) override {
        clock_jumps_.Add({{"node", event.endpoint}}).Increment();
    }
    void on_missed(const MissedEvent& event) override {
        missed_.Add({}).Increment(static_cast<double>(event.count));
        note_gauges(event);
    }
    void on_closed(const Event& event) override {
        const std::lock_guard lock{mutex_};
        const auto nodes = std::exchange(redlocks_[event.redlock].nodes, {});
        redlocks_.erase(event.redlock);
        update_gauges();
        for (const auto& [endpoint, is_up] : nodes) update_node(endpoint);
    }

   private:
    using Labels = ::prometheus::Labels;
    template <class Metric>
    using Family = ::prometheus::Family<Metric>;
    using Counters = Family<::prometheus::Counter>;
    using Gauges = Family<::prometheus::Gauge>;
    using Histograms = Family<::prometheus::Histogram>;

    /// What one Redlock said last.
    struct Redlock {
        std::size_t waiting = 0;
        std::size_t held = 0;
        std::map<std::string, bool> nodes{};  ///< whether each is up
    };

    [[nodiscard]] static std::shared_ptr<::prometheus::Registry> checked(
        const std::shared_ptr<::prometheus::Registry>& registry) {
        if (!registry) throw std::invalid_argument{"redlock: a PrometheusObserver needs a registry"};
        return registry;
    }

    [[nodiscard]] Counters& counters(const char* name, const char* help) const {
        return ::prometheus::BuildCounter()
            .Name(name)
            .Help(help)
            .Labels(options_.labels)
            .Register(*registry_);
    }
    [[nodiscard]] Gauges& gauges(const char* name, const char* help) const {
        return ::prometheus::BuildGauge().Name(name).Help(help).Labels(options_.labels).Register(*registry_);
    }
    [[nodiscard]] Histograms& histograms(const char* name, const char* help) const {
        return ::prometheus::BuildHistogram()
            .Name(name)
            .Help(help)
            .Labels(options_.labels)
            .Register(*registry_);
    }

    /// From a round trip on loopback to the longest leases.
    [[nodiscard]] static const ::prometheus::Histogram::BucketBoundaries& buckets() {
        static const ::prometheus::Histogram::BucketBoundaries seconds{
            0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1,
            0.25,   0.5,     1,      2.5,   5,      10,    30,   60,    300,  3600};
        return seconds;
    }

    static void observe(Histograms& family, const Labels& labels, std::chrono::microseconds time) {
        family.Add(labels, buckets()).Observe(std::chrono::duration<double>{time}.count());
    }

    [[nodiscard]] static Labels with(Labels labels, const char* name, std::string_view value) {
        labels.emplace(name, value);
        return labels;
    }
    /// The labels of what concerns a lock; of several resources the first counts.
    [[nodiscard]] Labels of(const ResourceEvent& event) {
        if (!options_.resource_label) return {};
        const std::lock_guard lock{mutex_};
        return {{"resource", options_.resource_label(event.resources.front())}};
    }

    /// What alarms look at. A rate needs a series that is there before the first event.
    void prepare(const Labels& labels) {
        for (const char* reason : {"expired", "revoked", "renew_limit"}) {
            losses_.Add(with(labels, "reason", reason));
        }
        late_renewals_.Add(labels);
    }

    void count_vote(const NodeReport& node) {
        votes_.Add({{"node", node.endpoint}, {"vote", std::string{to_string(node.vote)}}}).Increment();
    }
    void observe_latency(const NodeReport& node) {
        if (node.latency.count() > 0) observe(latency_seconds_, {{"node", node.endpoint}}, node.latency);
    }

    void note_gauges(const Event& event) {
        const std::lock_guard lock{mutex_};
        Redlock& redlock = redlocks_[event.redlock];
        redlock.waiting = event.waiting;
        redlock.held = event.held;
        update_gauges();
    }
    void note_node(const NodeEvent& event, bool is_up) {
        const std::lock_guard lock{mutex_};
        redlocks_[event.redlock].nodes[event.endpoint] = is_up;
        update_node(event.endpoint);
    }

    // With the mutex held.
    void update_gauges() {
        std::size_t waiting = 0;
        std::size_t held = 0;
        for (const auto& [id, redlock] : redlocks_) {
            waiting += redlock.waiting;
            held += redlock.held;
        }
        waiting_.Set(static_cast<double>(waiting));
        held_.Set(static_cast<double>(held));
    }
    /// A node is up where a Redlock reaches it. One that none uses any more has no series.
    void update_node(const std::string& endpoint) {
        bool is_known = false;
        bool is_up = false;
        for (const auto& [id, redlock] : redlocks_) {
            const auto node = redlock.nodes.find(endpoint);
            if (node == redlock.nodes.end()) continue;
            is_known = true;
            is_up = is_up || node->second;
        }
        ::prometheus::Gauge& gauge = node_up_.Add({{"node", endpoint}});
        gauge.Set(is_up ? 1 : 0);
        if (!is_known) node_up_.Remove(&gauge);
    }

    const std::shared_ptr<::prometheus::Registry> registry_;
    const PrometheusOptions options_;

    Counters& calls_ = counters("redlock_calls_total", "Calls for a lock, by how they ended");
    Histograms& attempt_seconds_ =
        histograms("redlock_attempt_seconds", "Time until the nodes had decided an attempt");
    Histograms& wait_seconds_ =
        histograms("redlock_wait_seconds", "Time of a call that got a lock, with all its waiting");
    Histograms& hold_seconds_ = histograms("redlock_hold_seconds", "Time for which a lock was held");
    Histograms& validity_left_seconds_ =
        histograms("redlock_validity_left_seconds", "Validity that was left when a lock was unlocked");
    Counters& extensions_ = counters("redlock_extensions_total", "Extensions and renewals, by outcome");
    Counters& late_renewals_ =
        counters("redlock_renewals_late_total", "Renewals with less than a third of the validity left");
    Counters& losses_ = counters("redlock_losses_total", "Locks that were lost while they were held");
    ::prometheus::Gauge& waiting_ = gauges("redlock_waiting", "Calls that wait for a lock").Add({});
    ::prometheus::Gauge& held_ = gauges("redlock_held", "Locks that are held").Add({});
    Counters& votes_ = counters("redlock_node_votes_total", "Votes of a node on attempts");
    Histograms& latency_seconds_ =
        histograms("redlock_node_latency_seconds", "Time until a node had answered an attempt");
    Gauges& node_up_ = gauges("redlock_node_up", "1: a node is connected; 0: it is not");
    Counters& clock_jumps_ = counters("redlock_node_clock_jumps_total", "Jumps of a node's wall clock");
    Counters& missed_ = counters("redlock_events_missed_total", "Events that are in no other metric");

    std::mutex mutex_;
    std::map<const void*, Redlock> redlocks_;
};

}  // namespace redlock::inline v0_3
