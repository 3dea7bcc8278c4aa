// SPDX-License-Identifier: Apache-2.0
// Lets fmt and spdlog format a Failure and an errc. If your spdlog bundles fmt, include spdlog first.
#pragma once

#include "redlock/detail/api/formatter.hpp"

#ifndef FMT_FORMAT_H_
#include <fmt/format.h>
#endif

namespace fmt {

/// Format a Failure as its message, and an errc as its name. They take the specifiers of a string.
template <>
struct formatter<redlock::errc> : redlock::detail::TextFormatter<fmt::formatter<fmt::string_view>> {};
template <>
struct formatter<redlock::Failure> : redlock::detail::TextFormatter<fmt::formatter<fmt::string_view>> {};

}  // namespace fmt
