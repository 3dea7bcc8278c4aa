// SPDX-License-Identifier: Apache-2.0
// A transport that counts its requests, a clock that the test steers, and the check of a history of tokens.
// Extend these instead of writing another transport or clock: each new pair compiles the whole library again.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/protocol/lock_spec.hpp"
#include "redlock/redlock.hpp"
#include "support/cluster.hpp"

namespace redlock::test {

using namespace std::chrono_literals;
namespace core = redlock::detail;  // `detail` alone would be test::detail

/// Returns true if REDLOCK_LONG asks for the long form of a test: minutes instead of seconds.
[[nodiscard]] inline bool is_long() {
    const char* value = std::getenv("REDLOCK_LONG");
    return value != nullptr && std::string_view{value} == "1";
}

/// The requests that one Redlock handed to its sockets.
struct SentRequests {
    std::atomic<std::uint64_t> acquires{0};
    std::atomic<std::uint64_t> commits{0};
    std::function<void()> before_commit;  ///< called once, before the first byte of a second round
    std::function<void(std::string_view request)> before_each;
};

/// A LeaseClock whose wall clock is off by an amount that the test sets. All copies are suspended together,
/// and count their readings together.
class SteeredClock : public LeaseClock {
   public:
    SteeredClock() = default;
    explicit SteeredClock(std::chrono::microseconds error) : error_{error} {}

    [[nodiscard]] time_point now() const noexcept {
        return LeaseClock::now() + std::chrono::nanoseconds{shared_->suspended_ns.load()};
    }
    [[nodiscard]] std::int64_t wall_us() const noexcept {
        // Relaxed, so that the count does not hide a race from ThreadSanitizer.
        shared_->wall_readings.fetch_add(1, std::memory_order_relaxed);
        return LeaseClock::wall_us() + error_.count();
    }

    void suspend_for(std::chrono::nanoseconds time) const { shared_->suspended_ns += time.count(); }
    [[nodiscard]] std::size_t wall_readings() const { return shared_->wall_readings; }

   private:
    struct Shared {
        std::atomic<std::int64_t> suspended_ns{0};
        std::atomic<std::size_t> wall_readings{0};
    };

    std::chrono::microseconds error_{0};
    std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

/// hiredis::Transport that records what the library sends.
class WatchedTransport;

using WatchedRedlock = BasicRedlock<WatchedTransport, SteeredClock>;
using WatchedLock = BasicLock<WatchedTransport, SteeredClock>;

}  // namespace redlock::test

// A WatchedTransport needs a record of its requests, so the library cannot construct it.
template <>
redlock::test::WatchedRedlock::BasicRedlock(const redlock::Endpoints&, const redlock::Options&) = delete;

// Compiled once, in fencing_parts.cpp.
extern template class redlock::BasicRedlock<redlock::test::WatchedTransport, redlock::test::SteeredClock>;
extern template class redlock::BasicLock<redlock::test::WatchedTransport, redlock::test::SteeredClock>;

namespace redlock::test {

/// Loads the scripts into the nodes, as if each had been used once.
void teach(Cluster& nodes);

/// Long timeouts, since these tests check numbers and not times.
[[nodiscard]] inline Options fencing_options() { return {.node_timeout = 5s}; }

/// A node votes right after a restart, so only the counters and the clock guard the tokens.
[[nodiscard]] inline Options trusting_options() { return {.node_timeout = 5s, .restart_quarantine = 0s}; }

/// Without TIME, a client cannot notice that its clock is wrong. Only the scripts then guard the tokens.
[[nodiscard]] inline Options without_clock_check() { return {.node_timeout = 5s, .ask_nodes = false}; }

struct Watched {
    std::shared_ptr<SentRequests> sent = std::make_shared<SentRequests>();
    SteeredClock clock;
    WatchedRedlock locks;

    explicit Watched(const std::vector<std::string>& uris, const Options& options = fencing_options(),
                     std::chrono::microseconds clock_error = 0us);
};

/// One completed acquisition. `began` and `ended` are positions in one order of events that all clients
/// share.
struct Acquisition {
    std::uint64_t began = 0;
    std::uint64_t ended = 0;
    std::uint64_t token = 0;
};

struct Judgement {
    std::size_t acquisitions = 0;
    std::size_t duplicates = 0;  ///< acquisitions that share their token with another
    /// acquisitions whose token is not above every token acquired before they began
    std::size_t order_errors = 0;
};

/// Checks a whole history: tokens are unique, and they grow.
[[nodiscard]] Judgement judge(const std::vector<Acquisition>& history);

}  // namespace redlock::test
