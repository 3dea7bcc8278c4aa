// SPDX-License-Identifier: Apache-2.0
// Redlock: mutual exclusion between processes over N independent Redis masters. interface.hpp declares and
// documents the class; this header adds the library, so that a file can construct one.
#pragma once

#include "redlock/interface.hpp"

#ifndef REDLOCK_COMPILED
#include "redlock/detail/api/binding.hpp"
#include "redlock/detail/api/client_door.hpp"
#endif
