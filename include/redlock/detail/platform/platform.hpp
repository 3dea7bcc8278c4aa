// SPDX-License-Identifier: Apache-2.0
// Chooses between Linux's own system calls and portable ones. Both headers define the same names.
//
// REDLOCK_POSIX selects the portable ones on Linux too, to test them. It must be the same for a whole
// program.
#pragma once

#if defined(__linux__) && !defined(REDLOCK_POSIX)

#include "redlock/detail/platform/linux.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {
namespace platform = on_linux;
}}}  // namespace redlock::detail

#else

#include "redlock/detail/platform/posix.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {
namespace platform = on_posix;
}}}  // namespace redlock::detail

#endif
