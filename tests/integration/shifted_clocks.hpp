// SPDX-License-Identifier: Apache-2.0
// Shared by the tests of clocks: servers whose wall clocks a test sets.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <filesystem>

#include "support/eventually.hpp"
#include "support/posix.hpp"
#include "support/redis_server.hpp"

namespace redlock::test {

/// Preloads a library into the servers that are started during its lifetime, not into this process.
class Preload {
   public:
    explicit Preload(const std::filesystem::path& library) { ::setenv("LD_PRELOAD", library.c_str(), 1); }
    Preload(const Preload&) = delete;
    Preload& operator=(const Preload&) = delete;
    ~Preload() { ::unsetenv("LD_PRELOAD"); }
};

/// The server's TIME.
[[nodiscard]] inline std::int64_t wall_us(RedisServer& server) {
    const Reply time = server.query({"TIME"});
    return std::stoll(time.elements.at(0).text) * 1'000'000 + std::stoll(time.elements.at(1).text);
}

/// Sets the server's wall clock off by `error`. The server must have been started with the shim.
inline void shift_clock(RedisServer& server, std::chrono::microseconds error) {
    const auto directory = std::filesystem::path{server.socket_path()}.parent_path();
    const FileDescriptor file{::open((directory / "clock-offset").c_str(), O_WRONLY | O_CLOEXEC)};
    const std::int64_t offset = error.count();
    if (::pwrite(file.get(), &offset, sizeof offset, 0) != sizeof offset) throw_errno("clock-offset");
    // Valkey 9.1 reads the wall clock only now and then, and uses the monotonic clock in between.
    const auto has_moved = [&] {
        using std::chrono::system_clock;
        constexpr std::chrono::milliseconds tolerance{2};
        const auto before = system_clock::now() - tolerance;
        const auto unshifted = system_clock::time_point{std::chrono::microseconds{wall_us(server)} - error};
        return before <= unshifted && unshifted <= system_clock::now() + tolerance;
    };
    static_cast<void>(eventually(patience, has_moved));  // callers skip a server that ignores the shim
}

}  // namespace redlock::test
