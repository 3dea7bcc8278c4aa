// SPDX-License-Identifier: Apache-2.0
// Chooses between Linux's own system calls and portable ones. Both headers define the same names.
//
// To test the portable calls on Linux, define REDLOCK_POSIX in every translation unit of the program.
#pragma once

#if defined(__linux__) && !defined(REDLOCK_POSIX)

#include "redlock/detail/platform/linux.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {
namespace platform = on_linux;
}}}  // namespace redlock::detail

#else

#include "redlock/detail/platform/posix.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {
namespace platform = on_posix;
}}}  // namespace redlock::detail

#endif
