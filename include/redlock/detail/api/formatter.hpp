// SPDX-License-Identifier: Apache-2.0
// The formatter behind fmt.hpp and format.hpp.
#pragma once

#include <concepts>
#include <string_view>

#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Selects our formatters. They name no type, so a program's own formatter is more specialized, and wins.
template <class T, class Char>
concept FormattedAsText = std::same_as<Char, char> && (std::same_as<T, Failure> || std::same_as<T, errc>);

/// If a program defines format_as() for a type, fmt uses that as its formatter.
template <class T>
concept LacksFormatAs = !requires(const T& value) { format_as(value); };

/// `Base` formats a std::string_view, and reads the width and the alignment.
template <class Base>
struct TextFormatter : Base {
    template <class Context>
    auto format(const Failure& failure, Context& context) const {
        return Base::format(std::string_view{failure.message()}, context);
    }
    template <class Context>
    auto format(errc code, Context& context) const {
        return Base::format(to_string(code), context);
    }
};

}}}  // namespace redlock::detail
