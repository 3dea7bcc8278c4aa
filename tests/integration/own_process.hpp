// SPDX-License-Identifier: Apache-2.0
// Runs a test's body in a new process, for state that a process cannot undo.
#pragma once

#include <gtest/gtest.h>

#include <csignal>
#include <cstdlib>
#include <functional>

namespace redlock::test {

// The process starts with the default actions for SIGTERM and SIGINT, and exits with 0 if `body` returns.
inline void in_own_process(const std::function<void()>& body,
                           const std::function<bool(int status)>& ends = ::testing::ExitedWithCode{0}) {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    const auto run = [&] {
        GTEST_FLAG_SET(throw_on_failure, true);  // else nobody would hear of a failure
        for (const int signal : {SIGTERM, SIGINT}) static_cast<void>(std::signal(signal, SIG_DFL));
        body();
        std::_Exit(0);
    };
    EXPECT_EXIT(run(), ends, "");
}

}  // namespace redlock::test
