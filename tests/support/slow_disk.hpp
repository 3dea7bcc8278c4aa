// SPDX-License-Identifier: Apache-2.0
// Makes a server's disk slow while it runs:
//
//   Cluster cluster{3, {.append_only = true, .preload = disk_shim()}};
//   set_fsync_delay(cluster[0], 1200ms);
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <filesystem>

#include "support/posix.hpp"
#include "support/redis_server.hpp"

namespace redlock::test {

// Adds `delay` to each fsync that begins from now on; 0 ends that, and so does a restart that discards the
// data. The server answers nobody during an fsync. Throws if it has not loaded the shim.
inline void set_fsync_delay(const RedisServer& server, std::chrono::microseconds delay) {
    const auto path = std::filesystem::path{server.socket_path()}.replace_filename("fsync-delay");
    const FileDescriptor file{::open(path.c_str(), O_WRONLY | O_CLOEXEC)};
    if (!file) throw_errno("the server has not loaded the disk shim");
    const std::int64_t delay_us = delay.count();
    if (::pwrite(file.get(), &delay_us, sizeof delay_us, 0) != sizeof delay_us) throw_errno(path.string());
}

}  // namespace redlock::test
