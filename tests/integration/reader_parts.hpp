// SPDX-License-Identifier: Apache-2.0
// Shared by the tests of readers and permits.
#pragma once

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "integration/waiting_parts.hpp"
#include "redlock/observer.hpp"

namespace redlock::test {

// Three nodes, and three clients that stand for processes.
class ThreeClients : public testing::Test {
   public:
    [[nodiscard]] static Options joining() {
        Options options = notified_only();
        options.pass_limit = 60s;
        return options;
    }

    // Like joining(), for a client whose calls have_waited() counts.
    [[nodiscard]] Options counting_waits() {
        Options options = joining();
        options.observer =
            log_to([this](Level, std::string_view line) { waits_ += line.starts_with("must wait") ? 1 : 0; },
                   Level::debug);
        return options;
    }

    // Returns true once that many calls have begun to wait. The nodes do not show a call that waits locally.
    [[nodiscard]] bool have_waited(int calls) const {
        return eventually(patience, [&] { return waits_ == calls; });
    }

    // Returns true once `holds` is true of every node.
    template <class Predicate>
    [[nodiscard]] bool on_every_node(const Predicate& holds) {
        return eventually(patience, [&] {
            for (RedisServer& node : cluster) {
                if (!holds(node)) return false;
            }
            return true;
        });
    }

    [[nodiscard]] bool lasts(const std::string& key, std::chrono::milliseconds least,
                             std::chrono::milliseconds most) {
        return on_every_node([&](RedisServer& node) {
            const auto left = node.pttl(key);
            return left && *left >= least && *left <= most;
        });
    }

    void on_all(const std::vector<std::string>& command) {
        for (RedisServer& node : cluster) node.query(command);
    }

    Cluster cluster{3};
    Redlock a = connect_to(cluster, joining());
    Redlock b = connect_to(cluster, joining());
    Redlock c = connect_to(cluster, joining());

   protected:
    void SetUp() override {
        for (Redlock* locks : {&a, &b, &c}) static_cast<void>(locks->check());  // connects to every node
    }

   private:
    std::atomic<int> waits_{0};
};

}  // namespace redlock::test
