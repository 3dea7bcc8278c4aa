// SPDX-License-Identifier: Apache-2.0
// Measures a hot resource: threads of one process want one lock and do no work under it. The baselines are
// threads that share an in-memory lock, one thread alone, and the same threads asking the nodes for every
// lock. Within each repetition they run one after another.
#include <benchmark/benchmark.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <redlock/redlock.hpp>
#include <semaphore>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "benchmarks.hpp"
#include "environment.hpp"
#include "length.hpp"
#include "race.hpp"

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t node_count = 5;

// First come, first served: a queue with a semaphore for each waiter.
class LockInMemory {
   public:
    void lock() {
        thread_local std::binary_semaphore turn{0};  // release() may still use it after acquire() returns
        {
            const std::lock_guard guard{mutex_};
            if (!std::exchange(is_taken_, true)) return;
            waiting_.push_back(&turn);
        }
        turn.acquire();
    }
    void unlock() {
        std::binary_semaphore* next = nullptr;
        {
            const std::lock_guard guard{mutex_};
            is_taken_ = !waiting_.empty();
            if (!is_taken_) return;
            next = waiting_.front();
            waiting_.pop_front();
        }
        next->release();
    }

   private:
    std::mutex mutex_;
    std::deque<std::binary_semaphore*> waiting_;
    bool is_taken_ = false;
};

RaceOutcome in_memory(std::size_t threads) {
    LockInMemory lock;
    return race(
        threads,
        [&] {
            lock.lock();
            return true;
        },
        [&](bool) { lock.unlock(); });
}

RaceOutcome by_redlock(std::size_t threads, Path path, std::chrono::milliseconds pass_limit,
                       double poll_share = Options{}.poll_share) {
    Options options;
    options.poll_share = poll_share;
    options.pass_limit = pass_limit;
    Redlock locks{Environment::instance().uris(path, node_count), options};
    const std::string resource = Environment::fresh_resource();
    return race(
        threads, [&] { return locks.lock(resource, {.ttl = 10s, .wait = forever}).value(); },
        [](Lock& lock) { lock.unlock(); });
}

void measure(benchmark::State& state, std::size_t threads, Path path) {
    while (state.KeepRunning()) {
        const RaceOutcome memory = in_memory(threads);
        const RaceOutcome passing = by_redlock(threads, path, Options{}.pass_limit);
        const RaceOutcome no_gaps = by_redlock(threads, path, Options{}.pass_limit, 0);
        const RaceOutcome asking = by_redlock(threads, path, 0ms);
        const RaceOutcome alone = by_redlock(1, path, 0ms);
        auto& counters = state.counters;
        counters["in_memory_per_s"] = memory.per_s;
        counters["passing_per_s"] = passing.per_s;
        counters["passing_p50_us"] = passing.p50_us;
        counters["passing_p99_us"] = passing.p99_us;
        counters["no_gaps_p50_us"] = no_gaps.p50_us;
        counters["no_gaps_p99_us"] = no_gaps.p99_us;
        counters["asking_per_s"] = asking.per_s;
        counters["alone_per_s"] = alone.per_s;
    }
}

// Runs eight busy threads, and a client that tries every 5 ms and notifies nobody.
void measure_beside_poller(benchmark::State& state, const std::string& name, const Options& options) {
    const auto uris = Environment::instance().uris(Path::unix_socket, node_count);
    const std::string resource = Environment::fresh_resource();
    Redlock locks{uris, options};
    const auto busy = [&] {
        return race(
                   8, [&] { return locks.lock(resource, {.ttl = 10s, .wait = forever}).value(); },
                   [](Lock& lock) { lock.unlock(); })
            .per_s;
    };
    state.counters[name + "_alone_per_s"] = busy();
    double tries = 0;
    double wins = 0;
    {
        const std::jthread poller{[&](const std::stop_token& stop) {
            Options silent;
            silent.notify = false;
            Redlock other{uris, silent};
            while (!stop.stop_requested()) {
                std::this_thread::sleep_for(5ms);
                const auto lock = other.try_lock(resource, 10s);
                ++tries;
                if (lock) ++wins;
            }
        }};
        state.counters[name + "_per_s"] = busy();
    }
    state.counters[name + "_won"] = wins / tries;
}

void measure_poll_share(benchmark::State& state) {
    while (state.KeepRunning()) {
        Options options;
        measure_beside_poller(state, "gaps", options);
        options.poll_share = 0;
        measure_beside_poller(state, "no_gaps", options);
        options.pass_limit = 0ms;
        measure_beside_poller(state, "no_passing", options);
    }
}

}  // namespace

void register_passing() {
    add_benchmark("passing/poller", measure_poll_share)
        ->Iterations(1)
        ->Repetitions(repetitions(5))
        ->Unit(benchmark::kMillisecond);
    for (const auto path : {Path::unix_socket, Path::delayed}) {
        for (const std::size_t threads : {2U, 8U, 64U}) {
            const auto name = std::string{"passing/"} + name_of(path) + "/T" + std::to_string(threads);
            add_benchmark(name, [=](benchmark::State& state) { measure(state, threads, path); })
                ->Iterations(1)
                ->Repetitions(repetitions(5))
                ->Unit(benchmark::kMillisecond);
        }
    }
}

}  // namespace redlock::bench
