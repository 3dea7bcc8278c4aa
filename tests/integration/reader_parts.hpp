// SPDX-License-Identifier: Apache-2.0
// Shared by the tests of readers and permits.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "integration/waiting_parts.hpp"

namespace redlock::test {

// Three nodes, and three clients that stand for processes.
class ThreeClients : public testing::Test {
   public:
    [[nodiscard]] static Options joining() {
        Options options = notified_only();
        options.pass_limit = 60s;
        return options;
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
};

}  // namespace redlock::test
