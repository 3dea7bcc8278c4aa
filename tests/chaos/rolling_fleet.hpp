// SPDX-License-Identifier: Apache-2.0
// The clients of the rolling faults: holders of every kind that renew their locks, and their rivals.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <deque>
#include <mutex>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "redlock/leader.hpp"
#include "redlock/redlock.hpp"

namespace redlock::chaos {

class Fleet {
   public:
    struct Settings {
        std::chrono::milliseconds ttl{2000};
        std::chrono::milliseconds quarantine{0};
        std::size_t writers = 100;
        bool has_default_timeouts = false;  // otherwise they follow the ttl
    };

    // Takes all locks, and then starts the rivals. Throws if it cannot get a lock.
    Fleet(std::vector<std::string> uris, const Settings& settings);
    Fleet(const Fleet&) = delete;
    Fleet& operator=(const Fleet&) = delete;
    ~Fleet() { end_.request_stop(); }

    // Returns what has gone wrong so far, such as "lost 3 of 100 writers".
    [[nodiscard]] std::vector<std::string> problems() const;
    // Counts the holders, including the leader, whose lost() has not fired.
    [[nodiscard]] std::size_t unaware() const;
    // Releases all locks. Returns true once every waiter has had its turn, which shows that it was waiting.
    [[nodiscard]] bool gives_way();
    // Says who took part.
    [[nodiscard]] std::string description() const;

   private:
    struct Holder {
        std::string kind;
        Lock lock;
        std::stop_token lost;
    };

    Redlock& new_client(Options options = {});
    const Lock& hold(const std::string& kind, Redlock& client, const Resources& resources);
    void hold_writers();
    void hold_readers();
    void hold_permits();
    void elect();
    void start_rivals();

    void wait_for(Redlock& client, const Resources& resources);
    void poll(Redlock& client, const std::stop_token& stop);
    // Call this when a rival has got a lock.
    void on_granted(bool is_still_held);
    [[nodiscard]] bool is_held(std::string_view resource) const;
    [[nodiscard]] std::size_t count(const std::string& kind) const;

    const std::vector<std::string> uris_;
    const Settings settings_;
    mutable std::mutex mutex_;
    std::string first_loss_;  // as the library logs it; guarded by mutex_
    std::deque<Redlock> clients_;
    std::deque<Holder> holders_;  // complete before a rival starts
    std::vector<Resources> awaited_;
    std::vector<Resources> polled_;
    std::deque<LeaderElection> candidates_;  // the first one leads
    std::size_t joined_ = 0;

    std::atomic<bool> is_releasing_{false};
    std::atomic<bool> has_leader_lost_{false};
    std::atomic<std::size_t> second_holders_{0};
    std::atomic<std::size_t> early_grants_{0};  // before the release, but after the holder's loss
    std::atomic<std::size_t> served_{0};        // waiters and standbys that got their lock
    std::atomic<std::size_t> polls_{0};

    std::stop_source end_;
    std::jthread leader_;
    std::jthread poller_;
    std::vector<std::jthread> waiters_;  // and standbys
};

}  // namespace redlock::chaos
