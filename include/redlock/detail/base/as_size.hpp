// SPDX-License-Identifier: Apache-2.0
// Converts a number of 64 bits to a size, which may have 32.
#pragma once

#include <concepts>
#include <cstddef>

#include "redlock/version.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// The number must fit. Outside a template, g++ would call the cast useless if both types are the same.
template <std::unsigned_integral Number>
[[nodiscard]] constexpr std::size_t as_size(Number number) noexcept {
    return static_cast<std::size_t>(number);
}

}}}  // namespace redlock::detail
