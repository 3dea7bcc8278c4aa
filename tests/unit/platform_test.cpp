// SPDX-License-Identifier: Apache-2.0
// The Linux and the POSIX version of the system calls must behave alike.
#include <gtest/gtest.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <deque>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#ifdef __linux__
#include "redlock/detail/platform/linux.hpp"
#endif
#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/platform/posix.hpp"
#include "redlock/detail/platform/sockets.hpp"
#include "support/eventually.hpp"

namespace redlock::test {
namespace {

using namespace std::chrono_literals;

#ifdef __linux__
struct Linux {
    using Spot = redlock::detail::on_linux::Spot;
    using WakeUp = redlock::detail::on_linux::WakeUp;
    using OuterHandle = redlock::detail::on_linux::OuterHandle;
    static constexpr auto wait = redlock::detail::on_linux::wait;
};
#endif
struct Posix {
    using Spot = redlock::detail::on_posix::Spot;
    using WakeUp = redlock::detail::on_posix::WakeUp;
    using OuterHandle = redlock::detail::on_posix::OuterHandle;
    static constexpr auto wait = redlock::detail::on_posix::wait;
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

#ifdef __linux__
using Platforms = ::testing::Types<Linux, Posix>;
#else
using Platforms = ::testing::Types<Posix>;
#endif
TYPED_TEST_SUITE(Platform, Platforms, );

TYPED_TEST(Platform, a_spot_times_out) {
    typename TypeParam::Spot spot{nullptr};
    std::mutex mutex;
    std::unique_lock lock{mutex};
    const auto until = std::chrono::steady_clock::now() + 5ms;
    while (spot.wait(lock, until)) {
    }
    EXPECT_GE(std::chrono::steady_clock::now(), until);
    EXPECT_TRUE(lock.owns_lock());
}

TYPED_TEST(Platform, notify_all_wakes_each_spot_of_several_futexes) {
    using Spot = TypeParam::Spot;
    constexpr std::size_t count = 70;
    std::deque<Spot> spots;
    std::mutex mutex;
    std::size_t asleep = 0;
    std::size_t timeouts = 0;
    bool is_over = false;
    std::vector<Spot*> all;
    std::vector<std::thread> threads;
    for (std::size_t i = 0; i < count; ++i) {
        all.push_back(&spots.emplace_back(all.empty() ? nullptr : all.back()));
        threads.emplace_back([&, spot = all.back()] {
            std::unique_lock lock{mutex};
            ++asleep;
            // NOLINTNEXTLINE(bugprone-infinite-loop): wait() unlocks
            while (!is_over)
                timeouts += spot->wait(lock, std::chrono::steady_clock::now() + patience) ? 0U : 1U;
        });
    }
    EXPECT_TRUE(eventually(patience, [&] {
        const std::lock_guard lock{mutex};
        return is_over = asleep == count;
    }));
    std::swap(all[1], all[count - 1]);
    Spot::notify_all(all);
    for (std::thread& thread : threads) thread.join();
    EXPECT_EQ(timeouts, 0U);
}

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
    EXPECT_EQ(redlock::detail::send_to(this->ours_.get(), "x"), -1);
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
    ASSERT_EQ(redlock::detail::send_to(this->theirs_.get(), "x"), 1);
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

#ifdef __linux__
// With a time_t of 32 bits, a negative time would end each wait at once.
TEST(Timespec, holds_the_longest_wait) {
    const timespec split = redlock::detail::on_linux::timespec_of(100 * 8760h + 5ns);
    EXPECT_GE(std::chrono::seconds{split.tv_sec}, 68 * 8760h);
    EXPECT_EQ(split.tv_nsec, 5);
}
#endif

TEST(ForkMark, tells_the_child_from_the_parent) {
    const redlock::detail::ForkMark mark;
    const pid_t child = ::fork();
    if (child == 0) ::_exit(mark.is_forked() ? 0 : 1);
    int status = -1;
    ASSERT_EQ(::waitpid(child, &status, 0), child);
    EXPECT_EQ(status, 0);
    EXPECT_FALSE(mark.is_forked());
}

}  // namespace
}  // namespace redlock::test
