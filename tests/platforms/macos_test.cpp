// SPDX-License-Identifier: Apache-2.0
// The lease clock and SIGPIPE on a pretended macOS.
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <ctime>
#include <memory>
#include <string_view>

// NOLINTBEGIN(*-macro-usage): the library looks for these macros
#undef CLOCK_BOOTTIME
#define CLOCK_UPTIME_RAW 108
#define SO_NOSIGPIPE 0x1022
// NOLINTEND(*-macro-usage)

#include "platforms/pretended_clocks.hpp"
#include "redlock/clock.hpp"
#include "redlock/detail/platform/descriptor.hpp"
#include "redlock/hiredis/fenced.hpp"

namespace {
int quiet_socket = -1;  // NOLINT(*-avoid-non-const-global-variables): the last one that got SO_NOSIGPIPE
}

/// macOS refuses every option once the connection has ended.
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
extern "C" int setsockopt(int fd, int level, int name, const void* /*value*/, socklen_t /*size*/) noexcept {
    pollfd state{fd, 0, 0};
    if (::poll(&state, 1, 0) == 1) {
        errno = EINVAL;
        return -1;
    }
    if (level == SOL_SOCKET && name == SO_NOSIGPIPE) quiet_socket = fd;
    return 0;
}

namespace redlock::test {

std::chrono::nanoseconds shown_by(clockid_t clock) {
    const std::chrono::nanoseconds unslewed = machine.awake.load() + machine.asleep.load();
    if (clock == CLOCK_UPTIME_RAW) return machine.awake;
    if (clock == CLOCK_MONOTONIC_RAW) return unslewed;
    if (clock == CLOCK_MONOTONIC) return unslewed - unslewed / 20;  // adjtime() slows it
    return machine.wall();
}

namespace {

using namespace std::chrono_literals;

TEST(MacOS, R27_a_lease_counts_the_time_asleep_and_ignores_the_wall_clock) {
    const auto before = LeaseClock::now();
    Machine::add(machine.awake, 1s);
    Machine::add(machine.asleep, 1h);
    Machine::add(machine.booted, 24h);
    const auto after = LeaseClock::now();
    EXPECT_EQ(after - before, 1h + 1s);
    EXPECT_EQ(before - after, -1s) << "as on Linux, only the time awake has certainly passed";
}

/// macOS sends SIGPIPE to the process, so a write may fail only on a socket that has SO_NOSIGPIPE.
class MacOSFenced : public testing::Test {
   protected:
    void SetUp() override {
        std::array<int, 2> ends{};
        ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
        connection_.reset(redisConnectFd(ends[0]));
        node_ = redlock::detail::Descriptor{ends[1]};
        quiet_socket = -1;
    }

    std::unique_ptr<redisContext, decltype(&redisFree)> connection_{nullptr, &redisFree};
    redlock::detail::Descriptor node_;
};

TEST_F(MacOSFenced, R21_writes_to_a_socket_that_raises_no_SIGPIPE) {
    constexpr std::string_view reply = "+OK\r\n";
    ASSERT_EQ(::write(node_.get(), reply.data(), reply.size()), std::ssize(reply));
    EXPECT_TRUE(hiredis::fenced(*connection_, "fence", 1, {"SET", "key", "value"}));
    EXPECT_EQ(quiet_socket, connection_->fd);
}

TEST_F(MacOSFenced, R21_does_not_write_if_the_connection_has_ended) {
    node_ = {};
    const auto reply = hiredis::fenced(*connection_, "fence", 1, {"SET", "key", "value"});
    ASSERT_FALSE(reply);
    EXPECT_EQ(reply.error().code(), errc::unknown);
    EXPECT_EQ(connection_->err, REDIS_ERR_EOF) << "a write would have given REDIS_ERR_IO";
}

}  // namespace
}  // namespace redlock::test
