// SPDX-License-Identifier: Apache-2.0
// Shared by the tests of clusters and of lists that change.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "integration/fixture.hpp"
#include "support/recorder.hpp"
#include "support/workload.hpp"

namespace redlock::test {

[[nodiscard]] inline Options quarantined_for(std::chrono::milliseconds time) {
    Options options = patient();
    options.connect_timeout = 10s;
    options.restart_quarantine = time;
    return options;
}

[[nodiscard]] inline std::optional<Finding> finding_of(Redlock& locks, Finding::Code code) {
    const CheckReport report = locks.check().value();
    const auto found = std::find_if(report.findings.begin(), report.findings.end(),
                                    [=](const Finding& finding) { return finding.code == code; });
    return found == report.findings.end() ? std::nullopt : std::optional{*found};
}

// Waits until all nodes are connected and out of quarantine.
[[nodiscard]] inline bool all_vote(Redlock& locks) {
    return eventually(3 * patience, [&] {
        const std::vector<NodeStatus> nodes = locks.nodes();
        if (std::all_of(nodes.begin(), nodes.end(),
                        [](const NodeStatus& node) { return node.state == NodeStatus::State::up; }))
            return true;
        std::this_thread::sleep_for(20ms);  // each look asks all nodes
        return false;
    });
}

// Waits until a server reports this uptime.
[[nodiscard]] inline bool has_run_for(RedisServer& server, std::chrono::seconds time) {
    return eventually(patience,
                      [&] { return std::stoi(server.info("server", "uptime_in_seconds")) >= time.count(); });
}

// Also records "other list: dangerous" and "other list: harmless".
class ListRecorder : public Recorder {
   public:
    void on_other_list(const OtherListEvent& event) override {
        add(std::string{"other list: "} + (event.allows_two_holders ? "dangerous " : "harmless ") +
            event.client);
    }
};

// If a node fails without warning, a lock on a bare quorum may be lost (R12).
inline void expect_sound(const Workload& load, bool nodes_fail = false) {
    const Workload::Verdict verdict = load.verdict();
    EXPECT_GT(verdict.granted, 0U);
    EXPECT_EQ(verdict.overlaps, 0U);
    EXPECT_EQ(verdict.tokens_out_of_order, 0U);
    EXPECT_EQ(verdict.lost_after_renewal, nodes_fail ? verdict.lost_on_bare_quorum : 0U);
}

}  // namespace redlock::test
