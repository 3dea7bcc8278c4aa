// SPDX-License-Identifier: Apache-2.0
// REDLOCK_INLINE marks definitions that are inline in header-only use, but not in the compiled library.
#pragma once

#ifdef REDLOCK_SOURCE
#define REDLOCK_INLINE
#else
#define REDLOCK_INLINE inline
#endif
