// SPDX-License-Identifier: Apache-2.0
// The functions with which each source file registers its benchmarks.
#pragma once

#include <benchmark/benchmark.h>

#include <exception>
#include <optional>
#include <string>
#include <utility>

namespace redlock::bench {

// Registers a benchmark that measures real time. If `measure` throws, that benchmark fails and the others
// continue.
template <class Measure>
auto* add_benchmark(const std::string& name, Measure measure) {
    const auto run = [measure = std::move(measure)](benchmark::State& state) {
        try {
            measure(state);
        } catch (const std::exception& failure) {
            state.SkipWithError(failure.what());
        }
    };
    return benchmark::RegisterBenchmark(name.c_str(), run)->UseRealTime();
}

void register_async();
void register_leases();
void register_lock_unlock();
void register_passing();
void register_readers();
void register_threads();
void register_tls();
void register_contention();

// If this program was started as a contender, runs as one and returns the exit status.
[[nodiscard]] std::optional<int> run_contender(int argc, char** argv);

}  // namespace redlock::bench
