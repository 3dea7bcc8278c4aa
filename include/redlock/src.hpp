// SPDX-License-Identifier: Apache-2.0
// The compiled library: include this first in one source file, and define REDLOCK_COMPILED for all other
// files or for the whole program. It defines what the public headers declare.
#pragma once

#ifdef REDLOCK_INLINE
#error "<redlock/src.hpp> must be the first include of redlock in its file"
#endif
#define REDLOCK_SOURCE

#include "redlock/async.hpp"
#include "redlock/custom.hpp"
#include "redlock/mutex.hpp"
#include "redlock/observer.hpp"
#include "redlock/redlock.hpp"
#include "redlock/shards.hpp"

// With REDLOCK_COMPILED, headers do not include their definitions. custom.hpp includes all the others.
#include "redlock/detail/api/observer.hpp"
#include "redlock/detail/api/shards.hpp"

template class redlock::BasicRedlock<redlock::hiredis::Transport, redlock::LeaseClock>;
template class redlock::BasicLock<redlock::hiredis::Transport, redlock::LeaseClock>;
template class redlock::BasicMutex<redlock::hiredis::Transport, redlock::LeaseClock>;
template class redlock::BasicSharedMutex<redlock::hiredis::Transport, redlock::LeaseClock>;
