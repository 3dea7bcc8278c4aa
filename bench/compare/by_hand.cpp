// SPDX-License-Identifier: Apache-2.0
// The hand-written lock, for compare.py. It has a connection per thread, and the first argument is the pause
// between two attempts, in milliseconds. If that argument is "pipeline", one thread serves all callers.
#include "by_hand.hpp"

#include <cstddef>
#include <string>
#include <thread>
#include <vector>

#include "../optimised.hpp"
#include "worker.hpp"

namespace {

using redlock::bench::ByHand;
using redlock::bench::Order;

class Client {
   public:
    Client(const std::string& uri, int callers, const std::string& how) : is_pipeline_{how == "pipeline"} {
        for (int i = 0; i < (is_pipeline_ ? 1 : callers); ++i)
            connections_.emplace_back(uri, ByHand::Pause{is_pipeline_ ? 1 : std::stod(how)});
    }

    ByHand::Held lock(const std::string& resource) { return connections_.front().lock(resource); }
    void unlock(const ByHand::Held& held) { connections_.front().unlock(held); }

    void cycle_together(int callers, Order& order) {
        if (is_pipeline_) return pipeline(static_cast<std::size_t>(callers), order);
        std::vector<std::jthread> threads;
        for (ByHand& own : connections_) threads.emplace_back([&] { redlock::bench::cycle(own, order); });
    }

   private:
    /// Each caller waits for its reply before its next request. At most 32 share a write, so that this thread
    /// and the server can work at the same time.
    void pipeline(std::size_t callers, Order& order) {
        ByHand& connection = connections_.front();
        std::vector<ByHand::Held> held(callers);
        const auto for_each_caller = [&](const auto& step) {
            for (std::size_t i = 0; i < callers; ++i) {
                step(held[i]);
                if (i % 32 == 31 || i + 1 == callers) connection.flush();
            }
        };
        for_each_caller([&](ByHand::Held& own) { own = connection.begin_lock(order.begin_lock()); });
        for (bool goes_on = true; goes_on;) {
            for_each_caller([&](const ByHand::Held& own) {
                if (!connection.end_lock()) ++order.failed;
                connection.begin_unlock(own);
            });
            goes_on = order.goes_on();
            for_each_caller([&](ByHand::Held& own) {
                connection.end_unlock();
                if (goes_on) own = connection.begin_lock(order.begin_lock());
            });
        }
    }

    bool is_pipeline_;
    std::vector<ByHand> connections_;
};

}  // namespace

int main(int argc, char** argv) {
    redlock::bench::exit_unless_optimised("redlock_compare_by_hand");
    if (argc != 4) return 2;
    const int callers = std::stoi(argv[2]);
    Client client{argv[3], callers, argv[1]};
    const std::string version = std::to_string(HIREDIS_MAJOR) + '.' + std::to_string(HIREDIS_MINOR) + '.' +
                                std::to_string(HIREDIS_PATCH);
    redlock::bench::run_worker(client, version, callers);
}
