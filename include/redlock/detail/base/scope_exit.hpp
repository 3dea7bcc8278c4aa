// SPDX-License-Identifier: Apache-2.0
// Cleanup at the end of a scope.
#pragma once

#include <utility>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

template <class Function>
class ScopeExit {
   public:
    explicit ScopeExit(Function function) : function_{std::move(function)} {}
    ScopeExit(const ScopeExit&) = delete;
    ScopeExit& operator=(const ScopeExit&) = delete;
    ~ScopeExit() { function_(); }

   private:
    Function function_;
};

}}}  // namespace redlock::detail
