// SPDX-License-Identifier: Apache-2.0
// The nodes and the faults that affect them. Each node is a server behind its own proxy.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "chaos/plan.hpp"
#include "chaos/settings.hpp"
#include "support/cluster.hpp"
#include "support/delay_proxy.hpp"

namespace redlock::chaos {

class Nodes {
   public:
    Nodes();

    // Returns the addresses of the proxies, which the clients connect to.
    [[nodiscard]] std::vector<std::string> uris() const;

    // Sets the longest time for which clients will keep a restarted node from voting.
    void set_quarantine(std::chrono::milliseconds quarantine);

    void begin(const Fault& fault);
    void end(const Fault& fault);
    // Undoes whatever remains of any fault.
    void heal();

    // Counts the nodes that have a fault or are in the quarantine after one.
    [[nodiscard]] std::size_t in_trouble() const;
    // "1 SIGSTOP, 4 flood"
    [[nodiscard]] std::string troubles() const;
    // Returns the remaining keys of locks and queues. Call it only when all nodes are healthy.
    [[nodiscard]] std::vector<std::string> keys_left();
    // If a server has exited without being killed, returns its number and the tail of its log.
    [[nodiscard]] std::optional<std::string> ended_by_itself();

   private:
    struct Node {
        std::unique_ptr<test::DelayProxy> proxy;
        std::optional<FaultKind> fault;
        Nanoseconds well_at = 0;
        std::vector<std::jthread> flooders;
    };

    void begin(std::size_t node, const Fault& fault);
    void end(std::size_t node, FaultKind kind);

    test::Cluster servers_;
    std::array<Node, node_count> nodes_;
    std::chrono::milliseconds quarantine_{0};
};

}  // namespace redlock::chaos
