// SPDX-License-Identifier: Apache-2.0
// Holds locks with a will until it is killed, for check_wills.sh. With SHARDS, the URIs are those of
// clusters.
//
//   [CAPACITY=N] redlock_will_holder URI,URI,... DIRECTORY NAME [SHARDS]
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <exception>
#include <iostream>
#include <string>

#include <redlock/shards.hpp>
#include <redlock/will.hpp>

namespace {

template <class Locks>
[[noreturn]] void hold(Locks locks, const char* name) {
    using namespace std::chrono_literals;
    const redlock::Lock lock = locks.lock(name, {.ttl = 10min, .wait = 10min}).value();
    std::cout << "holds" << std::endl;
    for (;;) ::pause();
}

}  // namespace

int main(int argc, char** argv) try {
    if (argc < 4) return 2;
    redlock::WillOptions will;
    if (const char* const capacity = std::getenv("CAPACITY"))
        will.capacity = static_cast<std::uint32_t>(std::stoul(capacity));
    const redlock::Options options{.will = redlock::will_in(argv[2], will)};
    if (argc == 4) hold(redlock::Redlock{argv[1], options}, argv[3]);
    hold(redlock::Shards::over_tags(argv[1], std::stoul(argv[4]), options), argv[3]);
} catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
}
