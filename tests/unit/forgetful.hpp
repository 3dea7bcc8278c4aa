// SPDX-License-Identifier: Apache-2.0
// A fixture for the default quarantine: nodes with old marks, and a client that the test drives.
#pragma once

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <string>

#include "redlock/events.hpp"
#include "unit/hand_driven.hpp"

namespace redlock::test {

// The observer's thread fills this in.
struct QuarantineEvents final : Observer {
    void on_reclaimed(const ReclaimedEvent& /*event*/) override { ++reclaims; }
    void on_lost(const LostEvent& event) override {
        ++(event.reason == LostEvent::Reason::unconfirmed ? doubts : other_losses);
    }

    std::atomic<int> reclaims = 0;
    std::atomic<int> doubts = 0;
    std::atomic<int> other_losses = 0;
};

template <std::size_t NodeCount>
struct Forgetful : testing::Test {
    using LeasePtr = HandDriven::LeasePtr;

    // Tries a new name once, and does not wait for a pause.
    [[nodiscard]] Result<LeasePtr> attempt() {
        return result_of(client.start_lock(std::to_string(++names), {.ttl = 10s, .wait_unreachable = 0s}));
    }

    [[nodiscard]] Result<void> extend(const LeasePtr& lease, std::chrono::milliseconds ttl = 10s) {
        return result_of(client.start_extend(lease, ttl));
    }

    [[nodiscard]] Result<void> unlock(const LeasePtr& lease) { return result_of(client.start_unlock(lease)); }

    template <class T>
    [[nodiscard]] T result_of(const HandDriven::StartedPtr<T>& call) {
        while (!call->is_done) client.pass(1ms);
        client.pass(5ms);  // for the requests that follow
        return call->task.take();
    }

    [[nodiscard]] Nanoseconds owned_for(const LeasePtr& lease) const {
        return lease->owned_for(world.clock.point());
    }

    // Sets the mark of a node, as another client would have done `age` ago.
    void put_mark(std::size_t node, std::chrono::milliseconds age, const std::string& rest = "0 -") {
        const std::string since = std::to_string(world.clock.wall_us() / 1000 - age.count());
        const std::string run_id = world[node]->info.run_id;
        world.execute(node, {"SET", "redlock-since", since + " " + run_id + " " + rest});
    }

    [[nodiscard]] Options observed() const {
        Options options = guarded_options();
        options.observer = events;
        options.watch_interval = 0s;  // only the quarantine shall notice a loss
        return options;
    }

    const std::shared_ptr<QuarantineEvents> events = std::make_shared<QuarantineEvents>();
    World world{NodeCount};
    HandDriven client{world, observed(), HandDriven::Begins::cold};
    int names = 0;
};

}  // namespace redlock::test
