// SPDX-License-Identifier: Apache-2.0
// A second file with the single header. The program links only if all of its definitions are inline.
#include "redlock.hpp"

bool is_held_by_single_header(const redlock::Lock& lock) { return lock.owns_lock(); }
