// SPDX-License-Identifier: Apache-2.0
// The type of an option that holds a std::function. A copy of an empty one must be empty.
//
// With libstdc++ the type has to be a Member: g++ 12 needs that, and a library that g++ 12 compiled must work
// with a program from another compiler. But std::function would wrap a Member like any other callable.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <type_traits>
#include <utility>

#include "redlock/detail/base/gcc12.hpp"
#include "redlock/fwd.hpp"

#if !defined(_GLIBCXX_RELEASE)

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {
template <class Function>
using FunctionMember = Function;
}}}  // namespace redlock::detail

#elif _GLIBCXX_RELEASE >= 16

// The standard keeps the copy empty for every specialization of std::function, so we add one.
namespace redlock { inline namespace REDLOCK_ABI { namespace detail {
template <class Function>
using FunctionMember = std::function<Member<Function>>;
}}}  // namespace redlock::detail

template <class Function>
class std::function<redlock::detail::Member<Function>> : public redlock::detail::Member<Function> {
    using Base = redlock::detail::Member<Function>;

   public:
    using Base::Base;
    function() = default;
    function(const function&) = default;
    function(function&&) noexcept = default;
    function& operator=(const function&) = default;
    function& operator=(function&&) noexcept = default;

    // Without these, the inherited template would wrap the other option instead of copying it.
    function(function& other) : Base(other.itself()) {}
    function(const function&& other) : Base(other.itself()) {}

    template <class Value>
    std::enable_if_t<std::is_assignable_v<Base&, Value>, function&> operator=(Value&& value) noexcept(
        std::is_nothrow_assignable_v<Base&, Value>) {
        Base::operator=(std::forward<Value>(value));
        return *this;
    }
};

#else

// A template over std::function<Signature> would deduce the wrong signature from the specialization above,
// and programs for libstdc++ before 16 may rely on that deduction. So we specialize the internal test for
// emptiness instead, which no longer changes in those versions.
namespace redlock { inline namespace REDLOCK_ABI { namespace detail {
template <class Function>
using FunctionMember = Member<Function>;
}}}  // namespace redlock::detail

#define REDLOCK_COPY_KEEPS_EMPTY(...)                                                                        \
    template <>                                                                                              \
    template <>                                                                                              \
    inline bool std::_Function_base::_Base_manager<redlock::detail::Member<std::function<__VA_ARGS__>>>::    \
        _M_not_empty_function(const redlock::detail::Member<std::function<__VA_ARGS__>>& function) noexcept( \
            noexcept(_M_not_empty_function(0))) {                                                            \
        return static_cast<bool>(function);                                                                  \
    }
REDLOCK_COPY_KEEPS_EMPTY(std::optional<std::chrono::milliseconds>(std::uint32_t, const redlock::Failure&))
REDLOCK_COPY_KEEPS_EMPTY(redlock::Credentials(const redlock::Endpoint&))
REDLOCK_COPY_KEEPS_EMPTY(void(std::function<void()>))
#undef REDLOCK_COPY_KEEPS_EMPTY

#endif
