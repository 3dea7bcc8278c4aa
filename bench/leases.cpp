// SPDX-License-Identifier: Apache-2.0
// Measures the cost of holding locks:
// - many extensions at once, compared with one after another;
// - the time from the end of a validity to lost(), with all nodes hung.
#include <benchmark/benchmark.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <redlock/async.hpp>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "benchmarks.hpp"
#include "environment.hpp"
#include "latency.hpp"
#include "length.hpp"

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t node_count = 5;

double seconds(std::chrono::nanoseconds time) { return std::chrono::duration<double>(time).count(); }

double processor_seconds() {
    rusage used{};
    ::getrusage(RUSAGE_SELF, &used);
    const auto of = [](const timeval& time) {
        return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
    };
    return of(used.ru_utime) + of(used.ru_stime);
}

Redlock connect_for_renewals() {
    return Redlock{Environment::instance().uris(Path::unix_socket, node_count)};
}

// Many locks, which several threads acquire and release.
class Held {
   public:
    Held(Redlock& locks, std::size_t count, LockOptions how) : locks_(count) {
        how.wait = 1min;  // rides out a stall
        const auto prefix = Environment::fresh_resource() + "/";
        share([&](std::size_t i) { locks_[i] = locks.lock(prefix + std::to_string(i), how).value(); });
    }
    Held(const Held&) = delete;
    Held& operator=(const Held&) = delete;
    ~Held() {
        share([this](std::size_t i) { static_cast<void>(locks_[i].unlock()); });
    }

    [[nodiscard]] const std::vector<Lock>& locks() const noexcept { return locks_; }
    [[nodiscard]] Lock& operator[](std::size_t i) { return locks_[i]; }

   private:
    template <class Action>
    void share(Action action) {
        constexpr std::size_t most_threads = 16;
        const auto threads = std::min(most_threads, locks_.size());
        std::vector<std::future<void>> parts;
        for (std::size_t first = 0; first < threads; ++first) {
            parts.push_back(std::async(std::launch::async, [=, this] {
                for (std::size_t i = first; i < locks_.size(); i += threads) action(i);
            }));
        }
        for (auto& part : parts) part.get();
    }

    std::vector<Lock> locks_;
};

struct Cost {
    double wall_us = 0;
    double processor_us = 0;
};

// The cost of `action` per lease.
template <class Action>
Cost cost_of(std::size_t leases, Action action) {
    const auto used = processor_seconds();
    const auto began = SteadyClock::now();
    action();
    const auto each = 1e6 / static_cast<double>(leases);
    return {seconds(SteadyClock::now() - began) * each, (processor_seconds() - used) * each};
}

Task<> extend(Lock& lock, std::size_t& left, std::stop_source done) {
    const auto extended = co_await lock.async_extend(30s);
    extended.value();
    if (--left == 0) done.request_stop();
}

Cost one_batch(Redlock& locks, std::size_t count) {
    Held held{locks, count, {.ttl = 30s}};
    return cost_of(count, [&] {
        const std::stop_source done;
        std::size_t left = count;
        for (std::size_t i = 0; i < count; ++i) spawn(extend(held[i], left, done));
        locks.run(done.get_token());
    });
}

Cost one_by_one(Redlock& locks, std::size_t count) {
    Held held{locks, count, {.ttl = 30s}};
    return cost_of(count, [&] {
        for (std::size_t i = 0; i < count; ++i) held[i].extend(30s).value();
    });
}

void batch(benchmark::State& state, Path path) {
    constexpr std::size_t count = 1000;
    Redlock locks{Environment::instance().uris(path, node_count)};
    Cost together;
    Cost alone;
    while (state.KeepRunning()) {
        together = one_batch(locks, count);
        alone = one_by_one(locks, count);
    }
    auto& counters = state.counters;
    counters["batch_us"] = together.wall_us;
    counters["one_by_one_us"] = alone.wall_us;
    counters["ratio"] = alone.wall_us / together.wall_us;
    counters["batch_processor_us"] = together.processor_us;
    counters["one_by_one_processor_us"] = alone.processor_us;
    counters["processor_ratio"] = alone.processor_us / together.processor_us;
}

void lost(benchmark::State& state) {
    using OnLost = std::stop_callback<std::function<void()>>;
    constexpr std::size_t count = 2000;
    auto locks = connect_for_renewals();
    std::vector<Latencies> late(1, Latencies{count});
    double early = 0;
    while (state.KeepRunning()) {
        std::atomic<std::size_t> told{0};
        std::mutex mutex;  // the callbacks may run on several threads
        const Held held{locks, count, {.ttl = 2s, .renew = true}};
        std::vector<std::unique_ptr<OnLost>> callbacks;
        for (const Lock& lock : held.locks()) {
            callbacks.push_back(std::make_unique<OnLost>(lock.lost(), [&] {
                const auto after = LeaseClock::now() - lock.expires_at();
                const std::lock_guard guard{mutex};
                early += after.count() < 0 ? 1 : 0;
                late.front().add(std::chrono::duration_cast<SteadyClock::duration>(after));
                ++told;
            }));
        }
        const HungNodes hung{node_count};
        while (told < count) std::this_thread::sleep_for(1ms);
    }
    const auto sorted = Latencies::sorted(late);
    auto& counters = state.counters;
    counters["leases"] = static_cast<double>(count);
    counters["early"] = early;
    counters["p50_us"] = quantile(sorted, 0.50);
    counters["p99_us"] = quantile(sorted, 0.99);
    counters["max_us"] = quantile(sorted, 1.0);
}

void add(const char* name, void (*run)(benchmark::State&), int in_full_run) {
    add_benchmark(name, run)
        ->Iterations(1)
        ->Repetitions(repetitions(in_full_run))
        ->Unit(benchmark::kMillisecond);
}

}  // namespace

void register_leases() {
    add("leases/batch/unix", [](benchmark::State& state) { batch(state, Path::unix_socket); }, 3);
    add("leases/batch/delayed", [](benchmark::State& state) { batch(state, Path::delayed); }, 3);
    add("leases/lost", lost, 3);
}

}  // namespace redlock::bench
