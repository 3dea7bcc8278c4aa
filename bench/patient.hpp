// SPDX-License-Identifier: Apache-2.0
// Options for clients that would fail if the machine stalled for longer than the default timeouts.
#pragma once

#include <chrono>
#include <redlock/options.hpp>

namespace redlock::bench {

// These wait as long as the raw sockets do. Do not use them where node_timeout shapes the result: it paces
// renewals and waiters. A call with a long `wait` rides out a stall anyway.
[[nodiscard]] inline Options patient_options() {
    Options options;
    options.node_timeout = std::chrono::seconds{5};
    options.connect_timeout = std::chrono::seconds{5};
    return options;
}

}  // namespace redlock::bench
