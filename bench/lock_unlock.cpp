// SPDX-License-Identifier: Apache-2.0
// Measures the latency of lock + unlock in one thread against its lower bound: N = 1, 3, 5, 9; near and far;
// with one and two of five nodes hung. It also measures a lock that ends with its scope. The contenders take
// turns within one benchmark, a few cycles each, so that a slow moment of the machine affects both.
#include <benchmark/benchmark.h>

#include <chrono>
#include <cstddef>
#include <memory>
#include <redlock/events.hpp>
#include <redlock/redlock.hpp>
#include <redlock/will.hpp>
#include <stdexcept>
#include <string>
#include <utility>

#include "benchmarks.hpp"
#include "environment.hpp"
#include "latency.hpp"
#include "raw_sockets.hpp"
#include "support/will_folder.hpp"

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;

struct Setting {
    Path path = Path::unix_socket;
    Mode mode = Mode::plain;
    std::size_t nodes = 5;
    std::size_t hung = 0;

    [[nodiscard]] std::string name() const {
        return std::string{"lock_unlock/"} + name_of(path) +
               (mode == Mode::plain ? "/plain/N" : "/fenced/N") + std::to_string(nodes) + "/hung" +
               std::to_string(hung);
    }
};

class RawContender {
   public:
    explicit RawContender(const Setting& setting)
        : nodes_(Environment::instance().uris(setting.path, setting.nodes)),
          bytes_(CycleBytes::of(Environment::fresh_resource(), setting.mode)) {}

    void cycle() {
        nodes_.round(bytes_.lock);
        nodes_.round(bytes_.unlock);
    }

   private:
    RawNodes nodes_;
    CycleBytes bytes_;
};

class LibraryContender {
   public:
    explicit LibraryContender(const Setting& setting, Options options = {})
        : locks_(Environment::instance().uris(setting.path, setting.nodes),
                 in_mode(setting, std::move(options))),
          resource_(Environment::fresh_resource()) {}

    void cycle() {
        auto lock = locks_.try_lock(resource_, 10s).value();
        if (!lock.unlock()) throw std::runtime_error("unlock was not confirmed");
    }
    void scope() { const auto lock = locks_.try_lock(resource_, 10s).value(); }

   private:
    static Options in_mode(const Setting& setting, Options options) {
        options.fencing = setting.mode == Mode::fenced;
        return options;
    }

    Redlock locks_;
    std::string resource_;
};

void report(benchmark::State& state, const Latencies& raw, const Latencies& library) {
    const auto raw_sorted = Latencies::sorted({raw});
    const auto library_sorted = Latencies::sorted({library});
    state.counters["raw_p50_us"] = quantile(raw_sorted, 0.50);
    state.counters["raw_p99_us"] = quantile(raw_sorted, 0.99);
    state.counters["redlock_p50_us"] = quantile(library_sorted, 0.50);
    state.counters["redlock_p99_us"] = quantile(library_sorted, 0.99);
    state.counters["ratio"] = quantile(library_sorted, 0.50) / quantile(raw_sorted, 0.50);
}

void measure(benchmark::State& state, const Setting& setting) {
    const int turn = setting.path == Path::delayed ? 4 : 32;
    RawContender raw{setting};
    LibraryContender library{setting};
    // Warm up while no node hangs, so that the connections exist and the scripts are loaded.
    for (int i = 0; i < turn; ++i) {
        raw.cycle();
        library.cycle();
    }
    const HungNodes hung{setting.hung};
    Latencies raw_latencies;
    Latencies library_latencies;
    while (state.KeepRunning()) {
        take_turn(turn, raw_latencies, 0us, [&] { raw.cycle(); });
        take_turn(turn, library_latencies, 0us, [&] { library.cycle(); });
    }
    report(state, raw_latencies, library_latencies);
}

// As in most programs, the thread does something else between locks, so each release is over before the next
// lock.
void measure_scopes(benchmark::State& state, const Setting& setting) {
    const auto rest = setting.path == Path::delayed ? 2ms : 200us;
    LibraryContender library{setting};
    Latencies unlocked;
    Latencies scoped;
    while (state.KeepRunning()) {
        take_turn(8, unlocked, rest, [&] { library.cycle(); });
        take_turn(8, scoped, rest, [&] { library.scope(); });
    }
    const double unlocked_us = quantile(Latencies::sorted({unlocked}), 0.50);
    const double scoped_us = quantile(Latencies::sorted({scoped}), 0.50);
    state.counters["unlocked_p50_us"] = unlocked_us;
    state.counters["scoped_p50_us"] = scoped_us;
    state.counters["ratio"] = scoped_us / unlocked_us;
}

// Measures what the `changed` options cost. `word` names the two counters, as in observed and unobserved.
void measure_option(benchmark::State& state, const Setting& setting, const Options& changed,
                    const std::string& word, const Options& base = {}) {
    LibraryContender plain{setting, base};
    LibraryContender other{setting, changed};
    Latencies without;
    Latencies with;
    while (state.KeepRunning()) {
        take_turn(32, without, 0us, [&] { plain.cycle(); });
        take_turn(32, with, 0us, [&] { other.cycle(); });
    }
    const double without_us = quantile(Latencies::sorted({without}), 0.50);
    const double with_us = quantile(Latencies::sorted({with}), 0.50);
    state.counters["un" + word + "_p50_us"] = without_us;
    state.counters[word + "_p50_us"] = with_us;
    state.counters["ratio"] = with_us / without_us;
}

// The observer does nothing.
void measure_observer(benchmark::State& state, const Setting& setting) {
    Options options;
    options.observer = std::make_shared<Observer>();
    measure_option(state, setting, options, "observed", {.observer = nullptr});
}

void measure_will(benchmark::State& state, std::size_t nodes, const test::TemporaryDirectory& folder) {
    Options options;
    options.will = will_in(folder.path());
    measure_option(state, {Path::unix_socket, Mode::fenced, nodes}, options, "covered");
}

void add(const Setting& setting) {
    add_benchmark(setting.name(), [setting](benchmark::State& state) {
        measure(state, setting);
    })->Unit(benchmark::kMicrosecond);
}

}  // namespace

void register_lock_unlock() {
    for (const std::size_t nodes : {1U, 5U}) {
        add_benchmark("will/unix/N" + std::to_string(nodes), [=](benchmark::State& state) {
            measure_will(state, nodes, test::WillFolder{});
        })->Unit(benchmark::kMicrosecond);
        if (redlock::detail::why_unsuitable("/var/tmp")) continue;  // as in a container
        add_benchmark("will/disk/N" + std::to_string(nodes), [=](benchmark::State& state) {
            measure_will(state, nodes, test::TemporaryDirectory{"/var/tmp"});
        })->Unit(benchmark::kMicrosecond);
    }
    for (const auto mode : {Mode::plain, Mode::fenced}) {
        for (const auto path : {Path::unix_socket, Path::delayed}) {
            for (const std::size_t nodes : {1U, 3U, 5U, 9U}) add({path, mode, nodes, 0});
            for (const std::size_t hung : {1U, 2U}) add({path, mode, 5, hung});
        }
        add({Path::tcp, mode, 5, 0});
        const char* const observed = mode == Mode::plain ? "observer/unix/plain" : "observer/unix/fenced";
        add_benchmark(observed, [=](benchmark::State& state) {
            measure_observer(state, {Path::unix_socket, mode});
        })->Unit(benchmark::kMicrosecond);
        for (const auto path : {Path::unix_socket, Path::delayed}) {
            const auto name =
                std::string{"scope/"} + name_of(path) + (mode == Mode::plain ? "/plain" : "/fenced");
            add_benchmark(name, [=](benchmark::State& state) {
                measure_scopes(state, {path, mode});
            })->Unit(benchmark::kMicrosecond);
        }
    }
}

}  // namespace redlock::bench
