// SPDX-License-Identifier: Apache-2.0
// Shared by the tests of holding: options for a slow machine, and a client that competes for the lock.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "redlock/redlock.hpp"
#include "support/cluster.hpp"
#include "support/eventually.hpp"
#include "support/got.hpp"

namespace redlock::test {

using namespace std::chrono_literals;

// For a lease that may expire at any moment. A stall can fail an attempt, so the call waits.
inline const LockOptions expiring_soon{.ttl = 300ms, .wait = patience};

// For a lease that must last. Its renewal is due after a third of the ttl, and may be late by the rest.
constexpr auto renewed_ttl = 2s;
inline const LockOptions renewing{.ttl = renewed_ttl, .wait = patience, .renew = true};

// Returns true once a renewal that began after `since` has succeeded, or false if the lock is lost.
[[nodiscard]] inline bool is_renewed(const Lock& lock, LeaseClock::time_point since = LeaseClock::now()) {
    const auto has_ended = [&] { return lock.expires_at() - since > renewed_ttl || !lock.owns_lock(); };
    return eventually(patience, has_ended) && lock.owns_lock();
}

// Sets quick reconnects. A stall does not reach the default; a test that waits for hung nodes passes less.
[[nodiscard]] inline Options holding_options(std::chrono::milliseconds node_timeout = 5s) {
    return {.node_timeout = node_timeout, .reconnect_max = 20ms};
}

// Nodes, and a client that uses them.
struct Nodes {
    explicit Nodes(std::size_t count, const Options& client = holding_options(),
                   const ServerOptions& server = {})
        : cluster{count, server}, locks{cluster.uris(), client} {}

    // Locks, and waits until every node has the key; lock() itself returns when a quorum has granted.
    [[nodiscard]] Lock hold_everywhere(const LockOptions& how) {
        auto lock = locks.lock("name", how).value();
        const auto is_everywhere = [this] {
            static_cast<void>(locks.inspect("another"));
            return cluster.count_holding("name") == cluster.size();
        };
        if (!eventually(patience, is_everywhere)) {
            throw std::runtime_error("some node was never given the key");
        }
        return lock;
    }

    Cluster cluster;
    Redlock locks;
};

// Returns true if the predicate stays false for all of `time`.
template <class Predicate>
[[nodiscard]] bool never_within(std::chrono::milliseconds time, Predicate&& predicate) {
    return !eventually(time, std::forward<Predicate>(predicate));
}

// Another client that keeps trying until it gets the lock, and then keeps it. At that moment it checks
// whether the first holder still believes that it holds the lock.
class Contender {
   public:
    Contender(const std::vector<std::string>& uris, std::string resource, std::function<bool()> is_held,
              std::optional<std::chrono::milliseconds> quarantine = {})
        : locks_{uris, options_with(quarantine)},
          resource_{std::move(resource)},
          is_held_{std::move(is_held)},
          thread_{[this] { contend(); }} {}
    Contender(const Contender&) = delete;
    Contender& operator=(const Contender&) = delete;
    ~Contender() { give_up(); }

    void give_up() {
        is_over_ = true;
        if (thread_.joinable()) thread_.join();
    }

    [[nodiscard]] unsigned attempts() const noexcept { return attempts_; }
    [[nodiscard]] bool is_in() const noexcept { return is_in_; }
    // Returns true if it got the lock while the first holder still held it.
    [[nodiscard]] bool was_second_holder() const noexcept { return was_second_; }
    // Call only if is_in().
    [[nodiscard]] std::uint64_t fencing_token() const { return lock_->fencing_token(); }

   private:
    [[nodiscard]] static Options options_with(std::optional<std::chrono::milliseconds> quarantine) {
        Options options = holding_options();
        options.restart_quarantine = quarantine;
        return options;
    }
    void contend() {
        static_cast<void>(eventually(10min, [this] { return is_over_ || try_once(); }));
    }
    bool try_once() {
        auto result = locks_.try_lock(resource_, 30s);
        ++attempts_;
        if (!result) return false;
        was_second_ = is_held_();
        lock_ = *std::move(result);
        is_in_ = true;
        return true;
    }

    Redlock locks_;
    std::string resource_;
    std::function<bool()> is_held_;
    std::optional<Lock> lock_;
    std::atomic<bool> is_over_{false};
    std::atomic<bool> is_in_{false};
    std::atomic<bool> was_second_{false};
    std::atomic<unsigned> attempts_{0};
    std::thread thread_;
};

}  // namespace redlock::test
