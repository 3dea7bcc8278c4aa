// SPDX-License-Identifier: Apache-2.0
// Hooks into the simulated network. They replace its random choices and see every message.
#pragma once

#include <cstdint>
#include <span>

#include "sim/clock.hpp"
#include "sim/model.hpp"

namespace redlock::sim {

struct Message;
class SimNode;

/// The two ends of a connection.
struct Ends {
    std::uint32_t client = 0;
    std::uint32_t node = 0;
    std::uint32_t connection = UINT32_MAX;  ///< the default means any connection
};

class Hooks {
   public:
    Hooks() = default;
    Hooks(const Hooks&) = delete;
    Hooks& operator=(const Hooks&) = delete;
    virtual ~Hooks() = default;

    /// Returns how long a message takes from one end to the other.
    [[nodiscard]] virtual Instant delay_of(const Ends& ends, const Message& message) = 0;
    /// Supplies the bytes that clients would otherwise draw at random.
    virtual void fill(std::span<unsigned char> bytes) = 0;

    /// Called when a client sends a message.
    virtual void on_sent(const Ends& ends, const Message& message) = 0;
    /// Called when a node has run a command.
    virtual void on_executed(const Ends& ends, SimNode& node, ModelRedis::Words words,
                             const ModelReply& reply) = 0;
    /// Called when a message reaches a client.
    virtual void on_arrived(const Ends& ends, const Message& message) = 0;
};

}  // namespace redlock::sim
