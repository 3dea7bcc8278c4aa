// SPDX-License-Identifier: Apache-2.0
// Lock and node metrics for prometheus-cpp. Use find_package(redlock COMPONENTS prometheus) and link
// redlock::prometheus.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include <prometheus/counter.h>
#include <prometheus/family.h>
#include <prometheus/gauge.h>
#include <prometheus/histogram.h>
#include <prometheus/registry.h>

#include "redlock/detail/base/format.hpp"
#include "redlock/events.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// Sets the labels of the metrics. Values that are not valid UTF-8 are hex-escaped.
struct PrometheusOptions {
    /// Labels added to every metric, such as {"service", "billing"}. If a metric already has a label of that
    /// name, such as `node`, yours gets the prefix `client_` on that metric.
    ::prometheus::Labels labels{};
    /// Maps a resource to the `resource` label of the lock metrics; if empty, there is no such label. Each
    /// value creates permanent time series, so return only a few, such as "orders" for "orders/42". Calls
    /// never overlap. If it throws, the event is counted with an empty label.
    std::function<std::string(std::string_view resource)> resource_label{};
};

/// Records events as metrics in a prometheus-cpp registry, for an exporter to serve:
///
///     auto registry = std::make_shared<prometheus::Registry>();
///     options.observer = std::make_shared<redlock::PrometheusObserver>(registry);
///
///   | metric                            | kind      | labels                                   |
///   |-----------------------------------|-----------|------------------------------------------|
///   | redlock_calls_total               | counter   | outcome: granted, passed_on, adopted,    |
///   |                                   |           | joined, or the errc                      |
///   | redlock_reader_calls_total        | counter   | the same, for the calls that only read   |
///   | redlock_shares_total              | counter   | –                                        |
///   | redlock_attempt_seconds           | histogram | –                                        |
///   | redlock_wait_seconds              | histogram | – (successful calls only)                |
///   | redlock_hold_seconds              | histogram | –                                        |
///   | redlock_validity_left_seconds     | histogram | – (measured at unlock)                   |
///   | redlock_extensions_total          | counter   | outcome: extended, or the errc           |
///   | redlock_renewals_late_total       | counter   | –                                        |
///   | redlock_losses_total              | counter   | reason: expired, revoked, renew_limit,   |
///   |                                   |           | unconfirmed                              |
///   | redlock_reclaims_total            | counter   | –                                        |
///   | redlock_waiting, redlock_held     | gauge     | –                                        |
///   | redlock_oldest_lock_age_seconds   | gauge     | –                                        |
///   | redlock_build_info                | gauge     | version                                  |
///   | redlock_node_votes_total          | counter   | node, vote                               |
///   | redlock_node_latency_seconds      | histogram | node                                     |
///   | redlock_node_up                   | gauge     | node                                     |
///   | redlock_node_quarantined          | gauge     | node                                     |
///   | redlock_node_clock_offset_seconds | gauge     | node                                     |
///   | redlock_node_clock_jumps_total    | counter   | node                                     |
///   | redlock_other_lists_total         | counter   | two_holders: possible, not_yet           |
///   | redlock_events_missed_total       | counter   | –                                        |
///
/// With PrometheusOptions::resource_label, the first ten metrics also have the label `resource`.
/// Give one observer to all Redlocks of the process: two on one registry would overwrite each other's gauges.
class PrometheusObserver final : public Observer {
   public:
    /// Throws std::invalid_argument if `registry` is null, and whatever prometheus-cpp throws for bad labels.
    explicit PrometheusObserver(const std::shared_ptr<::prometheus::Registry>& registry,
                                PrometheusOptions options = {})
        : registry_{checked(registry)}, options_{std::move(options)} {
        prepare(options_.resource_label ? Labels{{"resource", ""}} : Labels{});
        for (const bool is_dangerous : {true, false}) other_lists(is_dangerous);
        gauges("redlock_build_info", "Always 1; the label is the version of the library", {"version"})
            .Add({{"version", REDLOCK_VERSION}})
            .Set(1);
    }

    /// Each of these updates the metrics for its event.
    void on_attempt(const AttemptEvent& event) override {
        observe(attempt_seconds_, labels_of(event), event.took);
        for (const NodeReport& node : event.nodes) {
            add_node(event, node.endpoint);
            if (node.vote != Vote::pending) count_vote(node);
            observe_latency(node);
        }
        note_gauges(event);
    }
    void on_late_vote(const LateVoteEvent& event) override {
        if (!event.had_timed_out) count_vote(event.node);
        observe_latency(event.node);
    }
    void on_waiting(const WaitingEvent& event) override { note_gauges(event); }
    void on_acquired(const AcquiredEvent& event) override {
        count_call(event, to_string(event.way));
        observe(wait_seconds_, labels_of(event), event.took);
        note_gauges(event);
    }
    void on_not_acquired(const NotAcquiredEvent& event) override {
        count_call(event, to_string(event.failure.code()));
        note_gauges(event);
    }
    void on_extended(const ExtendedEvent& event) override {
        const std::string_view outcome = event.failure ? to_string(*event.failure) : "extended";
        extensions_.Add(with(labels_of(event), "outcome", outcome)).Increment();
        note_gauges(event);
    }
    void on_shared(const SharedEvent& event) override { shares_.Add(labels_of(event)).Increment(); }
    void on_reclaimed(const ReclaimedEvent& event) override { reclaims_.Add(labels_of(event)).Increment(); }
    void on_renewal_late(const RenewalLateEvent& event) override {
        late_renewals_.Add(labels_of(event)).Increment();
    }
    void on_lost(const LostEvent& event) override {
        losses_.Add(with(labels_of(event), "reason", to_string(event.reason))).Increment();
        observe(hold_seconds_, labels_of(event), event.held_for);
        note_gauges(event);
    }
    void on_released(const ReleasedEvent& event) override {
        observe(hold_seconds_, labels_of(event), event.held_for);
        if (event.way == ReleasedEvent::Way::unlocked) {
            observe(validity_left_seconds_, labels_of(event), event.remaining);
        }
        note_gauges(event);
    }
    void on_node_up(const NodeEvent& event) override { note_node(event, true); }
    void on_node_down(const NodeEvent& event) override { note_node(event, false); }
    void on_node_quarantined(const QuarantinedEvent& event) override {
        note_node(event, true, event.remaining.count() > 0 ? event.at + event.remaining : Instant::max());
    }
    void on_clock_jumped(const ClockJumpedEvent& event) override {
        clock_jumps_.Add({{"node", event.endpoint}}).Increment();
    }
    void on_other_list(const OtherListEvent& event) override {
        other_lists(event.allows_two_holders).Increment();
    }
    void on_missed(const MissedEvent& event) override {
        missed_.Increment(static_cast<double>(event.count));
        note_gauges(event);
    }
    void on_closed(const Event& event) override {
        const std::lock_guard lock{mutex_};
        const auto nodes = std::exchange(redlocks_[event.redlock].nodes, {});
        redlocks_.erase(event.redlock);
        update_gauges();
        for (const auto& [endpoint, node] : nodes) update_node(endpoint);
    }

    /// The status keeps the gauges current while there are no events.
    [[nodiscard]] bool wants_status() const noexcept override { return true; }
    void on_status(const StatusEvent& event) override {
        for (const NodeState& node : event.nodes) add_node(event, node.endpoint);
        const std::lock_guard lock{mutex_};
        RedlockState& redlock = redlocks_[event.redlock];
        redlock.oldest_lock_age = event.oldest_lock_age;
        for (const NodeState& node : event.nodes) redlock.nodes[node.endpoint] = node;
        advance(redlock, event);
        for (const NodeState& node : event.nodes) update_node(node.endpoint);
    }

   private:
    using Instant = std::chrono::steady_clock::time_point;
    using NodeState = StatusEvent::Node;
    using Labels = ::prometheus::Labels;
    using Names = std::initializer_list<const char*>;
    template <class Metric>
    using Family = ::prometheus::Family<Metric>;
    using Counters = Family<::prometheus::Counter>;
    using Gauges = Family<::prometheus::Gauge>;
    using Histograms = Family<::prometheus::Histogram>;

    /// The last reported state of one Redlock.
    struct RedlockState {
        std::size_t waiting = 0;
        std::size_t held = 0;
        std::chrono::microseconds oldest_lock_age{0};
        Instant at{};
        std::map<std::string, NodeState> nodes{};
    };

    [[nodiscard]] static std::shared_ptr<::prometheus::Registry> checked(
        const std::shared_ptr<::prometheus::Registry>& registry) {
        if (!registry) throw std::invalid_argument{"redlock: a PrometheusObserver needs a registry"};
        return registry;
    }

    /// Prometheus rejects the whole page if one label value is not UTF-8.
    [[nodiscard]] static std::string as_utf8(const std::string& value) {
        for (std::string_view rest = value; !rest.empty();) {
            const detail::Character first = detail::first_character(rest);
            if (!first.is_valid) return detail::printable(value);
            rest.remove_prefix(first.size);
        }
        return value;
    }

    /// Returns the user's labels, renaming any that collide with the metric's `own` labels.
    [[nodiscard]] Labels constant_labels(Names own) const {
        Labels labels;
        for (const auto& [name, value] : options_.labels) labels.emplace(name, as_utf8(value));
        for (const char* taken : own) {
            std::string name = taken;
            if (!labels.contains(name) || (name == "resource" && !options_.resource_label)) continue;
            while (labels.contains(name)) name = detail::joined({"client_", name});
            labels.emplace(name, labels.at(taken));
            labels.erase(taken);
        }
        return labels;
    }

    [[nodiscard]] Counters& counters(const char* name, const char* help, Names own) const {
        return ::prometheus::BuildCounter()
            .Name(name)
            .Help(help)
            .Labels(constant_labels(own))
            .Register(*registry_);
    }
    [[nodiscard]] Gauges& gauges(const char* name, const char* help, Names own = {}) const {
        return ::prometheus::BuildGauge()
            .Name(name)
            .Help(help)
            .Labels(constant_labels(own))
            .Register(*registry_);
    }
    [[nodiscard]] Histograms& histograms(const char* name, const char* help,
                                         Names own = {"resource", "le"}) const {
        return ::prometheus::BuildHistogram()
            .Name(name)
            .Help(help)
            .Labels(constant_labels(own))
            .Register(*registry_);
    }

    /// The buckets range from a loopback round trip to the longest leases.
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
    /// Returns the labels of a lock event. If the lock has several resources, the first one is used.
    [[nodiscard]] Labels labels_of(const ResourceEvent& event) {
        if (!options_.resource_label) return {};
        const std::lock_guard lock{mutex_};
        std::string value;
        try {
            if (!event.resources.empty()) value = as_utf8(options_.resource_label(event.resources.front()));
        } catch (...) {  // the event still counts, with an empty label
        }
        Labels labels{{"resource", value}};
        if (resource_labels_.insert(value).second) prepare(labels);
        return labels;
    }

    /// Creates the series at 0: rate() and increase() miss the first event of a series that begins at 1.
    void prepare(const Labels& labels) {
        for (const char* outcome : {"granted", "passed_on", "adopted", "joined", "contended"}) {
            calls_.Add(with(labels, "outcome", outcome));
        }
        for (const char* outcome : {"granted", "adopted", "joined", "contended"}) {
            reader_calls_.Add(with(labels, "outcome", outcome));
        }
        shares_.Add(labels);
        reclaims_.Add(labels);
        extensions_.Add(with(labels, "outcome", "extended"));
        for (const errc code : {errc::unreachable, errc::too_slow, errc::cancelled, errc::lost, errc::unknown,
                                errc::invalid_argument}) {
            for (Counters* family : {&calls_, &reader_calls_, &extensions_})
                family->Add(with(labels, "outcome", to_string(code)));
        }
        for (Histograms* family :
             {&attempt_seconds_, &wait_seconds_, &hold_seconds_, &validity_left_seconds_}) {
            family->Add(labels, buckets());
        }
        for (const char* reason : {"expired", "revoked", "renew_limit", "unconfirmed"}) {
            losses_.Add(with(labels, "reason", reason));
        }
        late_renewals_.Add(labels);
    }

    /// Creates a node's series at 0, the first time that this Redlock mentions it.
    void add_node(const Event& event, const std::string& endpoint) {
        const std::lock_guard lock{mutex_};
        if (!redlocks_[event.redlock].nodes.try_emplace(endpoint).second) return;
        const Labels labels{{"node", endpoint}};
        for (const Vote vote : {Vote::granted, Vote::denied, Vote::timeout, Vote::unreachable, Vote::refused,
                                Vote::quarantined}) {
            votes_.Add(with(labels, "vote", to_string(vote)));
        }
        clock_jumps_.Add(labels);
        latency_seconds_.Add(labels, buckets());
        update_node(endpoint);
    }

    ::prometheus::Counter& other_lists(bool allows_two_holders) {
        return other_lists_.Add({{"two_holders", allows_two_holders ? "possible" : "not_yet"}});
    }

    void count_call(const ResourceEvent& event, std::string_view outcome) {
        const Labels labels = with(labels_of(event), "outcome", outcome);
        calls_.Add(labels).Increment();
        if (event.is_shared) reader_calls_.Add(labels).Increment();
    }
    void count_vote(const NodeReport& node) {
        votes_.Add({{"node", node.endpoint}, {"vote", std::string{to_string(node.vote)}}}).Increment();
    }
    void observe_latency(const NodeReport& node) {
        if (node.latency.count() > 0) observe(latency_seconds_, {{"node", node.endpoint}}, node.latency);
    }

    void note_gauges(const Event& event) {
        const std::lock_guard lock{mutex_};
        advance(redlocks_[event.redlock], event);
    }
    void note_node(const NodeEvent& event, bool is_up, Instant quarantined_until = {}) {
        add_node(event, event.endpoint);
        const std::lock_guard lock{mutex_};
        NodeState& node = redlocks_[event.redlock].nodes[event.endpoint];
        node.is_up = is_up;
        node.quarantined_until = quarantined_until;
        update_node(event.endpoint);
    }

    // The functions below need the mutex.
    void advance(RedlockState& redlock, const Event& event) {
        redlock.waiting = event.waiting;
        redlock.held = event.held;
        if (event.held == 0) redlock.oldest_lock_age = {};
        update_gauges();
        const Instant before = std::exchange(redlock.at, event.at);
        for (const auto& [endpoint, node] : redlock.nodes) {
            if (before < node.quarantined_until && node.quarantined_until <= event.at) update_node(endpoint);
        }
    }
    void update_gauges() {
        std::size_t waiting = 0;
        std::size_t held = 0;
        std::chrono::microseconds age{0};
        for (const auto& [id, redlock] : redlocks_) {
            waiting += redlock.waiting;
            held += redlock.held;
            age = std::max(age, redlock.oldest_lock_age);
        }
        waiting_.Set(static_cast<double>(waiting));
        held_.Set(static_cast<double>(held));
        oldest_lock_age_.Set(std::chrono::duration<double>{age}.count());
    }
    /// A node counts as up, or as quarantined, if any Redlock says so. The newest clock offset wins. A node
    /// that no Redlock uses has no gauges.
    void update_node(const std::string& endpoint) {
        std::optional<bool> is_up;
        std::optional<bool> is_quarantined;
        std::optional<double> offset_s;
        Instant read_at{};
        for (const auto& [id, redlock] : redlocks_) {
            const auto found = redlock.nodes.find(endpoint);
            if (found == redlock.nodes.end()) continue;
            const NodeState& node = found->second;
            const bool may_vote = node.quarantined_until <= redlock.at;
            is_up = is_up.value_or(false) || (node.is_up && may_vote);
            is_quarantined = is_quarantined.value_or(false) || !may_vote;
            if (!node.clock_offset || node.clock_read_at < read_at) continue;
            offset_s = std::chrono::duration<double>{*node.clock_offset}.count();
            read_at = node.clock_read_at;
        }
        const Labels labels{{"node", endpoint}};
        set_or_remove(node_up_, labels, is_up);
        set_or_remove(node_quarantined_, labels, is_quarantined);
        set_or_remove(clock_offset_, labels, offset_s);
    }
    static void set_or_remove(Gauges& family, const Labels& labels, std::optional<double> value) {
        if (value) {
            family.Add(labels, *value).Set(*value);
        } else if (family.Has(labels)) {
            family.Remove(&family.Add(labels));
        }
    }

    const std::shared_ptr<::prometheus::Registry> registry_;
    const PrometheusOptions options_;

    Counters& calls_ =
        counters("redlock_calls_total", "Calls to acquire a lock, by outcome", {"resource", "outcome"});
    Counters& reader_calls_ = counters("redlock_reader_calls_total", "The calls that only read, by outcome",
                                       {"resource", "outcome"});
    Counters& shares_ = counters("redlock_shares_total", "Writers that became readers", {"resource"});
    Counters& reclaims_ =
        counters("redlock_reclaims_total", "Locks put back after Redis had forgotten them", {"resource"});
    Histograms& attempt_seconds_ = histograms("redlock_attempt_seconds", "Time until an attempt is decided");
    Histograms& wait_seconds_ =
        histograms("redlock_wait_seconds", "Duration of successful calls, including waiting");
    Histograms& hold_seconds_ = histograms("redlock_hold_seconds", "How long locks were held");
    Histograms& validity_left_seconds_ =
        histograms("redlock_validity_left_seconds", "Validity left at unlock");
    Counters& extensions_ =
        counters("redlock_extensions_total", "Extensions and renewals, by outcome", {"resource", "outcome"});
    Counters& late_renewals_ = counters("redlock_renewals_late_total",
                                        "Renewals with less than a third of the validity left", {"resource"});
    Counters& losses_ = counters("redlock_losses_total", "Locks lost while held", {"resource", "reason"});
    ::prometheus::Gauge& waiting_ = gauges("redlock_waiting", "Calls waiting for a lock").Add({});
    ::prometheus::Gauge& held_ = gauges("redlock_held", "Locks currently held").Add({});
    ::prometheus::Gauge& oldest_lock_age_ =
        gauges("redlock_oldest_lock_age_seconds", "How long the oldest lock has been held; 0 if none is held")
            .Add({});
    Counters& votes_ = counters("redlock_node_votes_total", "Votes of a node on attempts", {"node", "vote"});
    Histograms& latency_seconds_ =
        histograms("redlock_node_latency_seconds", "Time for a node to answer an attempt", {"node", "le"});
    Gauges& node_up_ =
        gauges("redlock_node_up", "1: a node votes; 0: it is unreachable, hangs, refuses or is in quarantine",
               {"node"});
    Gauges& node_quarantined_ =
        gauges("redlock_node_quarantined", "1 while a node is in quarantine", {"node"});
    Gauges& clock_offset_ =
        gauges("redlock_node_clock_offset_seconds", "A node's wall clock minus the local one", {"node"});
    Counters& clock_jumps_ =
        counters("redlock_node_clock_jumps_total", "Jumps of a node's wall clock", {"node"});
    Counters& other_lists_ = counters("redlock_other_lists_total",
                                      "Reports of a client with another list of nodes", {"two_holders"});
    ::prometheus::Counter& missed_ =
        counters("redlock_events_missed_total", "Events dropped because the observer fell behind", {})
            .Add({});

    std::mutex mutex_;
    std::map<const void*, RedlockState> redlocks_;
    std::set<std::string> resource_labels_;  ///< the values whose series exist
};

}}  // namespace redlock
