// SPDX-License-Identifier: Apache-2.0
// Tests how PrometheusObserver turns events into metrics. tests/examples/check_metrics.py lets a real
// Prometheus read them.
#include "redlock/prometheus.hpp"

#include <gtest/gtest.h>

#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include <prometheus/text_serializer.h>

namespace redlock::test {
namespace {

using namespace std::chrono_literals;

const std::vector<std::string> names{"orders/42"};

template <class E>
E of(const void* redlock, std::size_t held = 0, std::size_t waiting = 0) {
    E event;
    event.redlock = redlock;
    event.held = held;
    event.waiting = waiting;
    if constexpr (std::derived_from<E, ResourceEvent>) event.resources = names;
    return event;
}

class Metrics : public testing::Test {
   protected:
    [[nodiscard]] bool has(std::string_view line) const {
        return text().find(std::string{line} + "\n") != std::string::npos;
    }
    [[nodiscard]] std::string text() const {
        return prometheus::TextSerializer{}.Serialize(registry->Collect());
    }
    std::shared_ptr<prometheus::Registry> registry = std::make_shared<prometheus::Registry>();
    int one = 1;  // their addresses stand in for two Redlocks
    int two = 2;
};

TEST_F(Metrics, have_series_before_the_first_event) {
    const PrometheusObserver observer{registry};
    EXPECT_TRUE(has(R"(redlock_losses_total{reason="expired"} 0)")) << text();
    EXPECT_TRUE(has(R"(redlock_calls_total{outcome="granted"} 0)")) << text();
    EXPECT_TRUE(has("redlock_held 0")) << text();
}

TEST_F(Metrics, sum_up_over_the_redlocks_that_share_an_observer) {
    PrometheusObserver observer{registry};
    observer.on_acquired(of<AcquiredEvent>(&one, 3));
    observer.on_waiting(of<WaitingEvent>(&two, 1, 5));
    EXPECT_TRUE(has("redlock_held 4")) << text();
    EXPECT_TRUE(has("redlock_waiting 5")) << text();
    observer.on_closed(of<Event>(&two));
    EXPECT_TRUE(has("redlock_held 3")) << text();
    EXPECT_TRUE(has("redlock_waiting 0")) << text();
}

TEST_F(Metrics, count_readers_among_all_calls_and_by_themselves) {
    PrometheusObserver observer{registry};
    auto acquired = of<AcquiredEvent>(&one);
    observer.on_acquired(acquired);
    acquired.is_shared = true;
    observer.on_acquired(acquired);
    acquired.way = AcquiredEvent::Way::joined;
    observer.on_acquired(acquired);
    observer.on_shared(of<SharedEvent>(&one));
    EXPECT_TRUE(has(R"(redlock_calls_total{outcome="granted"} 2)")) << text();
    EXPECT_TRUE(has(R"(redlock_reader_calls_total{outcome="granted"} 1)")) << text();
    EXPECT_TRUE(has(R"(redlock_reader_calls_total{outcome="joined"} 1)")) << text();
    EXPECT_TRUE(has(R"(redlock_reader_calls_total{outcome="contended"} 0)")) << text();
    EXPECT_TRUE(has("redlock_shares_total 1")) << text();
}

TEST_F(Metrics, count_reclaims_and_unconfirmed_locks) {
    PrometheusObserver observer{registry};
    EXPECT_TRUE(has("redlock_reclaims_total 0")) << text();
    EXPECT_TRUE(has(R"(redlock_losses_total{reason="unconfirmed"} 0)")) << text();
    observer.on_reclaimed(of<ReclaimedEvent>(&one));
    auto lost = of<LostEvent>(&one);
    lost.reason = LostEvent::Reason::unconfirmed;
    observer.on_lost(lost);
    EXPECT_TRUE(has("redlock_reclaims_total 1")) << text();
    EXPECT_TRUE(has(R"(redlock_losses_total{reason="unconfirmed"} 1)")) << text();
}

TEST_F(Metrics, a_node_is_up_while_any_redlock_reaches_it) {
    PrometheusObserver observer{registry};
    auto node = of<NodeEvent>(&one);
    node.endpoint = "redis://a";
    observer.on_node_up(node);
    node.redlock = &two;
    observer.on_node_down(node);
    EXPECT_TRUE(has(R"(redlock_node_up{node="redis://a"} 1)")) << text();
    observer.on_closed(of<Event>(&one));
    EXPECT_TRUE(has(R"(redlock_node_up{node="redis://a"} 0)")) << text();
    observer.on_closed(of<Event>(&two));
    EXPECT_EQ(text().find("redlock_node_up{"), std::string::npos) << text();
}

// A late vote from a node that timed out does not count as a second vote, but its latency counts.
TEST_F(Metrics, each_node_votes_once_per_attempt) {
    PrometheusObserver observer{registry};
    auto attempt = of<AttemptEvent>(&one);
    attempt.nodes = {{"redis://a", Vote::granted, "", 1ms},
                     {"redis://b", Vote::pending, "", 0us},
                     {"redis://c", Vote::timeout, "", 0us}};
    observer.on_attempt(attempt);
    auto late = of<LateVoteEvent>(&one);
    late.node = {"redis://b", Vote::granted, "", 2ms};
    observer.on_late_vote(late);
    late.node.endpoint = "redis://c";
    late.had_timed_out = true;
    observer.on_late_vote(late);
    EXPECT_TRUE(has(R"(redlock_node_votes_total{node="redis://a",vote="granted"} 1)")) << text();
    EXPECT_TRUE(has(R"(redlock_node_votes_total{node="redis://b",vote="granted"} 1)")) << text();
    EXPECT_TRUE(has(R"(redlock_node_votes_total{node="redis://c",vote="timeout"} 1)")) << text();
    EXPECT_TRUE(has(R"(redlock_node_votes_total{node="redis://c",vote="granted"} 0)")) << text();
    EXPECT_TRUE(has(R"(redlock_node_latency_seconds_count{node="redis://c"} 1)")) << text();
}

// Resource names as labels would create an unbounded number of time series.
TEST_F(Metrics, label_resources_only_as_configured) {
    {
        PrometheusObserver observer{registry};
        observer.on_lost(of<LostEvent>(&one));
        EXPECT_EQ(text().find("orders"), std::string::npos) << text();
    }
    registry = std::make_shared<prometheus::Registry>();
    PrometheusObserver observer{
        registry, {.labels = {{"service", "shop"}}, .resource_label = [](std::string_view name) {
                       return std::string{name.substr(0, 6)};
                   }}};
    observer.on_lost(of<LostEvent>(&one));
    EXPECT_NE(text().find(R"(resource="orders")"), std::string::npos) << text();
    EXPECT_NE(text().find(R"(service="shop")"), std::string::npos) << text();
    EXPECT_EQ(text().find("orders/42"), std::string::npos) << text();
}

std::string whole_name(std::string_view name) { return std::string{name}; }

// increase() misses the first event of a series that begins at 1.
TEST_F(Metrics, every_counter_begins_at_zero) {
    PrometheusObserver observer{registry, {.resource_label = whole_name}};
    EXPECT_TRUE(has("redlock_events_missed_total 0"));
    EXPECT_TRUE(has(R"(redlock_calls_total{outcome="too_slow",resource=""} 0)"));
    auto attempt = of<AttemptEvent>(&one);
    attempt.nodes = {{"redis://a", Vote::pending, "", 0us}};
    observer.on_attempt(attempt);
    EXPECT_TRUE(has(R"(redlock_calls_total{outcome="unreachable",resource="orders/42"} 0)"));
    EXPECT_TRUE(has(R"(redlock_extensions_total{outcome="unknown",resource="orders/42"} 0)"));
    EXPECT_TRUE(has(R"(redlock_node_votes_total{node="redis://a",vote="timeout"} 0)"));
    EXPECT_TRUE(has(R"(redlock_node_clock_jumps_total{node="redis://a"} 0)"));
    EXPECT_TRUE(has(R"(redlock_node_up{node="redis://a"} 0)"));
}

TEST_F(Metrics, count_other_lists_by_their_danger) {
    PrometheusObserver observer{registry};
    auto other = of<OtherListEvent>(&one);
    other.allows_two_holders = true;
    observer.on_other_list(other);
    EXPECT_TRUE(has(R"(redlock_other_lists_total{two_holders="possible"} 1)")) << text();
    EXPECT_TRUE(has(R"(redlock_other_lists_total{two_holders="not_yet"} 0)")) << text();
}

TEST_F(Metrics, a_node_is_down_during_its_quarantine) {
    PrometheusObserver observer{registry};
    auto node = of<QuarantinedEvent>(&one);
    node.endpoint = "redis://a";
    node.remaining = 10s;
    observer.on_node_up(node);
    observer.on_node_quarantined(node);
    auto renewal = of<ExtendedEvent>(&one);
    renewal.at += 9s;
    observer.on_extended(renewal);
    EXPECT_TRUE(has(R"(redlock_node_up{node="redis://a"} 0)"));
    renewal.at += 1s;
    observer.on_extended(renewal);
    EXPECT_TRUE(has(R"(redlock_node_up{node="redis://a"} 1)"));
}

TEST_F(Metrics, a_constant_label_is_renamed_on_metrics_that_use_its_name) {
    for (const char* label : {"node", "vote", "outcome", "reason", "resource", "le"}) {
        const std::string name = label;
        registry = std::make_shared<prometheus::Registry>();
        PrometheusObserver observer{registry, {.labels = {{name, "mine"}}, .resource_label = whole_name}};
        auto attempt = of<AttemptEvent>(&one);
        attempt.nodes = {{"redis://a", Vote::granted, "", 1ms}};
        observer.on_attempt(attempt);
        EXPECT_TRUE(has(R"(node="redis://a",vote="granted"} 1)")) << name;
        EXPECT_TRUE(has("redlock_held{" + name + R"(="mine"} 0)")) << name;
        EXPECT_NE(text().find("client_" + name + R"(="mine")"), std::string::npos) << name;
    }
}

TEST_F(Metrics, label_values_are_utf8) {
    PrometheusObserver observer{registry,
                                {.labels = {{"a", "\xff"}, {"b", "é\t"}},
                                 .resource_label = [](std::string_view) { return "caf\xe9"; }}};
    observer.on_renewal_late(of<RenewalLateEvent>(&one));
    EXPECT_TRUE(has("redlock_renewals_late_total{a=\"\\\\xff\",b=\"é\t\",resource=\"caf\\\\xe9\"} 1"));
}

TEST_F(Metrics, an_event_counts_if_resource_label_throws) {
    PrometheusObserver observer{
        registry, {.resource_label = [](std::string_view) -> std::string { throw std::out_of_range{"no"}; }}};
    observer.on_acquired(of<AcquiredEvent>(&one, 1));
    EXPECT_TRUE(has("redlock_held 1"));
    observer.on_lost(of<LostEvent>(&one));
    EXPECT_TRUE(has("redlock_held 0"));
    EXPECT_TRUE(has(R"(redlock_losses_total{reason="expired",resource=""} 1)"));
}

TEST_F(Metrics, name_the_version_of_the_library) {
    const PrometheusObserver observer{registry, {.labels = {{"version", "7"}}}};
    EXPECT_TRUE(has("redlock_build_info{client_version=\"7\",version=\"" REDLOCK_VERSION "\"} 1")) << text();
}

TEST_F(Metrics, combine_the_status_of_several_redlocks) {
    PrometheusObserver observer{registry};
    auto first = of<StatusEvent>(&one, 1);
    first.oldest_lock_age = 9s;
    first.nodes = {{"a", true, first.at + 1s, -2s, first.at + 2s}};
    auto second = of<StatusEvent>(&two, 1);
    second.oldest_lock_age = 4s;
    second.nodes = {{"a", true, {}, 5s, second.at + 1s}};
    observer.on_status(first);
    observer.on_status(second);
    EXPECT_TRUE(has("redlock_oldest_lock_age_seconds 9")) << text();
    EXPECT_TRUE(has(R"(redlock_node_quarantined{node="a"} 1)"));
    EXPECT_TRUE(has(R"(redlock_node_clock_offset_seconds{node="a"} -2)"));
    observer.on_closed(first);
    EXPECT_TRUE(has("redlock_oldest_lock_age_seconds 4")) << text();
    EXPECT_TRUE(has(R"(redlock_node_quarantined{node="a"} 0)"));
    EXPECT_TRUE(has(R"(redlock_node_clock_offset_seconds{node="a"} 5)"));
    observer.on_closed(second);
    EXPECT_TRUE(has("redlock_oldest_lock_age_seconds 0")) << text();
    EXPECT_EQ(text().find("redlock_node_quarantined{"), std::string::npos);
    EXPECT_EQ(text().find("redlock_node_clock_offset_seconds{"), std::string::npos);
}

TEST_F(Metrics, need_a_registry) { EXPECT_THROW(PrometheusObserver{nullptr}, std::invalid_argument); }

}  // namespace
}  // namespace redlock::test
