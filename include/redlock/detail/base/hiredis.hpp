// SPDX-License-Identifier: Apache-2.0
// Includes hiredis as a system header, so that its warnings never reach users.
#pragma once
#pragma GCC system_header

// Before 1.1, which is the first to install sockcompat.h, hiredis.pc names only the directory of hiredis.h
// itself. <hiredis/hiredis.h> would then find the system's copy, which may be another version.
#if __has_include(<hiredis.h>) && __has_include(<sds.h>) && !__has_include(<hiredis/sockcompat.h>)
#include <hiredis.h>
#else
#include <hiredis/hiredis.h>
#endif
