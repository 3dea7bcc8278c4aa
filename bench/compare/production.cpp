// SPDX-License-Identifier: Apache-2.0
// This library with the default options, for one_server.py. The first argument is "coroutines", or says how a
// thread releases its lock: "scope" or "unlock".
#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include <redlock/redlock.hpp>

#include "../optimised.hpp"
#include "../together.hpp"
#include "worker.hpp"

namespace {

using namespace std::chrono_literals;
using redlock::bench::Order;

class Client {
   public:
    Client(std::string_view uris, std::string_view way)
        : locks_{uris}, calls_unlock_{way == "unlock"}, has_coroutines_{way == "coroutines"} {}

    redlock::Lock lock(const std::string& resource) { return locks_.try_lock(resource, 10s).value(); }

    void unlock(redlock::Lock& held) const {
        redlock::Lock scoped = std::move(held);
        if (calls_unlock_) scoped.unlock().value();
    }

    void cycle_together(int callers, Order& order) {
        if (!has_coroutines_) return redlock::bench::cycle_on_threads(*this, callers, order);
        redlock::bench::run_together(
            locks_, static_cast<std::size_t>(callers), [&](std::size_t) -> redlock::Task<> {
                while (order.goes_on()) {
                    const std::string resource = order.begin_lock();
                    redlock::Lock held = (co_await locks_.async_try_lock(resource, 10s)).value();
                    (co_await held.async_unlock()).value();
                }
            });
    }

    /// A destructor sends its release, but does not wait for the answer. The server answers in order, so it
    /// has run all those releases when this returns.
    void finish(Order& order) { lock(order.begin_lock()).unlock().value(); }

   private:
    redlock::Redlock locks_;
    bool calls_unlock_;
    bool has_coroutines_;
};

}  // namespace

int main(int argc, char** argv) {
    redlock::bench::exit_unless_optimised("redlock_compare_production");
    if (argc != 4) return 2;
    Client client{argv[3], argv[1]};
    redlock::bench::run_worker(client, REDLOCK_VERSION, std::stoi(argv[2]));
}
