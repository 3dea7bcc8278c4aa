// SPDX-License-Identifier: Apache-2.0
// The RedMutex of redis-plus-plus, for compare.py. docs/internals/benchmarks.md explains the settings.
#include <sw/redis++/patterns/redlock.h>
#include <sw/redis++/redis++.h>

#include <chrono>
#include <cstddef>
#include <memory>
#include <random>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "../optimised.hpp"
#include "worker.hpp"

namespace {

using namespace std::chrono_literals;
using Mutex = std::unique_ptr<sw::redis::RedMutex>;

class Client {
   public:
    Client(const std::string& uris, bool is_tuned, int callers) : is_tuned_{is_tuned} {
        sw::redis::ConnectionOptions options;
        sw::redis::ConnectionPoolOptions pool;
        if (is_tuned) {
            if (callers == 1) options.socket_timeout = options.connect_timeout = 50ms;
            pool.size = static_cast<std::size_t>(callers);
            watcher_ = std::make_shared<sw::redis::LockWatcher>();
        }
        std::istringstream list{uris};
        for (std::string uri; std::getline(list, uri, ',');) {
            const std::size_t host = uri.find("://") + 3;
            const std::size_t port = uri.find(':', host);
            options.host = uri.substr(host, port - host);
            options.port = std::stoi(uri.substr(port + 1));
            nodes_.push_back(std::make_shared<sw::redis::Redis>(options, pool));
        }
    }

    Mutex lock(const std::string& resource) {
        auto mutex = std::make_unique<sw::redis::RedMutex>(nodes_.begin(), nodes_.end(), resource, nullptr,
                                                           sw::redis::RedMutexOptions{.ttl = 10s}, watcher_);
        if (is_tuned_) {
            while (!mutex->try_lock())
                std::this_thread::sleep_for(100ms + 1ms * (std::random_device{}() % 200));
        } else {
            mutex->lock();  // sleeps for up to 5 ms before each attempt, and ignores retry_delay
        }
        return mutex;
    }

    static void unlock(Mutex& held) { held->unlock(); }

    void cycle_together(int callers, redlock::bench::Order& order) {
        redlock::bench::cycle_on_threads(*this, callers, order);
    }

   private:
    bool is_tuned_;
    std::vector<std::shared_ptr<sw::redis::Redis>> nodes_;
    std::shared_ptr<sw::redis::LockWatcher> watcher_;  // without one, each mutex starts a thread
};

}  // namespace

int main(int argc, char** argv) {
    redlock::bench::exit_unless_optimised("redlock_compare_redis_plus_plus");
    if (argc != 4) return 2;
    const int callers = std::stoi(argv[2]);
    Client client{argv[3], std::string{argv[1]} == "tuned", callers};
    redlock::bench::run_worker(client, REDIS_PLUS_PLUS_VERSION, callers);
}
