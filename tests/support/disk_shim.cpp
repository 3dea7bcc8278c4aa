// SPDX-License-Identifier: Apache-2.0
// Slows down fdatasync(), which is Redis's fsync on Linux. A server loads it with LD_PRELOAD; see
// slow_disk.hpp.
//
// The file "fsync-delay", in the directory where the process starts, holds the delay in microseconds. The
// shim creates the file if it does not exist.

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <ctime>

namespace {

int delay_file = -1;

[[gnu::constructor]] void open_delay_file() {
    delay_file = ::open("fsync-delay", O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
}

void delay() {
    std::int64_t delay_us = 0;
    if (::pread(delay_file, &delay_us, sizeof delay_us, 0) != sizeof delay_us) return;
    timespec left{};
    left.tv_sec = static_cast<time_t>(delay_us / 1'000'000);
    left.tv_nsec = static_cast<long>(delay_us % 1'000'000 * 1'000);
    while (::nanosleep(&left, &left) != 0 && errno == EINTR) {
    }
}

}  // namespace

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library's name is reserved
extern "C" int fdatasync(int file) {
    delay();
    return static_cast<int>(::syscall(SYS_fdatasync, file));
}
