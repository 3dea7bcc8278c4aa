// SPDX-License-Identifier: Apache-2.0
// Measures readers: a read against a lock, threads that share a lease against one thread, a writer's wait
// among busy readers against its round trip, and threads that read and write against threads that only write.
// All use five nodes, and fencing is on.
#include <benchmark/benchmark.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <redlock/redlock.hpp>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "benchmarks.hpp"
#include "environment.hpp"
#include "latency.hpp"
#include "length.hpp"
#include "mixed.hpp"
#include "race.hpp"
#include "support/eventually.hpp"

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;

Redlock connect(Path path, const Options& options = {}) {
    return Redlock{Environment::instance().uris(path, 5), options};
}

Lock wait_for(Redlock& locks, const Resources& resources) {
    return locks.lock(resources, {.ttl = 10s, .wait = 1min}).value();
}

double median_us(const Latencies& latencies) { return quantile(Latencies::sorted({latencies}), 0.5); }

// Reads and locks take turns, so that a slow moment of the machine affects both. Each read is the only one,
// so it goes to the nodes.
void measure_uncontended(benchmark::State& state, Path path) {
    const int turn = path == Path::delayed ? 4 : 32;
    Redlock locks = connect(path, {});
    const Resources to_write = Environment::fresh_resource();
    const Resources to_read = shared(Environment::fresh_resource());
    const auto cycle = [&](const Resources& resources) {
        locks.try_lock(resources, 10s).value().unlock().value();
    };
    cycle(to_write);  // connects, and loads the scripts
    cycle(to_read);
    Latencies writes;
    Latencies reads;
    while (state.KeepRunning()) {
        take_turn(turn, writes, 0us, [&] { cycle(to_write); });
        take_turn(turn, reads, 0us, [&] { cycle(to_read); });
    }
    state.counters["lock_p50_us"] = median_us(writes);
    state.counters["read_p50_us"] = median_us(reads);
}

double reads_per_s(std::size_t threads, Path path) {
    Redlock locks = connect(path);
    const Resources resource = shared(Environment::fresh_resource());
    return race(threads, [&] { return wait_for(locks, resource); }, [](Lock& lock) { lock.unlock(); }).per_s;
}

void measure_threads(benchmark::State& state, Path path) {
    while (state.KeepRunning()) {
        state.counters["alone_per_s"] = reads_per_s(1, path);
        state.counters["together_per_s"] = reads_per_s(64, path);
    }
}

void measure_mixed(benchmark::State& state, Path path) {
    const auto run = [path](unsigned reads_percent) {
        Redlock locks = connect(path);
        return read_and_write(locks, Environment::fresh_resource(), reads_percent);
    };
    while (state.KeepRunning()) {
        state.counters["writes_only_per_s"] = run(0).per_s;
        const RaceOutcome half = run(50);
        state.counters["half_reads_per_s"] = half.per_s;
        state.counters["half_reads_p99_us"] = half.p99_us;
        state.counters["mostly_reads_per_s"] = run(90).per_s;
    }
}

// Each has its own Redlock, as if it were a process. It reads for 1 ms, and asks again at once.
class BusyReaders {
   public:
    static constexpr std::size_t count = 24;

    BusyReaders(Path path, const std::string& name) {
        for (std::size_t i = 0; i < count; ++i) {
            threads_.emplace_back([this, name, locks = connect(path)](const std::stop_token& stop) mutable {
                while (auto lock = locks.lock(shared(name), {.ttl = 10s, .wait = forever, .stop = stop})) {
                    std::this_thread::sleep_for(1ms);
                    lock->unlock();
                    ++reads_;
                }
                if (!stop.stop_requested()) has_failed_ = true;
            });
        }
    }

    // Waits until they have read this many more times each, on average.
    void await_rounds(std::uint64_t rounds) const {
        const std::uint64_t goal = reads_ + rounds * count;
        if (!test::eventually(30s, [&] { return reads_ >= goal; }) || has_failed_) {
            throw std::runtime_error("a reader has stopped");
        }
    }

   private:
    std::atomic<std::uint64_t> reads_{0};
    std::atomic<bool> has_failed_{false};
    std::vector<std::jthread> threads_;
};

// The wait is the time of the writer's lock() on the resource that is read. The round trip is the time of its
// lock() on a free resource just before: one request to each node, until a quorum has answered. So both
// include the load that the readers put on the machine. The idle round trip is taken before they start.
void measure_writer(benchmark::State& state, Path path) {
    Redlock locks = connect(path);
    const std::string name = Environment::fresh_resource();
    const std::string free_name = Environment::fresh_resource();
    const auto write = [&](const std::string& resource, Latencies& waits) {
        const auto wanted = SteadyClock::now();
        Lock lock = wait_for(locks, resource);
        waits.add(SteadyClock::now() - wanted);
        lock.unlock();
    };
    while (state.KeepRunning()) {
        Latencies idle;
        while (idle.count() < 100) write(free_name, idle);
        const BusyReaders readers{path, name};
        readers.await_rounds(10);
        Latencies round_trips;
        Latencies waits;
        const auto end = SteadyClock::now() + 10 * window();
        do {
            readers.await_rounds(2);  // they are all back after the last write
            write(free_name, round_trips);
            write(name, waits);
        } while (SteadyClock::now() < end);
        state.counters["idle_round_trip_us"] = median_us(idle);
        state.counters["round_trip_us"] = median_us(round_trips);
        state.counters["wait_p50_us"] = median_us(waits);
        state.counters["wait_max_us"] = quantile(Latencies::sorted({waits}), 1);
        state.counters["writes"] = static_cast<double>(waits.count());
    }
}

}  // namespace

void register_readers() {
    for (const auto path : {Path::unix_socket, Path::delayed}) {
        const auto add = [path](const std::string& what, auto measure) {
            return add_benchmark("readers/" + what + "/" + name_of(path),
                                 [=](benchmark::State& state) { measure(state, path); })
                ->Unit(benchmark::kMillisecond);
        };
        add("uncontended", measure_uncontended);
        add("threads", measure_threads)->Iterations(1)->Repetitions(repetitions(5));
        add("mixed", measure_mixed)->Iterations(1)->Repetitions(repetitions(5));
        add("writer", measure_writer)->Iterations(1)->Repetitions(repetitions(5));
    }
}

}  // namespace redlock::bench
