// SPDX-License-Identifier: Apache-2.0
// Splits a text into fields, without copying.
#pragma once

#include <algorithm>
#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Removes the first field and its separator from `text`, and returns that field.
constexpr std::string_view take_field(std::string_view& text, char separator) noexcept {
    const std::string_view field = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(text.size(), field.size() + 1));
    return field;
}

}}}  // namespace redlock::detail
