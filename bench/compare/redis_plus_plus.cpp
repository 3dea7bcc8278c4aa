// SPDX-License-Identifier: Apache-2.0
// The RedMutex of redis-plus-plus, for compare.py. Each node may take 50 ms, as with this library.
#include <sw/redis++/patterns/redlock.h>
#include <sw/redis++/redis++.h>

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "../optimised.hpp"
#include "worker.hpp"

using namespace std::chrono_literals;

int main(int argc, char** argv) {
    redlock::bench::exit_unless_optimised("redlock_compare_redis_plus_plus");
    if (argc != 5) return 2;
    std::vector<std::shared_ptr<sw::redis::Redis>> nodes;
    for (const std::string& uri : redlock::bench::uris_in(argv[4])) {
        sw::redis::ConnectionOptions options;
        const std::size_t host = uri.find("://") + 3;
        const std::size_t port = uri.find(':', host);
        options.host = uri.substr(host, port - host);
        options.port = std::stoi(uri.substr(port + 1));
        options.socket_timeout = options.connect_timeout = 50ms;
        nodes.push_back(std::make_shared<sw::redis::Redis>(options));
    }
    std::unique_ptr<sw::redis::RedMutex> mutex;
    const std::string version = REDIS_PLUS_PLUS_VERSION;
    return redlock::bench::run_worker(
        argc, argv, "redis-plus-plus " + version,
        [&](const std::string& resource) {
            sw::redis::RedMutexOptions options;
            options.ttl = 10s;
            mutex =
                std::make_unique<sw::redis::RedMutex>(nodes.begin(), nodes.end(), resource, nullptr, options);
            mutex->lock();
        },
        [&] { mutex->unlock(); });
}
