// SPDX-License-Identifier: Apache-2.0
// This library with the default options and a thread per caller, for one_server.py. The first argument
// says how a lock is released: "scope" or "unlock".
#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include <redlock/redlock.hpp>

#include "../optimised.hpp"
#include "worker.hpp"

namespace {

using namespace std::chrono_literals;
using redlock::bench::Order;

class Client {
   public:
    Client(std::string_view uris, bool calls_unlock) : locks_{uris}, calls_unlock_{calls_unlock} {}

    redlock::Lock lock(const std::string& resource) { return locks_.try_lock(resource, 10s).value(); }

    void unlock(redlock::Lock& held) const {
        redlock::Lock scoped = std::move(held);
        if (calls_unlock_) scoped.unlock().value();
    }

    void cycle_together(int callers, Order& order) {
        redlock::bench::cycle_on_threads(*this, callers, order);
    }

    /// A destructor sends its release, but does not wait for the answer. The server answers in order, so it
    /// has run all those releases when this returns.
    void finish(Order& order) { lock(order.begin_lock()).unlock().value(); }

   private:
    redlock::Redlock locks_;
    bool calls_unlock_;
};

}  // namespace

int main(int argc, char** argv) {
    redlock::bench::exit_unless_optimised("redlock_compare_production");
    if (argc != 4) return 2;
    Client client{argv[3], std::string_view{argv[1]} == "unlock"};
    redlock::bench::run_worker(client, REDLOCK_VERSION, std::stoi(argv[2]));
}
