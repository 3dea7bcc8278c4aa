// SPDX-License-Identifier: Apache-2.0
// stop_on_signals() in one process. host/signals_test.cpp has the forks and the shared libraries.
#include "redlock/signals.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <future>
#include <stdexcept>
#include <stop_token>
#include <system_error>
#include <thread>

#include "integration/own_process.hpp"
#include "support/eventually.hpp"

namespace redlock::test {
namespace {

using namespace std::chrono_literals;

[[nodiscard]] bool fires_on(int signal, const std::stop_token& stop) {
    return !stop.stop_requested() && ::kill(::getpid(), signal) == 0 &&
           eventually(patience, [&] { return stop.stop_requested(); });
}

[[nodiscard]] bool child_ends_on_sigterm() {
    const int status = std::system("kill -TERM $$");  // NOLINT(cert-env33-c)
    return WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM;
}

std::atomic<int> earlier_calls{0};

TEST(StopOnSignals, fires_on_each_signal_although_a_thread_has_started_before) {
    for (const int signal : {SIGTERM, SIGINT}) {
        in_own_process([signal] {
            std::promise<std::stop_token> token;
            std::thread earlier{[&, stop = token.get_future().share()] {
                const std::stop_token& given = stop.get();
                EXPECT_FALSE(given.stop_requested());
                errno = EDOM;
                EXPECT_EQ(::raise(signal), 0);
                EXPECT_EQ(errno, EDOM);
                EXPECT_TRUE(eventually(patience, [&] { return given.stop_requested(); }));
            }};
            token.set_value(stop_on_signals());
            earlier.join();
        });
    }
}

TEST(StopOnSignals, gives_all_callers_one_token) {
    in_own_process([] {
        auto other = std::async(std::launch::async, [] { return stop_on_signals(); });
        const std::stop_token stop = stop_on_signals();
        EXPECT_TRUE(other.get() == stop);
        EXPECT_TRUE(fires_on(SIGTERM, stop));
        EXPECT_TRUE(stop_on_signals() == stop);
    });
}

TEST(StopOnSignals, a_started_program_ends_on_SIGTERM_even_if_a_callback_starts_it) {
    in_own_process([] {
        const std::stop_token stop = stop_on_signals();
        EXPECT_TRUE(child_ends_on_sigterm());
        std::promise<bool> has_ended;
        const std::stop_callback callback{stop, [&] { has_ended.set_value(child_ends_on_sigterm()); }};
        EXPECT_TRUE(fires_on(SIGTERM, stop));
        EXPECT_TRUE(has_ended.get_future().get());
    });
}

TEST(StopOnSignals, its_descriptor_closes_on_exec_and_system_calls_restart) {
    in_own_process([] {
        const int lowest_free = ::dup(STDERR_FILENO);
        ::close(lowest_free);
        static_cast<void>(stop_on_signals());
        EXPECT_EQ(::fcntl(lowest_free, F_GETFD), FD_CLOEXEC);
        struct sigaction action{};
        ::sigaction(SIGTERM, nullptr, &action);
        EXPECT_NE(action.sa_flags & SA_RESTART, 0);
    });
}

TEST(StopOnSignals, an_ignored_signal_stays_ignored) {
    in_own_process([] {
        static_cast<void>(::signal(SIGINT, SIG_IGN));
        const std::stop_token stop = stop_on_signals();
        EXPECT_TRUE(::signal(SIGINT, SIG_IGN) == SIG_IGN);
        EXPECT_TRUE(fires_on(SIGTERM, stop));
    });
}

TEST(StopOnSignals, fires_on_a_signal_that_an_inherited_mask_has_held_back) {
    const auto run = [] {
        sigset_t all{};
        sigfillset(&all);
        ::pthread_sigmask(SIG_SETMASK, &all, nullptr);
        ::kill(::getpid(), SIGTERM);
        const std::stop_token stop = stop_on_signals();
        EXPECT_TRUE(eventually(patience, [&] { return stop.stop_requested(); }));
    };
    for (int race = 0; race < 5; ++race) in_own_process(run);
}

TEST(StopOnSignals, leaves_a_closed_standard_descriptor_to_the_program) {
    in_own_process([] {
        ::close(STDIN_FILENO);
        const std::stop_token stop = stop_on_signals();
        EXPECT_EQ(::open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
        EXPECT_TRUE(fires_on(SIGTERM, stop));
    });
}

TEST(StopOnSignals, calls_an_earlier_handler_once_if_it_has_asked_for_that) {
    in_own_process([] {
        struct sigaction action{};
        action.sa_flags = static_cast<int>(SA_RESETHAND);
        action.sa_handler = [](int /*signal*/) { ++earlier_calls; };
        ::sigaction(SIGTERM, &action, nullptr);
        static_cast<void>(stop_on_signals());
        EXPECT_EQ(::raise(SIGTERM) + ::raise(SIGTERM), 0);
        EXPECT_EQ(earlier_calls, 1);
    });
}

TEST(StopOnSignals, calls_both_kinds_of_earlier_handlers) {
    in_own_process([] {
        static_cast<void>(::signal(SIGINT, [](int signal) { earlier_calls += signal == SIGINT ? 1 : 0; }));
        struct sigaction action{};
        action.sa_flags = SA_SIGINFO;
        action.sa_sigaction = [](int /*signal*/, siginfo_t* info, void* /*context*/) {
            earlier_calls += info->si_signo == SIGTERM ? 10 : 0;
        };
        ::sigaction(SIGTERM, &action, nullptr);
        const std::stop_token stop = stop_on_signals();
        for (const int signal : {SIGINT, SIGTERM, SIGINT}) EXPECT_EQ(::raise(signal), 0);
        EXPECT_EQ(earlier_calls, 12);
        EXPECT_TRUE(eventually(patience, [&] { return stop.stop_requested(); }));
    });
}

TEST(StopOnSignals, a_repeated_SIGTERM_and_one_SIGINT_leave_the_process_alone) {
    in_own_process([] {
        EXPECT_TRUE(fires_on(SIGTERM, stop_on_signals()));
        EXPECT_FALSE(eventually(1200ms, [] { return ::raise(SIGTERM) != 0; }));
        EXPECT_EQ(::raise(SIGINT), 0);
    });
}

TEST(StopOnSignals, takes_a_list_and_a_later_call_adds_to_it) {
    in_own_process([] {
        static_cast<void>(std::signal(SIGHUP, SIG_DFL));
        const std::stop_token stop = stop_on_signals({SIGUSR1});
        EXPECT_EQ(std::signal(SIGTERM, SIG_DFL), SIG_DFL);
        EXPECT_EQ(stop_on_signals({SIGUSR1, SIGHUP}), stop);
        EXPECT_TRUE(fires_on(SIGHUP, stop));
    });
}

TEST(StopOnSignals, refuses_a_signal_that_it_cannot_handle) {
    for (const int signal : {0, -1, NSIG, SIGKILL, SIGSEGV})
        EXPECT_THROW(static_cast<void>(stop_on_signals({SIGTERM, signal})), std::invalid_argument) << signal;
    EXPECT_THROW(static_cast<void>(stop_on_signals({})), std::invalid_argument);
}

TEST(StopOnSignals, a_second_SIGINT_ends_the_process_only_after_a_second_even_if_a_callback_hangs) {
    const auto began = std::chrono::steady_clock::now();
    in_own_process(
        [] {
            const std::stop_callback hang{stop_on_signals(), [] { std::this_thread::sleep_for(1h); }};
            EXPECT_EQ(::raise(SIGTERM), 0);
            static_cast<void>(eventually(patience, [] { return ::raise(SIGINT) != 0; }));
            std::_Exit(1);
        },
        ::testing::KilledBySignal{SIGINT});
    EXPECT_GT(std::chrono::steady_clock::now() - began, 1s);
}

TEST(StopOnSignals, throws_without_descriptors_and_works_afterwards) {
    in_own_process([] {
        // UndefinedBehaviorSanitizer needs descriptors for its first look at a type.
        EXPECT_THROW(throw std::system_error(EMFILE, std::generic_category()), std::system_error);
        rlimit limit{};
        ::getrlimit(RLIMIT_NOFILE, &limit);
        const rlimit none{0, limit.rlim_max};
        ::setrlimit(RLIMIT_NOFILE, &none);
        EXPECT_THROW(static_cast<void>(stop_on_signals()), std::system_error);
        ::setrlimit(RLIMIT_NOFILE, &limit);
        EXPECT_TRUE(fires_on(SIGTERM, stop_on_signals()));
    });
}

// The header names the calls of each kind.
TEST(StopOnSignals, ends_a_poll_unless_its_thread_blocks_the_signal) {
    for (const bool is_blocked : {false, true}) {
        in_own_process([is_blocked] {
            const std::stop_token stop = stop_on_signals();
            std::array<int, 2> ends{};
            ASSERT_EQ(::pipe(ends.data()), 0);
            sigset_t term;
            sigemptyset(&term);
            sigaddset(&term, SIGTERM);
            ::pthread_sigmask(is_blocked ? SIG_BLOCK : SIG_UNBLOCK, &term, nullptr);
            const std::jthread sender{[&, polling = ::pthread_self()](const std::stop_token& done) {
                EXPECT_TRUE(!is_blocked || (fires_on(SIGTERM, stop) && ::write(ends[1], "", 1) == 1));
                // NOLINTNEXTLINE(bugprone-bad-signal-to-kill-thread): it has a handler
                while (!is_blocked && !done.stop_requested()) ::pthread_kill(polling, SIGTERM);
            }};
            pollfd readable{ends[0], POLLIN, 0};
            EXPECT_EQ(::poll(&readable, 1, 20'000), is_blocked ? 1 : -1);
        });
    }
}

}  // namespace
}  // namespace redlock::test
