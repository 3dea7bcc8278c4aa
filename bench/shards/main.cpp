// SPDX-License-Identifier: Apache-2.0
// Measures Shards on three real clusters: what each tag costs, and what a fourth master costs the callers.
#include <malloc.h>
#include <sys/resource.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdio>
#include <ctime>
#include <deque>
#include <exception>
#include <filesystem>
#include <memory>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "redlock/shards.hpp"
#include "support/cluster.hpp"
#include "support/redis_cluster.hpp"
#include "support/workload.hpp"

namespace {

using namespace std::chrono_literals;
namespace test = redlock::test;
using redlock::NodeStatus;
using redlock::Options;
using redlock::Shards;
using redlock::Task;
using test::RedisCluster;
using Clusters = std::vector<RedisCluster>;
using Steady = std::chrono::steady_clock;

constexpr auto ttl = 2s;
constexpr int coroutines = 100;
constexpr int repetitions = 5;

// A tag that moves begins a quarantine, and the next cluster grows only after it.
Options options() { return {.restart_quarantine = ttl}; }

void write_old_marks(Clusters& clusters, const Shards& shards) {
    for (RedisCluster& cluster : clusters) {
        for (std::size_t i = 0; i < shards.size(); ++i) cluster.write_old_mark(shards.name(i));
    }
}

void wait_until_all_vote(Shards& shards) {
    const auto votes = [](const NodeStatus& node) { return node.state == NodeStatus::State::up; };
    const bool is_ready = test::eventually(1min, [&] {
        std::size_t ready = 0;
        for (std::size_t i = 0; i < shards.size(); ++i)
            ready += std::ranges::all_of(shards[i].nodes(), votes) ? 1U : 0U;
        std::this_thread::sleep_for(100ms);
        return ready == shards.size();
    });
    if (!is_ready) throw std::runtime_error("some nodes do not vote");
}

// ---- the cost of tags ----------------------------------------------------------------------------------

struct Cycles {
    long done = 0;
    long failed = 0;
    int running = coroutines;
    std::stop_source ended{};
};

Task<> cycle(Shards& shards, int worker, Steady::time_point until, Cycles& cycles) {
    for (int i = 0; Steady::now() < until; ++i) {
        auto lock = co_await shards.async_try_lock("orders/" + std::to_string(worker * 100 + i % 100), ttl);
        bool is_done = lock.has_value();
        if (is_done) is_done = (co_await lock->async_unlock()).has_value();
        ++(is_done ? cycles.done : cycles.failed);
    }
    if (--cycles.running == 0) cycles.ended.request_stop();
}

// Returns this process's processor time per lock and unlock, in microseconds.
double time_per_lock(Shards& shards) {
    Cycles cycles;
    const std::clock_t before = std::clock();
    for (int worker = 0; worker < coroutines; ++worker)
        redlock::spawn(cycle(shards, worker, Steady::now() + 2s, cycles));
    shards.run(cycles.ended.get_token());
    if (cycles.failed * 100 >= cycles.done) throw std::runtime_error("too many attempts failed");
    return 1e6 * static_cast<double>(std::clock() - before) / CLOCKS_PER_SEC /
           static_cast<double>(cycles.done);
}

struct Footprint {
    double sockets = 0;
    double descriptors = 0;
    double heap_kib = static_cast<double>(::mallinfo2().uordblks + ::mallinfo2().hblkhd) / 1024;

    Footprint() {
        for (const auto& entry : std::filesystem::directory_iterator{"/proc/self/fd"}) {
            ++descriptors;
            if (entry.is_socket()) ++sockets;
        }
    }
};

double median_of(std::vector<double> values) {
    std::ranges::sort(values);
    return values[values.size() / 2];
}

void measure_tags(Clusters& clusters) {
    const test::Cluster servers{3, {.tcp = true}};
    Shards plain{{{"plain", servers.tcp_uris()}}};
    wait_until_all_vote(plain);
    std::printf("tags  us/lock  plain  ratio  per tag: sockets  descriptors  heap KiB\n");
    for (const std::size_t count : {1U, 16U, 256U}) {
        const Footprint before;
        Shards shards = Shards::over_tags(test::uris_of(clusters, "cost"), count);
        write_old_marks(clusters, shards);
        wait_until_all_vote(shards);
        std::vector<double> tagged;
        std::vector<double> untagged;
        for (int i = 0; i < repetitions; ++i) {
            tagged.push_back(time_per_lock(shards));
            untagged.push_back(time_per_lock(plain));
        }
        const Footprint after;
        const auto tags = static_cast<double>(count);
        std::printf("%4zu  %7.1f  %5.1f  %5.2f  %16.1f  %11.1f  %8.0f\n", count, median_of(tagged),
                    median_of(untagged), median_of(tagged) / median_of(untagged),
                    (after.sockets - before.sockets) / tags, (after.descriptors - before.descriptors) / tags,
                    (after.heap_kib - before.heap_kib) / tags);
    }
}

// ---- growing -------------------------------------------------------------------------------------------

// Moves a quarter of each master's slots to a new one, as a rebalance does. Returns the number of tags among
// them.
std::size_t grow(RedisCluster& cluster, const Shards& shards) {
    test::RedisServer& added = cluster.add_master();
    std::vector<int> slots;
    for (std::size_t i = 0; i < shards.size(); ++i) slots.push_back(cluster.slot_of(shards.name(i)));
    const auto moves = [](int slot) { return slot % 5461 < 1365; };
    for (int slot = 0; slot < 16383; ++slot) {
        if (moves(slot)) cluster.end_move(cluster.begin_move(slot, added));
    }
    return static_cast<std::size_t>(std::ranges::count_if(slots, moves));
}

void measure_growth(Clusters& clusters) {
    const auto connect = [&] { return Shards::over_tags(test::uris_of(clusters, "grow"), 16, options()); };
    Shards watcher = connect();
    write_old_marks(clusters, watcher);
    wait_until_all_vote(watcher);
    // Each name has a caller that asks for it all the time, so a pause is the library's.
    std::deque<test::Workload> loads;
    std::vector<test::Workload::Client> clients;
    const auto shared = std::make_shared<Shards>(connect());
    for (int i = 0; loads.size() < watcher.size(); ++i) {
        const std::string name = "orders/" + std::to_string(i);
        if (watcher.place(name)->index != loads.size()) continue;
        clients.push_back(loads.emplace_back(test::Workload::Settings{{name}, ttl, 0ms, 1}).start(shared));
    }
    const auto report = [&](const std::string& phase) {
        Steady::duration pause{0};
        std::size_t harm = 0;
        for (test::Workload& load : loads) {
            if (!load.goes_on()) throw std::runtime_error("a name cannot be locked");
            pause = std::max(pause, load.verdict().longest_pause);
            harm += load.verdict().overlaps + load.verdict().lost + load.verdict().tokens_out_of_order;
            load.forget_pauses();
        }
        std::printf("%-40s longest pause %4lld ms\n", phase.c_str(), static_cast<long long>(pause / 1ms));
        if (harm > 0) throw std::runtime_error("a lock was lost, or held twice");
    };
    report("connecting");
    std::this_thread::sleep_for(20s);
    report("20 s without a change");
    for (RedisCluster& cluster : clusters) {
        const Steady::time_point began = Steady::now();
        const std::size_t moved = grow(cluster, watcher);
        wait_until_all_vote(watcher);
        report(std::to_string((Steady::now() - began) / 1s) + " s for a fourth master, " +
               std::to_string(moved) + " tags moved");
    }
}

}  // namespace

int main(int argc, char** argv) try {
    const std::string only = argc > 1 ? argv[1] : "";
    if (!only.empty() && only != "tags" && only != "growth")
        throw std::invalid_argument("the parts are tags and growth");
    rlimit files{};
    ::getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    Clusters clusters = test::start_clusters(3, {.node_timeout = 15s});
    if (only != "growth") measure_tags(clusters);
    if (only != "tags") measure_growth(clusters);
    return 0;
} catch (const std::exception& error) {
    std::fprintf(stderr, "FAILED: %s\n", error.what());
    return 1;
}
