// SPDX-License-Identifier: Apache-2.0
// Intrusive reference counting.
//
// std::shared_ptr generates a control block for each type, and inlines the code that drops a reference into
// every function that holds one. With Ref, a file that takes a lock compiles a few percent faster.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "redlock/detail/base/recycler.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// The base class of everything that a Ref owns.
class Counted : public Recycled {
   public:
    Counted& operator=(const Counted&) = delete;

    void add_reference() const noexcept { references_.fetch_add(1, std::memory_order_relaxed); }

    /// Dropping the last reference destroys the object.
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

/// Shares ownership of a T, or is null. As with std::shared_ptr, threads may use different Refs to one object
/// concurrently, but not the same Ref.
template <class T>
class Ref {
   public:
    Ref() = default;
    Ref(std::nullptr_t) noexcept {}  // NOLINT(google-explicit-constructor): converts like a pointer
    explicit Ref(T* object) noexcept : object_{object} {
        if (object != nullptr) object->add_reference();
    }
    Ref(const Ref& other) noexcept : Ref{other.object_} {}
    Ref(Ref&& other) noexcept : object_{std::exchange(other.object_, nullptr)} {}
    template <class U>
    Ref(const Ref<U>& other) noexcept : Ref{other.get()} {}  // NOLINT(google-explicit-constructor)
    template <class U>
    // NOLINTNEXTLINE(google-explicit-constructor)
    Ref(Ref<U>&& other) noexcept : object_{std::exchange(other.object_, nullptr)} {}
    Ref& operator=(Ref other) noexcept {
        std::swap(object_, other.object_);
        return *this;
    }
    ~Ref() {
        if (object_ != nullptr) object_->drop_reference();
    }

    [[nodiscard]] T* get() const noexcept { return object_; }
    [[nodiscard]] T& operator*() const noexcept { return *object_; }
    [[nodiscard]] T* operator->() const noexcept { return object_; }
    [[nodiscard]] explicit operator bool() const noexcept { return object_ != nullptr; }
    /// Returns the number of owners. It is exact only if no other thread changes it.
    [[nodiscard]] std::size_t use_count() const noexcept {
        return object_ != nullptr ? object_->references() : 0;
    }
    void swap(Ref& other) noexcept { std::swap(object_, other.object_); }
    void reset() noexcept { *this = Ref{}; }

    friend bool operator==(const Ref&, const Ref&) = default;

   private:
    template <class U>
    friend class Ref;

    T* object_ = nullptr;
};

template <class T, class... Arguments>
[[nodiscard]] Ref<T> make_ref(Arguments&&... arguments) {
    return Ref<T>{new T(std::forward<Arguments>(arguments)...)};
}

}}}  // namespace redlock::detail
