// SPDX-License-Identifier: Apache-2.0
// Workarounds for g++ 12 in the option structs. Delete this file when that compiler is no longer supported.
#pragma once

#include <functional>
#include <new>
#include <utility>

#include "redlock/version.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Wraps an option member to work around two g++ 12 bugs with brace-initialized options. At -O3 it warns that
/// an inlined std::function destructor uses uninitialized memory. Inside a co_await expression it copies
/// members bitwise and then destroys both copies, so a Member that has changed address must own nothing.
template <class T>
struct Member : T {
    using T::T;
    using T::operator=;
    Member() = default;
    Member(const Member& other) : T(static_cast<const T&>(other)) {}
    Member(Member&& other) noexcept : T(static_cast<T&&>(other)) {}
    // NOLINTNEXTLINE(bugprone-unhandled-self-assignment): T handles it
    Member& operator=(const Member& other) {
        T::operator=(static_cast<const T&>(other));
        return *this;
    }
    Member& operator=(Member&& other) noexcept {
        T::operator=(static_cast<T&&>(other));
        return *this;
    }
    Member(const T& other) : T(other) {}                 // NOLINT(google-explicit-*)
    Member(T&& other) noexcept : T(std::move(other)) {}  // NOLINT(google-explicit-*)
    [[gnu::noinline]] ~Member() {
        if (constructed_at_ != this) ::new (static_cast<T*>(this)) T{};
    }

    [[nodiscard]] const T& itself() const noexcept { return *this; }

   private:
    const void* constructed_at_ = this;
};

template <class Function>
struct AsMember;

/// A Member that holds a std::function. It is itself a specialization of std::function, because the standard
/// keeps a copy empty only for those. It would wrap any other class as a callable.
template <class Function>
using FunctionMember = std::function<AsMember<Function>>;

}}}  // namespace redlock::detail

/// @cond
template <class Function>
// NOLINTNEXTLINE(cert-dcl58-cpp, *-special-member-functions): allowed, since it depends on a type of ours
class std::function<redlock::detail::AsMember<Function>> : public redlock::detail::Member<Function> {
    using Base = redlock::detail::Member<Function>;

   public:
    using Base::Base;
    using Base::operator=;
    function() = default;
    function(const function&) = default;
    function(function&&) noexcept = default;
    function& operator=(const function&) = default;
    function& operator=(function&&) noexcept = default;

    // Without these, the inherited templates would wrap the other function instead of copying it.
    function(Function& other) : Base(std::as_const(other)) {}         // NOLINT(google-explicit-*)
    function(const Function&& other) : Base(std::as_const(other)) {}  // NOLINT(google-explicit-*)
    function(function& other) : Base(other.itself()) {}
    function(const function&& other) : Base(other.itself()) {}  // NOLINT(performance-noexcept-move-*)
    // NOLINTNEXTLINE(misc-unconventional-assign-operator, bugprone-unhandled-self-assignment)
    function& operator=(function& other) {
        *this = std::as_const(other);
        return *this;
    }
    // NOLINTNEXTLINE(misc-unconventional-assign-operator, performance-noexcept-move-constructor): it copies
    function& operator=(const function&& other) {
        *this = std::as_const(other);
        return *this;
    }
};
/// @endcond
