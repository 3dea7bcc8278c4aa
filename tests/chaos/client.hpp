// SPDX-License-Identifier: Apache-2.0
// One client process: threads that lock, read, take permits, extend, share, hand over and release until
// SIGTERM.
#pragma once

#include "chaos/settings.hpp"

namespace redlock::chaos {

// Returns the exit status, which is 0 if the client was asked to stop.
int run_client(const ClientSettings& settings);

}  // namespace redlock::chaos
