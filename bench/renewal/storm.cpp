// SPDX-License-Identifier: Apache-2.0
// A whole fleet sees the same node restart. Its repairs must not cost a leader, a lock or a call.
#include <atomic>
#include <chrono>
#include <cstdio>
#include <exception>
#include <string>
#include <thread>
#include <vector>

#include "../latency.hpp"
#include "../optimised.hpp"
#include "storm_fleet.hpp"
#include "support/cluster.hpp"

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;

// Calls try_lock() for free names, on each client in turn. A latency counts from the time at which the call
// was due, so a slow call hides no others.
class Callers {
   public:
    Callers(StormFleet& fleet, const std::string& prefix) {
        for (Latencies& latencies : latencies_) {
            threads_.emplace_back([this, &fleet, &latencies, prefix](const std::stop_token& stop) {
                while (!stop.stop_requested()) call(fleet, prefix, latencies);
            });
        }
    }

    // Returns the sorted latencies, in microseconds.
    [[nodiscard]] std::vector<double> finish() {
        for (std::jthread& thread : threads_) thread.request_stop();
        threads_.clear();
        return Latencies::sorted(latencies_);
    }
    [[nodiscard]] std::size_t failed() const { return failed_; }

   private:
    void call(StormFleet& fleet, const std::string& prefix, Latencies& latencies) {
        const unsigned turn = next_++;
        const auto due = begin_ + turn * 5ms;
        std::this_thread::sleep_until(due);
        const auto lock = fleet.client(turn).try_lock(prefix + std::to_string(turn), 10s);
        latencies.add(SteadyClock::now() - due);
        if (!lock && failed_++ == 0) std::fprintf(stderr, "%s\n", lock.error().message().c_str());
    }

    const SteadyClock::time_point begin_ = SteadyClock::now();
    std::atomic<unsigned> next_{0};
    std::atomic<std::size_t> failed_{0};
    std::vector<Latencies> latencies_ = std::vector<Latencies>(100);  // one per thread
    std::vector<std::jthread> threads_;
};

// Prints one row. Returns true if it meets the targets.
bool measure(const char* name, int restarts, StormFleet& fleet, test::RedisServer& node) {
    Callers callers{fleet, name};
    if (restarts == 0) std::this_thread::sleep_for(5s);
    for (int i = 0; i < restarts; ++i) {
        if (i > 0) std::this_thread::sleep_for(1500ms);
        node.kill();
        std::this_thread::sleep_for(200ms);
        node.restart(test::Data::discard);
    }
    const auto returned = SteadyClock::now();
    const bool is_repaired = fleet.comes_to_be_on(node, 60s);
    const std::string took = std::to_string((SteadyClock::now() - returned) / 1ms);
    const std::vector<double> latencies = callers.finish();
    std::this_thread::sleep_for(2s);  // a leader whose renewals were starved expires meanwhile

    const bool is_met = is_repaired && callers.failed() == 0 && fleet.deposed() == 0 && fleet.lost() == 0;
    std::printf("| %s | %zu of %zu | %.1f | %.1f | %zu | %td | %s%s | %s |\n", name, callers.failed(),
                latencies.size(), quantile(latencies, 0.99) / 1e3, quantile(latencies, 1) / 1e3,
                fleet.deposed(), fleet.lost(), is_repaired ? "" : "over ",
                restarts == 0 && is_repaired ? "" : took.c_str(), is_met ? "ok" : "MISSED");
    std::fflush(stdout);
    return is_met;
}

bool run() {
    test::Cluster cluster{3};
    StormFleet fleet{cluster.uris()};
    std::puts(
        "| fault | failed `try_lock()`s | p99, ms | longest, ms | leaders deposed | locks lost | repair, ms "
        "| verdict |\n"
        "|---|--:|--:|--:|--:|--:|--:|---|");
    // Another node would fail during the quarantine of the first.
    const bool is_met = measure("none", 0, fleet, cluster[0]) &&
                        measure("a node restarts", 1, fleet, cluster[0]) &&
                        measure("a node flaps", 6, fleet, cluster[0]);
    cluster.kill_first(cluster.size());  // so that no release is waited for
    return is_met;
}

}  // namespace
}  // namespace redlock::bench

int main() {
    redlock::bench::exit_unless_optimised("storm");
    try {
        return redlock::bench::run() ? 0 : 1;
    } catch (const std::exception& error) {
        std::fprintf(stderr, "storm: %s\n", error.what());
        return 2;
    }
}
