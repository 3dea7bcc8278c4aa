// SPDX-License-Identifier: Apache-2.0
// A file of the same program that uses the installed headers.
#include <redlock/redlock.hpp>

bool is_held_by_installed_headers(const redlock::Lock& lock) { return lock.owns_lock(); }
