// SPDX-License-Identifier: Apache-2.0
// A program written against 0.1.0 (commit 60732c6). Never edit it: if it fails, fix the library.
// Its argument is the URI of an empty node. The macro is the one change that docs/migration.md asks for.
#define REDLOCK_0_1_NAMES

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <type_traits>
#include <vector>

#include <redlock/fencing.hpp>
#include <redlock/mutex.hpp>
#include <redlock/redlock.hpp>

#define CHECK(...) ((__VA_ARGS__) ? void() : fail(__LINE__, #__VA_ARGS__))

namespace {

using namespace std::chrono_literals;

[[noreturn]] void fail(int line, const char* condition) {
    std::fprintf(stderr, "release_0_1.cpp:%d: %s\n", line, condition);
    std::_Exit(1);
}

// None of these connects.
void construct() {
    const redlock::Redlock text{"unix:///a,unix:///b,unix:///c"};
    const redlock::Redlock words{"unix:///a", "unix:///b", "unix:///c"};
    const redlock::Redlock one{{"unix:///a"}};
    const redlock::Redlock list{{"unix:///a", "unix:///b", "unix:///c"}};
    const redlock::Redlock tuned{{"unix:///a", "unix:///b", "unix:///c"}, {.node_timeout = 20ms}};
    redlock::Redlock range{std::vector<std::string>{"unix:///a"}, redlock::Options::defaults()};
    const redlock::Redlock moved{std::move(range)};
    const redlock::Redlock<> named{{"unix:///a", "unix:///b", "unix:///c"}};
    CHECK(std::make_unique<redlock::Redlock<>>("unix:///a") != nullptr);
    using Full = redlock::Redlock<redlock::hiredis::Transport, redlock::LeaseClock>;
    static_assert(std::is_same_v<decltype(list), const Full>);
    static_assert(std::is_same_v<Full::lock_type, redlock::Lock>);
}

void use_locks(redlock::Redlock<>& locks) {
    auto lock = locks.lock({"old/a", "old/b"}, {.ttl = 60s, .wait = 30s, .renew = true});
    CHECK(lock && lock->owns_lock() && lock->resources().size() == 2 && !lock->lost().stop_requested());
    CHECK(lock->fencing_token() > 0 && lock->fencing_token("old/b") <= redlock::Handoff::largest_fence);
    CHECK(locks.try_lock("old/a", 60s).error() == redlock::errc::contended);
    CHECK(locks.inspect("old/a").value().state == redlock::Inspection::State::held);

    redlock::FenceGuard guard;
    CHECK(guard.apply("old/a", lock->fencing_token(), [] {}));
    CHECK(guard.admit("old/a", 1).error() == redlock::errc::fenced);

    auto adopted = locks.adopt(redlock::Handoff::parse(lock->detach().str()), 60s);
    CHECK(adopted && adopted->extend(90s) && adopted->unlock());

    redlock::Mutex deduced{locks, "old/c", {.ttl = 60s}};
    redlock::Mutex<> named{locks, "old/d"};
    const std::scoped_lock<redlock::Mutex<>, redlock::Mutex<>> both{deduced, named};
    CHECK(deduced.held().resource() == "old/c");
}

}  // namespace

int main(int argc, char** argv) {
    CHECK(argc == 2);
    construct();
    const redlock::Options options{.node_timeout = 20s, .restart_quarantine = 0s, .connect_timeout = 20s};
    using Decide =
        std::function<std::optional<std::chrono::milliseconds>(std::uint32_t, const redlock::Failure&)>;
    CHECK(!Decide{options.retry.decide});
    redlock::Redlock locks{std::string{argv[1]}, options};
    use_locks(locks);
}
