// SPDX-License-Identifier: Apache-2.0
// Includes <stop_token>, or says how to get it.
#pragma once

#include <version>

#include "redlock/version.hpp"

#if defined(_LIBCPP_VERSION) && !defined(__cpp_lib_jthread) && __cplusplus >= 202002L
// clang reads one token ahead, which must not be the #include, so the assertion has a namespace.
namespace redlock { inline namespace REDLOCK_ABI {
static_assert(false,
              "redlock needs std::stop_token: use libc++ 20 or later, or add -fexperimental-library for "
              "libc++ 18 and 19");
}}  // namespace redlock
// A missing file stops the compiler at once. Otherwise it would report every use of std::stop_token.
#include <redlock stops here, see the error above>
#endif

#include <stop_token>
