// SPDX-License-Identifier: Apache-2.0
// This library, for compare.py.
#include <chrono>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>

#include <redlock/redlock.hpp>

#include "../optimised.hpp"
#include "worker.hpp"

using namespace std::chrono_literals;

int main(int argc, char** argv) {
    redlock::bench::exit_unless_optimised("redlock_compare");
    if (argc != 5) return 2;
    redlock::Redlock locks{std::string_view{argv[4]}};
    std::optional<redlock::Lock> held;
    return redlock::bench::run_worker(
        argc, argv, "this library " REDLOCK_VERSION,
        [&](const std::string& resource) {
            held.emplace(locks.lock(resource, {.ttl = 10s, .wait = 5s}).value());
        },
        [&] { held->unlock().value(); });
}
