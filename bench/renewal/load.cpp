// SPDX-License-Identifier: Apache-2.0
// Finds the largest number of locks that one Redlock renews on time. It needs Linux with glibc.
#include <malloc.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdio>
#include <exception>
#include <redlock/async.hpp>
#include <redlock/detail/protocol/quorum.hpp>
#include <redlock/redlock.hpp>
#include <string>
#include <thread>
#include <vector>

#include "../latency.hpp"
#include "../optimised.hpp"
#include "../together.hpp"
#include "later_threads.hpp"
#include "support/cluster.hpp"

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;
using Seconds = std::chrono::duration<double>;

constexpr std::chrono::milliseconds ttl = 30s;
constexpr Seconds tolerance = 1s;
constexpr std::size_t first_load = 50'000;
constexpr int steps = 6;

std::chrono::nanoseconds validity() { return ttl - detail::drift_of(ttl, Options{}); }
std::chrono::nanoseconds period() { return validity() / 3; }

struct Outcome {
    const char* failure = nullptr;
    Seconds delay{0};  // of the latest renewal
    double renewals_per_s = 0;
    double percent_of_core = 0;
};

double heap_kb() {
    const auto heap = ::mallinfo2();
    return static_cast<double>(heap.uordblks + heap.hblkhd) / 1000;
}

// Takes the locks evenly over two periods, so that their renewals are even too. Returns false if it falls
// behind.
bool take(Redlock& locks, std::vector<Lock>& held) try {
    constexpr std::size_t batch = 200;
    const LockOptions how{.ttl = ttl, .wait = 5s, .renew = true};
    const Seconds interval = Seconds{2 * period()} / held.size();
    const auto begin = SteadyClock::now();
    for (std::size_t first = 0; first < held.size(); first += batch) {
        const auto due = begin + interval * first;
        if (SteadyClock::now() > due + period()) return false;
        std::this_thread::sleep_until(due);
        run_together(locks, std::min(batch, held.size() - first), [&](std::size_t i) -> Task<> {
            const std::string name = "orders/" + std::to_string(first + i);
            auto lock = co_await locks.async_lock(name, how);
            held[first + i] = std::move(lock).value();
        });
    }
    return true;
} catch (const Error& error) {
    std::fprintf(stderr, "load: %s\n", error.what());
    return false;
}

// Watches two periods, or until the load fails. A new end of a validity shows when its renewal began.
Outcome watch(const std::vector<Lock>& held, const LaterThreads& client) {
    const auto full = validity();
    const auto between = period();
    std::vector<LeaseClock::time_point> ends(held.size());
    for (std::size_t i = 0; i < held.size(); ++i) ends[i] = held[i].expires_at();
    Outcome outcome;
    double looks = 0;
    double renewals = 0;
    const auto begin = SteadyClock::now();
    while (outcome.failure == nullptr && SteadyClock::now() < begin + 2 * between) {
        outcome.percent_of_core += client.percent_of_core_during(1s);
        ++looks;
        const auto end_if_renewed_now = LeaseClock::now() + full;
        for (std::size_t i = 0; i < held.size(); ++i) {
            const auto end = held[i].expires_at();
            const bool is_renewed = end != ends[i];
            const Seconds delay = (is_renewed ? end : end_if_renewed_now) - ends[i] - between;
            outcome.delay = std::max(outcome.delay, delay);
            renewals += is_renewed ? 1 : 0;
            ends[i] = end;
        }
        if (outcome.delay > tolerance) outcome.failure = "renewals are late";
    }
    outcome.percent_of_core /= looks;
    outcome.renewals_per_s = renewals / Seconds{SteadyClock::now() - begin}.count();
    if (!std::ranges::all_of(held, &Lock::owns_lock)) outcome.failure = "locks are lost";
    return outcome;
}

// Runs one load on new servers, and prints its row.
bool works(std::size_t load) {
    test::Cluster cluster{5};
    const LaterThreads client;
    Redlock locks{cluster.uris()};
    const double heap_before = heap_kb();
    std::vector<Lock> held(load);
    Outcome outcome{.failure = "not granted in time"};
    std::printf("| %zu ", load);
    if (take(locks, held)) {
        outcome = watch(held, client);
        std::printf("| %.0f | %.0f | %.0f | %.1f ", outcome.renewals_per_s, outcome.delay / 1ms,
                    outcome.percent_of_core, (heap_kb() - heap_before) / static_cast<double>(load));
    } else {
        std::printf("| | | | ");
    }
    std::printf("| %s |\n", outcome.failure != nullptr ? outcome.failure : "works");
    std::fflush(stdout);
    cluster.kill_first(cluster.size());  // no release waits for a node that is gone
    return outcome.failure == nullptr;
}

// Doubles the load until it fails, and then halves the gap. Returns false if no load works.
bool search() {
    std::printf(
        "| locks with a ttl of 30 s | renewals/s | longest delay, ms | %% of a core | kB per lock | verdict "
        "|\n"
        "|--:|--:|--:|--:|--:|---|\n");
    std::size_t working = 0;
    std::size_t failing = 0;
    std::size_t load = first_load;
    for (int step = 0; step < steps; ++step) {
        (works(load) ? working : failing) = load;
        load = failing == 0 ? 2 * working : (working + failing) / 2;
    }
    std::printf("\nThe largest load that works is %s%zu locks.\n", failing == 0 ? "at least " : "", working);
    return working > 0;
}

}  // namespace
}  // namespace redlock::bench

int main() {
    redlock::bench::exit_unless_optimised("load");
    try {
        return redlock::bench::search() ? 0 : 1;
    } catch (const std::exception& error) {
        std::fprintf(stderr, "load: %s\n", error.what());
        return 2;
    }
}
