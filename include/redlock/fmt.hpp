// SPDX-License-Identifier: Apache-2.0
// Lets fmt and spdlog format a Failure and an errc. If your spdlog bundles fmt, include spdlog first.
// Since 0.5.
#pragma once

#include "redlock/detail/api/formatter.hpp"

#ifndef FMT_FORMAT_H_
#include <fmt/format.h>
#endif

namespace fmt {

/// Formats a Failure as its message, and an errc as its name. Takes the specifiers of a string.
template <class T, class Char, class Enable>
    requires redlock::detail::FormattedAsText<T, Char> && redlock::detail::LacksFormatAs<T>
struct formatter<T, Char, Enable> : redlock::detail::TextFormatter<fmt::formatter<fmt::string_view>> {};

}  // namespace fmt
