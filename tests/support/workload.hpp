// SPDX-License-Identifier: Apache-2.0
// Threads that take, hold and release a few names without pause, and a judge of what they see.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <random>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "redlock/redlock.hpp"
#include "support/eventually.hpp"

namespace redlock::test {

// Thread-safe. It must outlive its clients.
class Workload {
   public:
    using Clock = std::chrono::steady_clock;

    struct Settings {
        std::vector<std::string> names;
        std::chrono::milliseconds ttl;
        std::chrono::milliseconds longest_hold;  // one lock in eight is held for up to this time
        std::size_t threads = 3;                 // per client
    };
    struct Verdict {
        std::size_t granted = 0;
        std::size_t overlaps = 0;  // grants while another holder's lock was valid
        std::size_t tokens_out_of_order = 0;
        std::size_t lost = 0;
        std::size_t lost_after_renewal = 0;   // of those, the locks that had outlived their first ttl
        std::size_t lost_on_bare_quorum = 0;  // of those, the locks that a node had denied (R12)
        Clock::duration longest_pause{0};     // between two grants of one name, while nobody held it
    };
    // Stands for one process. Its destructor releases its locks, and ends it.
    using Client = std::vector<std::jthread>;

    explicit Workload(Settings settings) : settings_{std::move(settings)} {}

    // `Locks` has a lock() like that of Redlock.
    template <class Locks>
    [[nodiscard]] Client start(Locks locks) {
        return start(std::make_shared<Locks>(std::move(locks)));
    }
    template <class Locks>
    [[nodiscard]] Client start(const std::shared_ptr<Locks>& shared) {
        Client threads;
        for (std::size_t i = 0; i < settings_.threads; ++i) {
            threads.emplace_back([this, shared](const std::stop_token& stop) {
                std::minstd_rand random{std::random_device{}()};
                while (!stop.stop_requested()) {
                    const std::string& name = settings_.names[random() % settings_.names.size()];
                    const auto lock = shared->lock(
                        name, {.ttl = settings_.ttl, .wait = forever, .renew = true, .stop = stop});
                    if (lock) hold(name, *lock, random() % 8 == 0 ? random() % 1000 : 0, stop);
                }
            });
        }
        return threads;
    }

    [[nodiscard]] Verdict verdict() const {
        const std::lock_guard guard{mutex_};
        return verdict_;
    }
    // Starts measuring the pauses from now.
    void forget_pauses() {
        const std::lock_guard guard{mutex_};
        verdict_.longest_pause = {};
        for (auto& [name, state] : states_) state.freed_at = Clock::now();
    }
    // Waits for more grants.
    [[nodiscard]] bool goes_on(std::size_t grants = 20) const {
        const std::size_t before = verdict().granted;
        return eventually(3 * patience, [&] { return verdict().granted >= before + grants; });
    }

   private:
    struct State {
        std::vector<const Lock*> holders{};
        std::uint64_t fencing_token = 0;
        Clock::time_point freed_at = Clock::now();
    };

    void hold(const std::string& name, const Lock& lock, std::size_t per_mille, const std::stop_token& stop) {
        const Clock::time_point began = enter(name, lock);
        const Clock::time_point until = began + settings_.longest_hold * static_cast<int>(per_mille) / 1000;
        Clock::time_point held_at = began;
        do {
            std::this_thread::sleep_for(std::chrono::milliseconds{2});  // the work
            if (const auto now = Clock::now(); lock.owns_lock()) held_at = now;
        } while (Clock::now() < until && lock.owns_lock() && !stop.stop_requested());
        const bool is_lost = !lock.owns_lock();
        const bool is_lost_after_renewal = is_lost && held_at - began > settings_.ttl;
        const bool is_lost_on_bare_quorum = is_lost_after_renewal && was_denied(lock);
        const std::lock_guard guard{mutex_};
        std::erase(states_[name].holders, &lock);
        states_[name].freed_at = Clock::now();
        if (is_lost) ++verdict_.lost;
        if (is_lost_after_renewal) ++verdict_.lost_after_renewal;
        if (is_lost_on_bare_quorum) ++verdict_.lost_on_bare_quorum;
    }

    [[nodiscard]] static bool was_denied(const Lock& lock) {
        const std::vector<NodeReport> nodes = lock.nodes();
        return std::any_of(nodes.begin(), nodes.end(),
                           [](const NodeReport& node) { return node.vote == Vote::denied; });
    }

    Clock::time_point enter(const std::string& name, const Lock& lock) {
        const std::lock_guard guard{mutex_};
        const Clock::time_point now = Clock::now();
        State& state = states_[name];
        const bool is_held = std::any_of(state.holders.begin(), state.holders.end(),
                                         [](const Lock* other) { return other->owns_lock(); });
        if (lock.owns_lock()) {  // this thread may have been held up for a whole ttl
            ++verdict_.granted;
            if (is_held) ++verdict_.overlaps;
            if (std::exchange(state.fencing_token, lock.fencing_token()) >= lock.fencing_token())
                ++verdict_.tokens_out_of_order;
            verdict_.longest_pause = std::max(verdict_.longest_pause, now - state.freed_at);
        }
        state.holders.push_back(&lock);
        return now;
    }

    const Settings settings_;
    mutable std::mutex mutex_;  // guards what follows
    std::map<std::string, State> states_;
    Verdict verdict_;
};

}  // namespace redlock::test
