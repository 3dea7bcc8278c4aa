// SPDX-License-Identifier: Apache-2.0
// This library, for compare.py; it also compiles with the last release. If the variable WILLS is
// set, it has a will in that directory.
#include <chrono>
#include <cstdlib>
#include <stop_token>
#include <string>
#include <string_view>

#include <redlock/async.hpp>
#include <redlock/will.hpp>

#include "../optimised.hpp"
#include "worker.hpp"

namespace {

using namespace std::chrono_literals;
using redlock::bench::Order;

class Client {
   public:
    Client(std::string_view uris, const redlock::Options& options) : locks_{uris, options} {}

    redlock::Lock lock(const std::string& resource) { return locks_.lock(resource, how_).value(); }
    static void unlock(redlock::Lock& held) { held.unlock().value(); }

    /// The callers are coroutines on one thread, like those of Node.js.
    void cycle_together(int callers, Order& order) {
        std::stop_source ended;
        int running = callers;
        for (int i = 0; i < callers; ++i) redlock::spawn(caller(order, running, ended));
        locks_.run(ended.get_token());
    }

   private:
    redlock::Task<> caller(Order& order, int& running, std::stop_source& ended) {
        while (order.goes_on()) {
            const std::string resource = order.begin_lock();
            auto held = co_await locks_.async_lock(resource, how_);
            bool is_done = held.has_value();
            if (is_done) is_done = (co_await held->async_unlock()).has_value();
            if (!is_done) ++order.failed;
        }
        if (--running == 0) ended.request_stop();
    }

    redlock::Redlock locks_;
    redlock::LockOptions how_{.ttl = 10s, .wait = 1min};
};

}  // namespace

int main(int argc, char** argv) {
    redlock::bench::exit_unless_optimised("redlock_compare");
    if (argc != 4) return 2;
    redlock::Options options;
    if (const char* const wills = std::getenv("WILLS")) options.will = redlock::will_in(wills);
    Client client{argv[3], options};
    redlock::bench::run_worker(client, REDLOCK_VERSION, std::stoi(argv[2]));
}
