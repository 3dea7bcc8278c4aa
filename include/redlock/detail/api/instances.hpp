// SPDX-License-Identifier: Apache-2.0
// Lets a CMake target compile the expensive members of Redlock and Lock in one file; see
// cmake/RedlockOncePerTarget.cmake. The instances are weak symbols, so any number of targets in a program may
// contain them. Rarely used members are left out, because every target would pay for them.
#pragma once

// clang-format off
/// `TEMPLATE` is `extern template` to declare the instances, or `template` to define them.
// NOLINTBEGIN(bugprone-macro-parentheses)
#define REDLOCK_INSTANCES(TEMPLATE)                                                                         \
    namespace redlock { inline namespace v0_3 {                                                             \
    TEMPLATE BasicRedlock<hiredis::Transport, LeaseClock>::BasicRedlock(const Endpoints&, const Options&);  \
    TEMPLATE BasicRedlock<hiredis::Transport, LeaseClock>::~BasicRedlock();                                 \
    TEMPLATE Result<Lock> BasicRedlock<hiredis::Transport, LeaseClock>::try_lock(const Resources&,          \
                                                                                 std::chrono::milliseconds); \
    TEMPLATE Result<Lock> BasicRedlock<hiredis::Transport, LeaseClock>::lock(const Resources&,              \
                                                                             const LockOptions&);           \
    TEMPLATE BasicLock<hiredis::Transport, LeaseClock>::~BasicLock();                                       \
    TEMPLATE std::stop_token BasicLock<hiredis::Transport, LeaseClock>::lost() const;                       \
    TEMPLATE Result<void> BasicLock<hiredis::Transport, LeaseClock>::extend(std::chrono::milliseconds);     \
    TEMPLATE Result<void> BasicLock<hiredis::Transport, LeaseClock>::unlock() noexcept;                     \
    }}
// NOLINTEND(bugprone-macro-parentheses)
// clang-format on

// A file that sets one of these macros for itself has other standard classes than the target's instances.
#if defined(REDLOCK_EXTERN_TEMPLATES) && !defined(_GLIBCXX_DEBUG) && \
    (!defined(_GLIBCXX_USE_CXX11_ABI) || _GLIBCXX_USE_CXX11_ABI)
REDLOCK_INSTANCES(extern template)
#endif
