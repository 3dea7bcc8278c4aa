// SPDX-License-Identifier: Apache-2.0
// Intrusive reference counting.
//
// Unlike std::shared_ptr, a Ref can be made from a raw pointer, and its object comes from the Recycler.
// Use it only if ownership is shared.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "redlock/detail/base/recycler.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The base class of everything that a Ref owns.
class Counted : public Recycled {
   public:
    Counted& operator=(const Counted&) = delete;

    void add_reference() const noexcept { references_.fetch_add(1, std::memory_order_relaxed); }

    [[gnu::noinline]] void drop_reference() const noexcept {
        // No other thread can add a reference if this is the only one, so that case needs no atomic write.
        const bool is_only = references_.load(std::memory_order_acquire) == 1;
        if (is_only || references_.fetch_sub(1, std::memory_order_acq_rel) == 1) delete this;
    }

    [[nodiscard]] std::uint32_t references() const noexcept {
        return references_.load(std::memory_order_relaxed);
    }

   protected:
    Counted() = default;
    Counted(const Counted&) noexcept {}  // a copy starts with its own count
    virtual ~Counted() = default;

   private:
    mutable std::atomic<std::uint32_t> references_{0};
};

/// The part of a Ref that does not depend on the type.
class AnyRef {
   public:
    AnyRef() = default;
    AnyRef(const AnyRef& other) noexcept : AnyRef{other.object_} {}
    AnyRef(AnyRef&& other) noexcept : object_{std::exchange(other.object_, nullptr)} {}
    // NOLINTNEXTLINE(bugprone-unhandled-self-assignment): it copies first
    AnyRef& operator=(const AnyRef& other) noexcept {
        *this = AnyRef{other};
        return *this;
    }
    AnyRef& operator=(AnyRef&& other) noexcept {
        AnyRef{std::move(other)}.swap(*this);
        return *this;
    }
    ~AnyRef() {
        if (object_ != nullptr) object_->drop_reference();
    }

    [[nodiscard]] explicit operator bool() const noexcept { return object_ != nullptr; }
    void reset() noexcept { *this = AnyRef{}; }

   protected:
    explicit AnyRef(const Counted* object) noexcept : object_{object} {
        if (object != nullptr) object->add_reference();
    }

    // NOLINTNEXTLINE(*-const-cast): Ref<const T> restores the const
    [[nodiscard]] Counted* object() const noexcept { return const_cast<Counted*>(object_); }
    void swap(AnyRef& other) noexcept { std::swap(object_, other.object_); }

   private:
    const Counted* object_ = nullptr;
};

/// Shares ownership of a T, or is null. As with std::shared_ptr, threads may use different Refs to one object
/// concurrently, but not the same Ref. Copying, moving and destroying need no definition of T.
template <class T>
class Ref : private AnyRef {
   public:
    Ref() = default;
    Ref(std::nullptr_t) noexcept {}  // NOLINT(google-explicit-constructor): converts like a pointer
    explicit Ref(T* object) noexcept : AnyRef{object} {}
    template <class U, class = decltype(std::declval<T*&>() = std::declval<U*>())>
    // NOLINTNEXTLINE(google-explicit-constructor): converts like a pointer
    Ref(Ref<U> other) noexcept : AnyRef{static_cast<AnyRef&&>(other)} {}

    [[nodiscard]] T* get() const noexcept { return static_cast<T*>(object()); }
    [[nodiscard]] T& operator*() const noexcept { return static_cast<T&>(*object()); }
    [[nodiscard]] T* operator->() const noexcept { return &**this; }
    using AnyRef::operator bool;
    using AnyRef::reset;
    void swap(Ref& other) noexcept { AnyRef::swap(other); }

    friend bool operator==(const Ref& a, const Ref& b) noexcept { return a.object() == b.object(); }

   private:
    template <class U>
    friend class Ref;
};

/// Lets a Ref own a value of a class that is not Counted.
template <class T>
struct CountedValue final : Counted, T {
    using T::T;
    explicit CountedValue(T value) : T(std::move(value)) {}
};

template <class T, class... Arguments>
[[nodiscard]] Ref<T> make_ref(Arguments&&... arguments) {
    return Ref<T>{new T(std::forward<Arguments>(arguments)...)};
}

}}}  // namespace redlock::detail
