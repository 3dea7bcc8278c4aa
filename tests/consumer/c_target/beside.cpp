// SPDX-License-Identifier: Apache-2.0
// Uses the C interface beside the C++23 one, on the node in its argument. Each must exclude the other.
#include <redlock/c.h>

#include <redlock/redlock.hpp>

#include <array>
#include <chrono>

int main(int argc, char** argv) {
    using namespace std::chrono_literals;
    if (argc != 2) return 2;
    redlock::Redlock locks{argv[1], {.node_timeout = 5s}};
    const std::array<const char*, 3> settings{"nodes", argv[1], nullptr};
    redlock_client* client = nullptr;
    if (redlock_open(settings.data(), nullptr, nullptr, &client, nullptr) != REDLOCK_OK) return 3;

    const auto ours = locks.lock("ours", {.ttl = 1min});
    redlock_lock* theirs = nullptr;
    const int refusal = redlock_acquire(client, "ours", 60'000, 0, 0, &theirs, nullptr);
    const int grant = redlock_acquire(client, "theirs", 60'000, 5'000, 0, &theirs, nullptr);
    const auto second = locks.lock("theirs", {.ttl = 1min});
    redlock_lock_free(theirs);
    redlock_close(client);
    return ours && refusal == REDLOCK_CONTENDED && grant == REDLOCK_OK && !second ? 0 : 1;
}
