// SPDX-License-Identifier: Apache-2.0
// Measures what an acquisition costs a node. The test checks the number of commands, but only prints the time
// that the node reports.
#include <gtest/gtest.h>

#include <cstdint>
#include <iostream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "integration/fencing_parts.hpp"
#include "support/cluster.hpp"
#include "support/eventually.hpp"

namespace redlock::test {
namespace {

constexpr std::uint64_t acquisitions = 2'000;

/// One field of a command's line in INFO commandstats, summed over the nodes.
double sum(Cluster& nodes, const std::string& command, const std::string& field) {
    double total = 0;
    for (auto& node : nodes) {
        const std::string line = node.info("commandstats", "cmdstat_" + command);
        const std::size_t at = line.find(field + "=");
        if (at != std::string::npos) total += std::stod(line.substr(at + field.size() + 1));
    }
    return total;
}

/// Acquires many resources and releases none. Returns the number of second round trips.
std::uint64_t acquire_many(Cluster& nodes, Options options) {
    options.meta_prefix.clear();       // the announcement is not a cost per lock
    options.restart_quarantine = 0ms;  // nor is the mark's script, and one witness serves a whole write
    Watched client{nodes.uris(), options};
    // Keep the locks until the end: after detach(), a node that is not connected yet would get no request.
    std::vector<WatchedRedlock::lock_type> held;
    for (std::uint64_t i = 0; i < acquisitions; ++i) {
        auto lock = client.locks.try_lock("cost/" + std::to_string(i), 1h);
        if (!lock) {
            ADD_FAILURE() << lock.error().message();
            break;
        }
        held.push_back(*std::move(lock));
    }
    for (auto& lock : held) lock.detach();
    return client.sent->commits;
}

void print(std::string_view what, Cluster& nodes, const std::string& command) {
    const double calls = sum(nodes, command, "calls");
    std::cout << what << ": " << sum(nodes, command, "usec") / calls << " us of a node's time per acquisition"
              << std::endl;
}

TEST(FencingCost, an_acquisition_is_one_command_to_each_node_with_fencing_and_without) {
    constexpr double requests = 3.0 * acquisitions;
    Cluster fenced{3};
    teach(fenced);
    EXPECT_EQ(acquire_many(fenced, fencing_options()), 0U)
        << "no acquisition should need a second round trip";
    // A login sends one EVALSHA and one EVAL, to find out whether scripts can be run.
    const auto by_name = [](Cluster& nodes) {
        return sum(nodes, "evalsha", "calls") - sum(nodes, "eval", "calls");
    };
    EXPECT_TRUE(eventually(10s, [&] { return by_name(fenced) == requests; }));
    EXPECT_EQ(sum(fenced, "set", "calls"), 2 * requests) << "the script must set the counter and the lock";
    EXPECT_EQ(sum(fenced, "eval", "calls"), 3) << "only the logins should send EVAL";
    print("with fencing, the first of a resource", fenced, "evalsha");

    for (auto& node : fenced) {
        for (std::uint64_t i = 0; i < acquisitions; ++i) node.query({"DEL", "cost/" + std::to_string(i)});
        node.query({"CONFIG", "RESETSTAT"});
    }
    EXPECT_EQ(acquire_many(fenced, fencing_options()), 0U);
    EXPECT_TRUE(eventually(10s, [&] { return by_name(fenced) == requests; }));
    EXPECT_EQ(sum(fenced, "set", "calls"), 2 * requests);
    EXPECT_EQ(sum(fenced, "get", "calls"), requests) << "the script must read the counter once";
    EXPECT_EQ(sum(fenced, "exists", "calls") + sum(fenced, "pttl", "calls"), requests) << "and its PTTL once";
    print("with fencing, the next ones", fenced, "evalsha");

    Cluster plain{3};
    Options options = fencing_options();
    options.fencing = false;
    acquire_many(plain, options);
    EXPECT_TRUE(eventually(10s, [&] { return sum(plain, "set", "calls") == requests; }));
    EXPECT_EQ(by_name(plain), 0);
    EXPECT_EQ(sum(plain, "eval", "calls"), 3) << "only the logins should send EVAL";
    print("without", plain, "set");
}

}  // namespace
}  // namespace redlock::test
