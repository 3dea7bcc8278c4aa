// SPDX-License-Identifier: Apache-2.0
// The Linux and the POSIX version of the system calls must behave alike.
#include <gtest/gtest.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <optional>
#include <vector>

#include "redlock/detail/platform/linux.hpp"
#include "redlock/detail/platform/posix.hpp"
#include "support/eventually.hpp"

namespace redlock::test {
namespace {

using namespace std::chrono_literals;

struct Linux {
    using WakeUp = redlock::detail::on_linux::WakeUp;
    using OuterHandle = redlock::detail::on_linux::OuterHandle;
    static constexpr auto wait = redlock::detail::on_linux::wait;
    static constexpr auto send = redlock::detail::on_linux::send;
};
struct Posix {
    using WakeUp = redlock::detail::on_posix::WakeUp;
    using OuterHandle = redlock::detail::on_posix::OuterHandle;
    static constexpr auto wait = redlock::detail::on_posix::wait;
    static constexpr auto send = redlock::detail::on_posix::send;
};

template <class Calls>
class Platform : public ::testing::Test {
   protected:
    void SetUp() override {
        std::array<int, 2> ends{};
        ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
        ours_ = redlock::detail::Descriptor::nonblocking(ends[0]);
        theirs_ = redlock::detail::Descriptor::nonblocking(ends[1]);
    }

    [[nodiscard]] static bool is_readable(int fd, std::chrono::nanoseconds within = 0ns) {
        std::vector<pollfd> watched{{fd, POLLIN, 0}};
        Calls::wait(watched, within);
        return watched[0].revents != 0;
    }

    redlock::detail::Descriptor ours_;
    redlock::detail::Descriptor theirs_;
};

using Platforms = ::testing::Types<Linux, Posix>;
TYPED_TEST_SUITE(Platform, Platforms, );

TYPED_TEST(Platform, one_clear_undoes_any_number_of_wakes) {
    const typename TypeParam::WakeUp wake_up;
    EXPECT_FALSE(this->is_readable(wake_up.fd()));
    for (int i = 0; i < 70'000; ++i) wake_up.wake();  // more than a pipe holds
    EXPECT_TRUE(this->is_readable(wake_up.fd()));
    wake_up.clear();
    EXPECT_FALSE(this->is_readable(wake_up.fd()));
    EXPECT_EQ(::fcntl(wake_up.fd(), F_GETFD), FD_CLOEXEC);
}

// Rounding down would make the driver spin during the last millisecond of each timer.
TYPED_TEST(Platform, a_wait_of_less_than_a_millisecond_is_not_cut_short) {
    const auto began = std::chrono::steady_clock::now();
    EXPECT_FALSE(this->is_readable(this->ours_.get(), 900us));
    EXPECT_GE(std::chrono::steady_clock::now() - began, 900us);
}

TYPED_TEST(Platform, R21_sending_to_a_closed_socket_raises_no_SIGPIPE) {
    const auto before = ::signal(SIGPIPE, SIG_DFL);
    this->theirs_ = {};
    EXPECT_EQ(TypeParam::send(this->ours_.get(), "x"), -1);
    EXPECT_EQ(errno, EPIPE);
    sigset_t blocked{};
    ::pthread_sigmask(SIG_SETMASK, nullptr, &blocked);
    EXPECT_EQ(sigismember(&blocked, SIGPIPE), 0);
    ::signal(SIGPIPE, before);
}

TYPED_TEST(Platform, the_outer_handle_is_readable_while_a_watched_socket_is) {
    typename TypeParam::OuterHandle outer;
    outer.watch({{this->ours_.get(), POLLIN, 0}}, std::nullopt);
    EXPECT_FALSE(this->is_readable(outer.fd(), 20ms));
    ASSERT_EQ(TypeParam::send(this->theirs_.get(), "x"), 1);
    EXPECT_TRUE(this->is_readable(outer.fd(), patience));
    outer.clear();
    EXPECT_TRUE(this->is_readable(outer.fd())) << "clear() undoes only signal()";
    outer.watch({}, std::nullopt);
    EXPECT_FALSE(this->is_readable(outer.fd(), 20ms));
}

TYPED_TEST(Platform, the_outer_handle_is_readable_at_the_deadline_and_after_a_signal) {
    typename TypeParam::OuterHandle outer;
    const auto until = std::chrono::steady_clock::now() + 10ms;
    outer.watch({}, until);
    EXPECT_TRUE(this->is_readable(outer.fd(), patience));
    EXPECT_GE(std::chrono::steady_clock::now(), until);
    outer.signal();
    outer.watch({}, std::nullopt);
    EXPECT_TRUE(this->is_readable(outer.fd())) << "only clear() undoes signal()";
    outer.clear();
    EXPECT_FALSE(this->is_readable(outer.fd()));
}

TYPED_TEST(Platform, the_peer_sees_a_forgotten_socket_close) {
    typename TypeParam::OuterHandle outer;
    outer.watch({{this->ours_.get(), POLLIN, 0}}, std::nullopt);
    EXPECT_FALSE(this->is_readable(outer.fd(), 20ms));
    outer.forget(this->ours_.get());
    this->ours_ = {};
    EXPECT_TRUE(this->is_readable(this->theirs_.get(), patience));
}

}  // namespace
}  // namespace redlock::test
