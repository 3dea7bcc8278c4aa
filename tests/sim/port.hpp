// SPDX-License-Identifier: Apache-2.0
// A client's end of its connection to one node. It connects on demand and backs off after failures.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string_view>
#include <utility>

#include "sim/network.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

struct Port {
    enum class Stage : std::uint8_t { down, connecting, up };

    Stage stage = Stage::down;
    ConnectionId connection = no_connection;
    Instant opened_at{0};
    Instant connect_by{0};
    Instant failed_at{0};
    Instant failure_took{0};
    Instant retry_at{0};
    unsigned failures = 0;          ///< since the last answered request
    bool has_answered = false;      ///< on this connection
    bool may_connect_soon = false;  ///< as Backoff::is_clear() decides

    /// Connects, and subscribes if a channel is given.
    void open(Network& network, std::uint32_t client, std::uint32_t node, std::string_view channel = {}) {
        stage = Stage::connecting;
        may_connect_soon = failures == 0 || network.now() > retry_at + failure_took;
        opened_at = network.now();
        connect_by = network.now() + network.plan().options.connect_timeout;
        connection = network.open(client, node, channel);
    }

    void come_up() noexcept { stage = Stage::up; }

    void answer() noexcept {
        failures = 0;
        has_answered = true;
    }

    /// If the node answered on the last connection, the next attempt follows without delay.
    void fail(Network& network, Random& random) {
        network.hang_up(connection);
        connection = no_connection;
        retry_at = failed_at = network.now();
        failure_took = stage == Stage::connecting ? failed_at - opened_at : Instant{0};
        if (!std::exchange(has_answered, false)) retry_at += backoff(network.plan().options, random);
        stage = Stage::down;
    }

    [[nodiscard]] bool is_too_late(Instant now) const noexcept {
        return stage == Stage::connecting && now >= connect_by;
    }

   private:
    [[nodiscard]] std::chrono::nanoseconds backoff(const Options& options, Random& random) {
        const auto longest = std::min(std::int64_t{options.reconnect_min.count()} << std::min(failures, 20U),
                                      std::int64_t{options.reconnect_max.count()});
        ++failures;
        return milliseconds{longest / 2 + random.between(0, longest / 2)};
    }
};

}  // namespace redlock::sim
