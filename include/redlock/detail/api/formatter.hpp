// SPDX-License-Identifier: Apache-2.0
// The formatter behind fmt.hpp and format.hpp.
#pragma once

#include <string_view>

#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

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
