// SPDX-License-Identifier: Apache-2.0
// stop_on_signals() in forked children, in pid 1, and in a shared library.
#include "redlock/signals.hpp"

#include <dlfcn.h>
#include <gtest/gtest.h>
#include <sched.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <functional>
#include <stop_token>

#include "integration/own_process.hpp"
#include "support/eventually.hpp"

namespace redlock::test {
namespace {

// Returns the status of a forked child that runs `body`.
[[nodiscard]] int status_of_fork(const std::function<int()>& body) {
    const pid_t child = ::fork();
    if (child == 0) std::_Exit(body());
    int status = -1;
    ::waitpid(child, &status, 0);
    return status;
}

[[nodiscard]] bool is_fired_by_sigterm(const std::stop_token& stop) {
    return !stop.stop_requested() && ::raise(SIGTERM) == 0 &&
           eventually(patience, [&] { return stop.stop_requested(); });
}

[[nodiscard]] std::stop_token token_of(void* plugin) {
    std::stop_token token;
    reinterpret_cast<void (*)(std::stop_token&)>(::dlsym(plugin, "plugin_stop_on_signals"))(token);
    return token;
}

std::atomic<int> handled{0};
struct sigaction replaced{};

TEST(SignalsAndFork, SIGTERM_ends_a_child_and_does_not_stop_the_parent) {
    in_own_process([] {
        const std::stop_token stop = stop_on_signals();
        EXPECT_PRED1(::testing::KilledBySignal{SIGTERM}, status_of_fork([] { return ::raise(SIGTERM); }));
        EXPECT_TRUE(is_fired_by_sigterm(stop));
    });
}

TEST(SignalsAndFork, a_child_keeps_the_earlier_handler) {
    in_own_process([] {
        static_cast<void>(::signal(SIGTERM, [](int /*signal*/) { ++handled; }));
        static_cast<void>(stop_on_signals());
        const auto count = [] { return ::raise(SIGTERM) + ::raise(SIGTERM) + handled; };
        EXPECT_PRED1(::testing::ExitedWithCode{2}, status_of_fork(count));
        const auto count_with_token = [] { return is_fired_by_sigterm(stop_on_signals()) ? +handled : 0; };
        EXPECT_PRED1(::testing::ExitedWithCode{1}, status_of_fork(count_with_token));
    });
}

TEST(SignalsAndFork, a_child_gets_its_own_token_before_and_after_the_parent_is_stopped) {
    in_own_process([] {
        const std::stop_token stop = stop_on_signals();
        const auto child = [] { return is_fired_by_sigterm(stop_on_signals()) ? 0 : 1; };
        EXPECT_EQ(status_of_fork(child), 0);
        EXPECT_TRUE(is_fired_by_sigterm(stop));
        EXPECT_EQ(status_of_fork(child), 0);
    });
}

TEST(SignalsAndFork, a_later_handler_that_calls_ours_runs_once_in_a_child) {
    in_own_process([] {
        static_cast<void>(stop_on_signals());
        struct sigaction later{};
        later.sa_flags = SA_SIGINFO;
        later.sa_sigaction = [](int signal, siginfo_t* info, void* context) {
            ++handled;
            replaced.sa_sigaction(signal, info, context);
        };
        ::sigaction(SIGTERM, &later, &replaced);
        const auto count = [] { return ::raise(SIGTERM) + handled; };
        EXPECT_PRED1(::testing::ExitedWithCode{1}, status_of_fork(count));
        const auto count_with_token = [] { return is_fired_by_sigterm(stop_on_signals()) ? +handled : 0; };
        EXPECT_PRED1(::testing::ExitedWithCode{1}, status_of_fork(count_with_token));
    });
}

TEST(SignalsAndFork, a_late_second_SIGINT_ends_pid_1) {
    const auto enter = [] {
        return ::unshare(::geteuid() == 0 ? CLONE_NEWPID : CLONE_NEWUSER | CLONE_NEWPID);
    };
    if (status_of_fork(enter) != 0) GTEST_SKIP() << "no namespaces";
    const auto init = [] {
        static_cast<void>(::signal(SIGINT, SIG_DFL));  // a shell ignores it in a background job
        if (::getpid() != 1 || !is_fired_by_sigterm(stop_on_signals())) return 1;
        return eventually(patience, [] { return ::raise(SIGINT) != 0; }) ? 2 : 3;
    };
    const auto run_init = [&] { return enter() == 0 ? WEXITSTATUS(status_of_fork(init)) : 4; };
    in_own_process([&] { EXPECT_PRED1(::testing::ExitedWithCode{128 + SIGINT}, status_of_fork(run_init)); });
}

TEST(SignalsInAPlugin, the_handler_outlives_dlclose) {
    in_own_process([] {
        void* const plugin = ::dlopen(REDLOCK_TEST_PLUGIN, RTLD_NOW);
        const std::stop_token stop = token_of(plugin);
        ::dlclose(plugin);
        EXPECT_TRUE(is_fired_by_sigterm(stop));
    });
}

TEST(SignalsInAPlugin, two_copies_of_the_library_both_fire_and_leave_a_child_alone) {
    in_own_process([] {
        const std::stop_token theirs = token_of(::dlopen(REDLOCK_TEST_PLUGIN, RTLD_NOW));
        const std::stop_token ours = stop_on_signals();
        EXPECT_PRED1(::testing::KilledBySignal{SIGTERM}, status_of_fork([] { return ::raise(SIGTERM); }));
        EXPECT_EQ(status_of_fork([] { return is_fired_by_sigterm(stop_on_signals()) ? 0 : 1; }), 0);
        EXPECT_TRUE(is_fired_by_sigterm(theirs));
        EXPECT_TRUE(eventually(patience, [&] { return ours.stop_requested(); }));
    });
}

}  // namespace
}  // namespace redlock::test
