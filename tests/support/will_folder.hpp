// SPDX-License-Identifier: Apache-2.0
// A temporary directory that suits wills. In a container, /tmp is usually on overlayfs, which does not.
#pragma once

#include "support/posix.hpp"

namespace redlock::test {

struct WillFolder : TemporaryDirectory {
    WillFolder() : TemporaryDirectory{::access("/dev/shm", W_OK) == 0 ? "/dev/shm" : ::getenv("TMPDIR")} {}
};

}  // namespace redlock::test
