// SPDX-License-Identifier: Apache-2.0
// REDLOCK_LIFETIMEBOUND marks a member function that returns a reference into its object. The compiler then
// warns if the reference outlives a temporary.
#pragma once

#if __has_cpp_attribute(clang::lifetimebound)
#define REDLOCK_LIFETIMEBOUND [[clang::lifetimebound]]
#else
#define REDLOCK_LIFETIMEBOUND
#endif
