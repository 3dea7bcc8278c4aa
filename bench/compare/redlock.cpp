// SPDX-License-Identifier: Apache-2.0
// This library, for compare.py. If the variable WILLS is set, it has a will in that directory.
#include <chrono>
#include <cstdlib>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>

#include <redlock/will.hpp>

#include "../optimised.hpp"
#include "worker.hpp"

using namespace std::chrono_literals;

int main(int argc, char** argv) {
    redlock::bench::exit_unless_optimised("redlock_compare");
    if (argc != 5) return 2;
    const char* const wills = std::getenv("WILLS");
    redlock::Options options;
    if (wills != nullptr) options.will = redlock::will_in(wills);
    redlock::Redlock locks{std::string_view{argv[4]}, options};
    std::optional<redlock::Lock> held;
    return redlock::bench::run_worker(
        argc, argv,
        wills != nullptr ? "this library " REDLOCK_VERSION " with a will" : "this library " REDLOCK_VERSION,
        [&](const std::string& resource) {
            held.emplace(locks.lock(resource, {.ttl = 10s, .wait = 5s}).value());
        },
        [&] { held->unlock().value(); });
}
