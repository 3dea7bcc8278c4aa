// SPDX-License-Identifier: Apache-2.0
// Tests what a forked child does to its parent's will.
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "integration/will_parts.hpp"
#include "support/sanitizers.hpp"

namespace redlock::test {
namespace {

class WillAndFork : public WillsFixture {
   protected:
    void SetUp() override {
#if REDLOCK_TEST_IS_SANITIZED
        GTEST_SKIP() << "a sanitizer cannot run the forked child of a process with threads";
#endif
    }
};

// A daemon closes all its files. The child of a fork destroys its copies of the objects.
const Story closes_and_forks{
    "closes_and_forks", [](Life& life) {
        auto locks = std::make_unique<Redlock>(life.nodes, life.options());
        auto lock = std::make_unique<Lock>(locks->try_lock("name", beyond_the_test).value());
        const pid_t child = ::fork();
        if (child == 0) {
            const bool is_refused = !execute_wills(*locks, life.wills);
            lock.reset();
            locks.reset();
            std::_Exit(is_refused ? 0 : 1);
        }
        int status = 1;
        ::waitpid(child, &status, 0);
        for (int fd = 3; fd < 256; ++fd) {
            if (std::filesystem::is_regular_file("/proc/self/fd/" + std::to_string(fd))) ::close(fd);
        }
        life.note(std::to_string(status));
    }};

TEST_F(WillAndFork, R61_neither_close_nor_a_forked_child_ends_the_will) {
    Mortal holder{closes_and_forks, cluster_.uris(), wills_.path()};
    EXPECT_EQ(holder.note, "0");
    EXPECT_EQ(execute(), "0");
    holder.process.kill();
    EXPECT_EQ(execute(), "1");
}

// The child outlives its parent, until the test is over.
const Story forks_a_worker{"forks_a_worker", [](Life& life) {
                               auto locks = std::make_unique<Redlock>(life.nodes, life.options());
                               std::optional<Lock> lock{locks->try_lock("name", beyond_the_test).value()};
                               if (::fork() != 0) return static_cast<void>(::pause());
                               lock.reset();
                               locks.reset();
                               life.note(std::to_string(::getpid()));
                           }};

TEST_F(WillAndFork, a_forked_child_lets_go_of_the_will_with_its_redlock) {
    Mortal holder{forks_a_worker, cluster_.uris(), wills_.path()};
    EXPECT_EQ(execute(), "0");
    holder.process.kill();
    EXPECT_EQ(execute(), "1");
    EXPECT_EQ(::kill(std::stoi(holder.note), SIGKILL), 0);
}

}  // namespace
}  // namespace redlock::test
