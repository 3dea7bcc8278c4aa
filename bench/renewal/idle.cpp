// SPDX-License-Identifier: Apache-2.0
// The processor time of a process that only holds one renewed lock, with default options.
#include <chrono>
#include <cstdio>
#include <exception>
#include <redlock/redlock.hpp>
#include <thread>

#include "../optimised.hpp"
#include "later_threads.hpp"
#include "support/cluster.hpp"

int main() {
    using namespace std::chrono_literals;
    constexpr double target_percent = 0.1;
    redlock::bench::exit_unless_optimised("idle");
    try {
        const redlock::test::Cluster cluster{5, {.tcp = true}};
        const redlock::bench::LaterThreads client;
        redlock::Redlock locks{cluster.tcp_uris()};
        const redlock::Lock lock = locks.lock("idle", {.wait = 5s, .renew = true}).value();
        std::this_thread::sleep_for(500ms);  // the last logins end
        const double percent = client.percent_of_core_during(20s);
        const bool is_met = lock.owns_lock() && percent < target_percent;
        std::printf(
            "A holder of one lock on five nodes uses %.3f %% of a core, and %s it (target: under %.1f %%): "
            "%s\n",
            percent, lock.owns_lock() ? "keeps" : "loses", target_percent, is_met ? "ok" : "MISSED");
        return is_met ? 0 : 1;
    } catch (const std::exception& error) {
        std::fprintf(stderr, "idle: %s\n", error.what());
        return 2;
    }
}
