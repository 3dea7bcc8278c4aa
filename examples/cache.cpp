// SPDX-License-Identifier: Apache-2.0
// Computes a cached value once, however many processes miss it together:  cache URI,URI,... DATA_URI

#include <unistd.h>

#include <exception>
#include <iostream>
#include <string>
#include <thread>

#include <redlock/production.hpp>

#include "support/redis.hpp"

using namespace std::chrono_literals;

namespace {

std::string compute() {
    std::cout << "computing" << std::endl;
    std::this_thread::sleep_for(300ms);
    return "the report of process " + std::to_string(::getpid());
}

std::string cached(redlock::Redlock& locks, example::Redis& cache, const std::string& key) {
    if (auto value = cache.get(key)) return *value;  // a hit needs no lock

    const auto lock = locks.lock(key + "/lock", {.ttl = 10s, .wait = 1min, .renew = true}).value();
    if (auto value = cache.get(key)) return *value;  // an earlier holder has computed it meanwhile

    std::string value = compute();
    // If the lock is lost, a later holder may have stored a newer value.
    if (lock.owns_lock()) cache.run("SET %s %s EX 60", key, value);
    return value;
}

}  // namespace

int main(int argc, char** argv) try {
    if (argc != 3) return std::cerr << "usage: cache URI,URI,... DATA_URI   (the nodes, and the cache)\n", 2;
    redlock::Redlock locks{redlock::Settings::from({{"nodes", argv[1]}})};
    example::Redis cache{redlock::Endpoint{argv[2]}};
    std::cout << cached(locks, cache, "example/cache") + '\n';
} catch (const std::exception& error) {
    return std::cerr << std::string{error.what()} + '\n', 1;
}
