// SPDX-License-Identifier: Apache-2.0
// Runs one cell of cells.txt. Prints the locks that were lost, those that were not granted, and the
// percentage of a core that the client used. This file also compiles with the last release.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <deque>
#include <mutex>
#include <redlock/redlock.hpp>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "../latency.hpp"
#include "../optimised.hpp"
#include "later_threads.hpp"
#include "support/cluster.hpp"
#include "support/delay_proxy.hpp"

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;
using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr milliseconds ttl = 5s;

struct Cell {
    std::size_t locks = 0;
    std::size_t width = 0;
    std::vector<microseconds> round_trips;
    microseconds spread{0};
    std::string fault;
    Options options;
};

Cell parse(const std::vector<std::string>& words) {
    if (words.size() != 5 || (words[4] != "none" && words[4] != "dies" && words[4] != "hangs"))
        throw std::invalid_argument{"expected LOCKS WIDTH TRIP_MS,... SPREAD_MS none|dies|hangs"};
    Cell cell;
    cell.locks = std::stoul(words[0]);
    cell.width = std::stoul(words[1]);
    std::istringstream trips{words[2]};
    for (std::string trip; std::getline(trips, trip, ',');)
        cell.round_trips.emplace_back(std::stoi(trip) * 1ms);
    cell.spread = std::stoi(words[3]) * 1ms;
    cell.fault = words[4];
    cell.options.connect_timeout = 5s;
    return cell;
}

std::vector<std::string> names_of(std::size_t lock, std::size_t width) {
    std::vector<std::string> names;
    for (std::size_t i = 0; i < width; ++i) names.push_back(std::to_string(lock * width + i));
    return names;
}

// Returns the locks that were granted in time. Far nodes need many calls at once. Too many blocked threads
// would fill the processors.
std::deque<Lock> take(Redlock& locks, const Cell& cell) {
    std::deque<Lock> held;
    std::mutex mutex;
    std::atomic<std::size_t> next{0};
    const auto begin = SteadyClock::now();
    const auto work = [&] {
        for (std::size_t i = next++; i < cell.locks && SteadyClock::now() < begin + 2 * ttl; i = next++) {
            std::this_thread::sleep_until(begin + microseconds{cell.spread * i / cell.locks});
            auto lock = locks.lock(names_of(i, cell.width), {.ttl = ttl, .wait = ttl, .renew = true});
            const std::lock_guard guard{mutex};
            if (lock) held.push_back(*std::move(lock));
        }
    };
    std::vector<microseconds> trips = cell.round_trips;
    std::sort(trips.begin(), trips.end());
    const auto quorum_ms = static_cast<std::size_t>(trips[trips.size() / 2] / 1ms);
    std::vector<std::jthread> threads(std::min<std::size_t>(8 + cell.locks * quorum_ms / 1500, 300));
    for (std::jthread& thread : threads) thread = std::jthread{work};
    threads.clear();
    return held;
}

void run(const Cell& cell) {
    test::Cluster cluster{cell.round_trips.size()};
    std::vector<std::string> uris = cluster.uris();
    std::deque<test::DelayProxy> proxies;
    for (std::size_t i = 0; i < uris.size(); ++i) {
        if (cell.round_trips[i] > 0ms)
            uris[i] = proxies.emplace_back(std::vector{uris[i]}, cell.round_trips[i] / 2).uris().front();
    }
    const LaterThreads client;
    Redlock locks{uris, cell.options};
    static_cast<void>(locks.check());  // connects to every node
    const std::deque<Lock> held = take(locks, cell);

    if (cell.fault != "none") std::this_thread::sleep_for(ttl / 3);  // the client learns the round trips
    if (cell.fault == "dies") cluster[0].kill();
    if (cell.fault == "hangs") cluster[0].pause();
    const double percent = client.percent_of_core_during(ttl * 3 / 2);

    const auto lost =
        std::count_if(held.begin(), held.end(), [](const Lock& lock) { return !lock.owns_lock(); });
    std::printf("%td %zu %.3f\n", lost, cell.locks - held.size(), percent);
    proxies.clear();  // no release waits for a node that is gone
    cluster.kill_first(cluster.size());
}

}  // namespace
}  // namespace redlock::bench

int main(int argc, char** argv) {
    redlock::bench::exit_unless_optimised("cell");
    try {
        redlock::bench::run(redlock::bench::parse({argv + 1, argv + argc}));
    } catch (const std::exception& error) {
        std::fprintf(stderr, "cell: %s\n", error.what());
        return 2;
    }
}
