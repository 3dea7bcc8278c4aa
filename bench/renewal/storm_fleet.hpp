// SPDX-License-Identifier: Apache-2.0
// The clients of the storm: 200 Redlocks that renew 100 locks each. Every tenth also leads an election.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <redlock/leader.hpp>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "support/eventually.hpp"
#include "support/redis_server.hpp"

namespace redlock::bench {

class StormFleet {
   public:
    static constexpr std::size_t size = 200;
    static constexpr int locks_each = 100;

    explicit StormFleet(const std::vector<std::string>& uris) {
        for (std::size_t i = 0; i < size; ++i) hold_locks(clients_.emplace_back(uris));
        for (std::size_t i = 0; i < size; i += 10) elect(clients_[i]);
    }

    [[nodiscard]] Redlock& client(std::size_t turn) { return clients_[turn % size]; }
    [[nodiscard]] std::size_t deposed() const { return deposed_; }
    [[nodiscard]] std::ptrdiff_t lost() const {
        return std::count_if(held_.begin(), held_.end(), [](const Lock& lock) { return !lock.owns_lock(); });
    }

    // Waits until the node has the key of each lock. Asks for one client's keys at a time, to add little
    // load.
    [[nodiscard]] bool comes_to_be_on(test::RedisServer& node, std::chrono::seconds longest) const {
        const auto end = std::chrono::steady_clock::now() + longest;
        for (auto lock = held_.begin(); lock != held_.end();) {
            std::vector<std::string> question{"EXISTS"};
            for (int i = 0; i < locks_each; ++i, ++lock) question.emplace_back(lock->resource());
            while (node.query(question).number() < locks_each) {
                if (std::chrono::steady_clock::now() > end) return false;
                std::this_thread::sleep_for(std::chrono::milliseconds{20});
            }
        }
        return true;
    }

   private:
    // The ttls range from 10 s to 10 min, so renewals go on all the time but cannot do the repair's work.
    void hold_locks(Redlock& locks) {
        for (int i = 0; i < locks_each; ++i) {
            const std::chrono::seconds ttl{10 + 590 * i / (locks_each - 1)};
            const std::string name = "held/" + std::to_string(held_.size());
            held_.push_back(locks.lock(name, {.ttl = ttl, .wait = test::patience, .renew = true}).value());
        }
    }

    void elect(Redlock& locks) {
        const auto lead = [this](const Lock& /*lock*/, const std::stop_token& lost) {
            std::mutex mutex;
            std::unique_lock guard{mutex};
            std::condition_variable_any{}.wait(guard, lost, [] { return false; });
            ++deposed_;
        };
        LeaderElection& election =
            elections_.emplace_back(locks, "leader/" + std::to_string(leaders_.size()), lead,
                                    LeaderOptions{.ttl = std::chrono::seconds{2}});
        leaders_.emplace_back([&election](const std::stop_token& stop) { election.run(stop); });
        if (!test::eventually(test::patience, [&] { return election.is_leader(); }))
            throw std::runtime_error{"a sole candidate does not lead"};
    }

    std::deque<Redlock> clients_;
    std::vector<Lock> held_;
    std::atomic<std::size_t> deposed_{0};
    std::deque<LeaderElection> elections_;
    std::vector<std::jthread> leaders_;
};

}  // namespace redlock::bench
