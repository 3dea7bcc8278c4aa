// SPDX-License-Identifier: Apache-2.0
// Calls an observer, whose exceptions nobody could handle.
#pragma once

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

template <class Function>
void ignore_exceptions(const Function& function) noexcept {
    try {
        function();
    } catch (...) {
    }
}

}}}  // namespace redlock::detail
