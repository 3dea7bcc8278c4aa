// SPDX-License-Identifier: Apache-2.0
// Workarounds for g++ 11 and 12 in the option structs. Delete this file and function_member.hpp when those
// compilers are no longer supported.
#pragma once

#include <functional>
#include <new>
#include <type_traits>
#include <utility>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Wraps an option member to work around two g++ 12 bugs with brace-initialized options. At -O3 it warns that
/// an inlined std::function destructor uses uninitialized memory. Inside a co_await expression it copies
/// members bitwise and then destroys both copies, so a Member that has changed address must own nothing.
template <class T>
struct Member : T {
    using T::T;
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
    // Without these, a T or a non-const Member would be wrapped as a callable and never be empty.
    Member(const T& other) : T(other) {}                  // NOLINT(google-explicit-*)
    Member(T& other) : T(std::as_const(other)) {}         // NOLINT(google-explicit-*)
    Member(T&& other) noexcept : T(std::move(other)) {}   // NOLINT(google-explicit-*)
    Member(const T&& other) : T(std::as_const(other)) {}  // NOLINT(google-explicit-*)
    Member(Member& other) : T(static_cast<const T&>(other)) {}
    // NOLINTNEXTLINE(performance-noexcept-move-constructor): it copies
    Member(const Member&& other) : T(static_cast<const T&>(other)) {}
    /// Inheriting the assignments of T would make `= {}` ambiguous.
    template <class Value>
    // NOLINTNEXTLINE(misc-unconventional-assign-operator)
    std::enable_if_t<
        !std::is_base_of_v<Member, std::remove_cvref_t<Value>> && std::is_assignable_v<T&, Value>, Member&>
    operator=(Value&& value) noexcept(std::is_nothrow_assignable_v<T&, Value>) {
        T::operator=(std::forward<Value>(value));
        return *this;
    }
    [[gnu::noinline]] ~Member() {
        if (constructed_at_ != this) ::new (static_cast<T*>(this)) T{};
    }

    [[nodiscard]] const T& itself() const noexcept { return *this; }

   private:
    const void* constructed_at_ = this;
};

}}}  // namespace redlock::detail
