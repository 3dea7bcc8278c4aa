// SPDX-License-Identifier: Apache-2.0
// What the tests of the C interface share. They own its handles through the scope guards, unless a test is
// about what only C can do.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <future>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "redlock/c.h"
#include "redlock/cxx11.hpp"
#include "support/eventually.hpp"
#include "support/redis_server.hpp"

namespace redlock::test {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::Not;

// Matches a Lock, a Client or a Result.
MATCHER_P2(Is, code, words, "") {  // NOLINT(readability-identifier-naming): as GoogleTest's own
    *result_listener << "its code is " << arg.code() << ": " << arg.message();
    return arg.code() == code && std::string{arg.message()}.find(words) != std::string::npos;
}
[[nodiscard]] inline auto is_ok() { return Is(REDLOCK_OK, ""); }
[[nodiscard]] inline auto is_invalid(const char* words) { return Is(REDLOCK_INVALID_ARGUMENT, words); }

// Collects the lines of a log function. Create it before the client.
class Lines {
   public:
    static void add(void* context, int priority, const char* line) {
        auto& self = *static_cast<Lines*>(context);
        const std::lock_guard lock{self.mutex_};
        self.lines_.push_back(std::to_string(priority) + " " + line);
    }

    // Returns the lines that contain `words`, each after its priority.
    [[nodiscard]] std::vector<std::string> with(const std::string& words) const {
        const std::lock_guard lock{mutex_};
        std::vector<std::string> found;
        for (const std::string& line : lines_) {
            if (line.find(words) != std::string::npos) found.push_back(line);
        }
        return found;
    }

    // Waits for such a line. Returns an empty one if none comes.
    [[nodiscard]] std::string first_with(const std::string& words) const {
        return eventually(patience, [&] { return !with(words).empty(); }) ? with(words).front() : "";
    }

   private:
    mutable std::mutex mutex_;
    std::vector<std::string> lines_;
};

// One server, and two clients of it.
struct WithClients : ::testing::Test {
    [[nodiscard]] cxx11::Client client(redlock_log_fn log = Lines::add, void* context = nullptr) {
        return {{{"host", server.socket_path()}}, log, context != nullptr ? context : &lines};
    }

    // The caller must close it.
    [[nodiscard]] redlock_client* open() {
        const std::string path = server.socket_path();
        const char* const settings[] = {"host", path.c_str(), nullptr};
        redlock_client* opened = nullptr;
        EXPECT_EQ(redlock_open(settings, Lines::add, &lines, &opened, nullptr), REDLOCK_OK);
        return opened;
    }

    // Returns once a call waits in the server's queue for `name`.
    [[nodiscard]] bool has_waiter(const std::string& name) {
        return eventually(
            patience, [&] { return server.query({"ZCARD", "{" + name + "}:redlock-queue"}).number() > 0; });
    }

    RedisServer server{{.tcp = true}};
    Lines lines;
    cxx11::Client locks = client();
    cxx11::Client rival = client();
};

}  // namespace redlock::test
