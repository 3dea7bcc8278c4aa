// SPDX-License-Identifier: Apache-2.0
// Measures lock + unlock per second for coroutines on one thread, with distinct resources and five nodes,
// through Redlock::run() and through Asio. Many coroutines are compared with the pipelined bound (raw
// sockets, 64 whole cycles written at once per node), and a single coroutine with raw round trips. Within
// each repetition the contenders run one after another, each on its own nodes.
#include <benchmark/benchmark.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <redlock/async.hpp>
#include <stdexcept>
#include <string>
#include <vector>

#include "allocations.hpp"
#include "benchmarks.hpp"
#include "environment.hpp"
#include "latency.hpp"
#include "length.hpp"
#include "raw_sockets.hpp"
#include "support/cluster.hpp"

#ifdef REDLOCK_BENCH_ASIO
#include <asio/io_context.hpp>
#include <redlock/asio.hpp>
#endif

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t node_count = 5;
constexpr std::size_t batch = 64;  // cycles that the pipelined bound writes at once

struct Setting {
    Path path;
    Mode mode;
    std::size_t coroutines;

    [[nodiscard]] Options options() const {
        Options options;
        options.fencing = mode == Mode::fenced;
        return options;
    }
};

// The five nodes of one contender.
class Nodes {
   public:
    explicit Nodes(Path path) : cluster_{node_count} {
        if (path == Path::delayed) proxy_.emplace(cluster_.uris(), Environment::each_way);
    }
    [[nodiscard]] std::vector<std::string> uris() const { return proxy_ ? proxy_->uris() : cluster_.uris(); }

   private:
    test::Cluster cluster_;
    std::optional<test::DelayProxy> proxy_;
};

// Returns the rate after a warm-up. Each step consists of `per_step` cycles.
template <class Step>
double rate(std::size_t per_step, Step step) {
    const auto run_for = [&](std::chrono::nanoseconds time) {
        const auto start = SteadyClock::now();
        std::size_t steps = 0;
        for (; SteadyClock::now() - start < time; ++steps) step();
        return static_cast<double>(steps) / std::chrono::duration<double>(SteadyClock::now() - start).count();
    };
    run_for(window() / 2);
    return run_for(window()) * static_cast<double>(per_step);
}

double raw_per_s(const Setting& setting) {
    const Nodes nodes{setting.path};
    RawNodes raw{nodes.uris()};
    const CycleBytes bytes = CycleBytes::of(Environment::fresh_resource(), setting.mode);
    return rate(1, [&] {
        raw.round(bytes.lock);
        raw.round(bytes.unlock);
    });
}

// The nodes are near, because 64 cycles in flight would not keep far ones busy.
double pipelined_per_s(const Setting& setting) {
    const Nodes nodes{Path::unix_socket};
    RawNodes raw{nodes.uris()};
    std::string all;
    for (std::size_t i = 0; i < batch; ++i) {
        const CycleBytes bytes = CycleBytes::of(Environment::fresh_resource(), setting.mode);
        all += bytes.lock + bytes.unlock;
    }
    return rate(batch, [&] {
        raw.settle(2 * batch);
        raw.round(all, 2 * batch);
    });
}

struct Tally {
    std::size_t cycles = 0;
    std::size_t running = 0;
    bool is_over = false;
    std::string failure;
};

Task<> repeat(Redlock& locks, std::string resource, Tally& tally) {
    ++tally.running;
    while (!tally.is_over) {
        auto lock = co_await locks.async_try_lock(resource, 10s);
        if (!lock) {
            tally.failure = lock.error().message();
            break;
        }
        const auto unlocked = co_await lock->async_unlock();
        if (!unlocked) tally.failure = unlocked.error().message();
        ++tally.cycles;
    }
    --tally.running;
}

Task<> give_up(Redlock& locks, std::string resource, std::chrono::milliseconds wait) {
    const auto lock = co_await locks.async_lock(resource, {.ttl = 10s, .wait = wait});
    static_cast<void>(lock);  // the result does not matter
}

struct Outcome {
    double per_s = 0;
    double allocations = 0;  // per cycle
};

// `run_for` runs the I/O for the given time.
Outcome measure(Tally& tally, const std::function<void(std::chrono::nanoseconds)>& run_for) {
    run_for(window() / 2);
    const std::size_t cycles_before = tally.cycles;
    const std::size_t allocations_before = Allocations::now().count;
    const auto start = SteadyClock::now();
    // A stall may take a whole window.
    do {
        run_for(window());
    } while (tally.cycles == cycles_before && SteadyClock::now() - start < 5s);
    const double elapsed = std::chrono::duration<double>(SteadyClock::now() - start).count();
    const auto cycles = static_cast<double>(tally.cycles - cycles_before);
    const auto allocated = static_cast<double>(Allocations::now().count - allocations_before);
    tally.is_over = true;
    while (tally.running > 0) run_for(1ms);
    if (!tally.failure.empty()) throw std::runtime_error{tally.failure};
    return {cycles / elapsed, allocated / cycles};
}

Outcome coroutines(const Setting& setting, const Options& options) {
    const Nodes nodes{setting.path};
    Redlock locks{nodes.uris(), options};
    Tally tally;
    for (std::size_t i = 0; i < setting.coroutines; ++i) {
        spawn(repeat(locks, Environment::fresh_resource(), tally));
    }
    return measure(tally, [&](std::chrono::nanoseconds time) { locks.run_for(time); });
}

#ifdef REDLOCK_BENCH_ASIO
void repeat(asio::Redlock& locks, const std::string& resource, Tally& tally) {
    locks.async_try_lock(resource, 10s, [&locks, resource, &tally](Result<Lock> granted) {
        auto lock = std::make_shared<Result<Lock>>(std::move(granted));
        if (!lock->has_value()) tally.failure = lock->error().message();
        if (!lock->has_value()) return static_cast<void>(--tally.running);
        locks.async_unlock(**lock, [&locks, resource, &tally, lock](const Result<void>& unlocked) {
            if (!unlocked) tally.failure = unlocked.error().message();
            ++tally.cycles;
            if (tally.is_over) return static_cast<void>(--tally.running);
            repeat(locks, resource, tally);
        });
    });
}

Outcome through_asio(const Setting& setting) {
    const Nodes nodes{setting.path};
    asio::net::io_context context{1};
    asio::Redlock locks{context, nodes.uris(), setting.options()};
    Tally tally;
    tally.running = setting.coroutines;
    for (std::size_t i = 0; i < setting.coroutines; ++i) repeat(locks, Environment::fresh_resource(), tally);
    return measure(tally, [&](std::chrono::nanoseconds time) { context.run_for(time); });
}
#endif

void compare(benchmark::State& state, const Setting& setting) {
    while (state.KeepRunning()) {
        auto& counters = state.counters;
        const double raw = raw_per_s(setting);
        const double pipelined = pipelined_per_s(setting);
        const double by_distance = raw * static_cast<double>(setting.coroutines);  // one cycle at a time each
        counters["raw_per_s"] = raw;
        counters["pipelined_per_s"] =
            setting.path == Path::delayed ? std::min(pipelined, by_distance) : pipelined;
        const Outcome ours = coroutines(setting, setting.options());
        counters["redlock_per_s"] = ours.per_s;
        counters["redlock_allocations"] = ours.allocations;
#ifdef REDLOCK_BENCH_ASIO
        counters["asio_per_s"] = through_asio(setting).per_s;
#endif
    }
}

void add(const Setting& setting) {
    const std::string name = std::string{"async/"} + name_of(setting.path) +
                             (setting.mode == Mode::plain ? "/plain/C" : "/fenced/C") +
                             std::to_string(setting.coroutines);
    add_benchmark(name, [setting](benchmark::State& state) { compare(state, setting); })
        ->Iterations(1)
        ->Unit(benchmark::kMillisecond);
}

// Without notices, Redis 8.4 and Valkey 9 release without a script. A client that does not ask for the
// version keeps the script. On older servers the two are the same.
void measure_native_release(benchmark::State& state) {
    const Setting setting{Path::unix_socket, Mode::plain, 100};
    while (state.KeepRunning()) {
        Options options = setting.options();
        options.notify = false;
        state.counters["native_per_s"] = coroutines(setting, options).per_s;
        options.ask_nodes = false;
        state.counters["script_per_s"] = coroutines(setting, options).per_s;
    }
}

// Measures calls that wait, either for a lock that another client holds or for their turn at the nodes.
void measure_pending(benchmark::State& state) {
    constexpr std::size_t count = 100'000;
    while (state.KeepRunning()) {
        const Nodes nodes{Path::unix_socket};
        Redlock holder{nodes.uris()};
        const auto held = holder.try_lock("held", 1h);
        if (!held) throw std::runtime_error{held.error().message()};
        Redlock locks{nodes.uris()};
        const auto bytes_per_call = [&](const std::string& resource, std::chrono::milliseconds wait) {
            const long long before = Allocations::now().bytes;
            for (std::size_t i = 0; i < count; ++i) spawn(give_up(locks, resource, wait));
            return static_cast<double>(Allocations::now().bytes - before) / count;
        };
        state.counters["bytes_waiting"] = bytes_per_call("held", forever);
        state.counters["bytes_in_turn"] = bytes_per_call(Environment::fresh_resource(), 0ms);
    }
}

}  // namespace

void register_async() {
    add_benchmark("async/pending", measure_pending)->Iterations(1);
    add_benchmark("async/native_release", measure_native_release)->Iterations(1);
    for (const auto mode : {Mode::plain, Mode::fenced}) {
        for (const auto path : {Path::unix_socket, Path::delayed}) {
            for (const std::size_t count : {1U, 100U, 1'000U, 10'000U}) add({path, mode, count});
        }
    }
}

}  // namespace redlock::bench
