// SPDX-License-Identifier: Apache-2.0
// Runs one row of slow.txt: takes renewed locks on three fast nodes, makes the nodes slow, and counts the
// losses. slow_setting.hpp has the arguments. This file also compiles with the last release.
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdio>
#include <deque>
#include <exception>
#include <filesystem>
#include <mutex>
#include <optional>
#include <redlock/redlock.hpp>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "../latency.hpp"
#include "../optimised.hpp"
#include "slow_setting.hpp"
#include "support/cluster.hpp"
#include "support/delay_proxy.hpp"
#include "support/posix.hpp"
#include "support/slow_disk.hpp"

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;
using Seconds = std::chrono::duration<double>;

constexpr std::size_t nodes = 3;
constexpr std::size_t slow_disks = 2;

// Each connection takes three descriptors, two of them in the relay.
void allow_many_descriptors() {
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) test::throw_errno("getrlimit");
    limit.rlim_cur = limit.rlim_max;
    if (::setrlimit(RLIMIT_NOFILE, &limit) != 0) test::throw_errno("setrlimit");
}

test::ServerOptions server_options(const SlowSetting& setting) {
    if (setting.fsync == 0ms) return {};
    const auto shim = std::filesystem::read_symlink("/proc/self/exe").replace_filename("disk_shim.so");
    if (!std::filesystem::exists(shim))
        throw std::runtime_error{"build tests/support/disk_shim.cpp as " + shim.string()};
    return {.append_only = true, .preload = shim.string()};
}

std::deque<Redlock> connect(const std::vector<std::string>& uris, std::size_t count) {
    std::deque<Redlock> clients;
    for (std::size_t i = 0; i < count; ++i)
        static_cast<void>(clients.emplace_back(uris).lock("connect", {.wait = 5s}).value());
    return clients;
}

// Takes the locks evenly over one period of renewal, on each client in turn. Returns those that were granted.
std::deque<Lock> take(std::deque<Redlock>& clients, const SlowSetting& setting) {
    const LockOptions how{.ttl = setting.ttl, .wait = 5s, .renew = true};
    const Seconds interval = setting.validity / 3 / setting.locks;
    std::deque<Lock> held;
    std::mutex mutex;
    std::atomic<std::size_t> next{0};
    const auto begin = SteadyClock::now();
    const auto work = [&] {
        for (std::size_t i = next++; i < setting.locks; i = next++) {
            std::this_thread::sleep_until(begin + interval * i);
            auto lock = clients[i % clients.size()].lock("slow/" + std::to_string(i), how);
            const std::lock_guard guard{mutex};
            if (lock) held.push_back(*std::move(lock));
        }
    };
    std::vector<std::jthread> threads(8);
    for (std::jthread& thread : threads) thread = std::jthread{work};
    threads.clear();
    return held;
}

void ramp_down(test::DelayProxy& relay, const SlowSetting& setting) {
    constexpr double first_factor = 3.5;
    constexpr int steps = 60;
    const auto begin = SteadyClock::now();
    for (int step = 0; step <= steps; ++step) {
        std::this_thread::sleep_until(begin + setting.ramp * step / steps);
        const double factor = first_factor - (first_factor - 1) * step / steps;
        for (std::size_t node = 0; node < nodes; ++node) relay.set_rate(node, factor * setting.rate_per_s);
    }
}

std::ptrdiff_t count_lost(const std::deque<Lock>& held) {
    return std::count_if(held.begin(), held.end(), [](const Lock& lock) { return !lock.owns_lock(); });
}

void run(const SlowSetting& setting) {
    allow_many_descriptors();
    test::Cluster cluster{nodes, server_options(setting)};
    std::optional<test::DelayProxy> relay;
    if (setting.rate_per_s > 0) relay.emplace(cluster.uris(), 0ms);
    std::deque<Redlock> clients = connect(relay ? relay->uris() : cluster.uris(), setting.clients);
    const std::deque<Lock> held = take(clients, setting);
    if (const auto lost = count_lost(held); lost > 0)
        std::fprintf(stderr, "slow: %td locks were lost while the nodes were fast; is the machine busy?\n",
                     lost);

    if (setting.fsync > 0ms) {
        for (std::size_t node = 0; node < slow_disks; ++node)
            test::set_fsync_delay(cluster[node], setting.fsync);
    }
    if (relay) ramp_down(*relay, setting);
    std::this_thread::sleep_for(setting.watch);

    std::printf("%zu %zu %td %zu\n", setting.locks, setting.capacity, count_lost(held),
                setting.locks - held.size());
    relay.reset();  // no release waits for a node that is gone
    cluster.kill_first(nodes);
}

}  // namespace
}  // namespace redlock::bench

int main(int argc, char** argv) {
    redlock::bench::exit_unless_optimised("slow");
    try {
        redlock::bench::run(redlock::bench::parse_slow_setting({argv + 1, argv + argc}));
    } catch (const std::exception& error) {
        std::fprintf(stderr, "slow: %s\n", error.what());
        return 2;
    }
}
