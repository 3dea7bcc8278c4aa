// SPDX-License-Identifier: Apache-2.0
// A call site in C++11 that was a CRedLock. One callback of an event loop locks "row:1", and another releases
// it. If the first try fails, the exit status is its code.
#include <cstdio>
#include <redlock/cxx11.hpp>
#include <string>

#include "arguments.hpp"

namespace {

struct Request {
    redlock::cxx11::Lock lock;
};

// If this returns false, the caller queues the request again.
bool on_write(redlock::cxx11::Client& locks, Request& request, const std::string& key) {
    request.lock = locks.acquire(key, std::chrono::seconds{10});
    return static_cast<bool>(request.lock);
}

void on_replicated(Request& request) { request.lock = {}; }

int fail(const char* step) {
    std::fprintf(stderr, "wrong: %s\n", step);
    return 99;
}

}  // namespace

int main(int argc, char** argv) {
    redlock::cxx11::Client locks{settings_in(argc, argv)};
    Request first;
    Request second;
    if (!on_write(locks, first, "row:1")) {
        std::fprintf(stderr, "%s\n", first.lock.message());
        return first.lock.code();
    }
    if (on_write(locks, second, "row:1") || second.lock.code() != REDLOCK_CONTENDED) return fail("a rival");
    if (!first.lock.extend(std::chrono::seconds{60}) || first.lock.remaining() < std::chrono::seconds{20})
        return fail("the extension");
    on_replicated(first);
    if (!on_write(locks, second, "row:1")) return fail("the release");
    if (on_write(locks, first, std::string("a\0b", 3)) || first.lock.code() != REDLOCK_INVALID_ARGUMENT)
        return fail("a NUL in the name");
    redlock::cxx11::Client misspelt{{"hots", "127.0.0.1"}};
    if (on_write(misspelt, first, "row:2")) return fail("a misspelt setting");
    std::printf("a misspelt setting says: %s\n", first.lock.message());
}
