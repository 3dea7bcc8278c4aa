// SPDX-License-Identifier: Apache-2.0
// Converts a number to a size, which has fewer bits on some systems.
#pragma once

#include <concepts>
#include <cstddef>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The number must fit. This is a template, or g++ would warn of a useless cast if both types are the same.
template <class Size = std::size_t, std::unsigned_integral Number>
[[nodiscard]] constexpr Size as_size(Number number) noexcept {
    return static_cast<Size>(number);
}

}}}  // namespace redlock::detail
