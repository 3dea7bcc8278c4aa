// SPDX-License-Identifier: Apache-2.0
// A vector that stores its first few elements in place.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <initializer_list>
#include <new>
#include <span>
#include <type_traits>
#include <utility>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns `i`. A span checks it, if the standard library's assertions are on.
[[nodiscard]] inline std::size_t checked_index(std::size_t i, const void* items, std::size_t size) noexcept {
    static_cast<void>(std::span<const char>{static_cast<const char*>(items), size}[i]);
    return i;
}

/// Allocates only if it holds more than `InPlace` elements. Moving a T must not throw.
template <class T, std::uint32_t InPlace>
class SmallVector {
   public:
    SmallVector() noexcept {}  // NOLINT(*-member-init, modernize-use-equals-default): in_place_ is raw memory
    explicit SmallVector(std::size_t count) : SmallVector{} {
        reserve(count);
        for (; size_ < count; ++size_) ::new (data_ + size_) T{};
    }
    SmallVector(std::size_t count, const T& value) : SmallVector{} {
        reserve(count);
        for (; size_ < count; ++size_) ::new (data_ + size_) T(value);
    }

    SmallVector(std::initializer_list<T> values) : SmallVector{} { append(values.begin(), values.size()); }
    SmallVector(const SmallVector& other) : SmallVector{} { append(other.data_, other.size_); }
    SmallVector(SmallVector&& other) noexcept : SmallVector{} { take(other); }
    SmallVector& operator=(const SmallVector& other) {
        if (this == &other) return *this;
        clear();
        append(other.data_, other.size_);
        return *this;
    }
    SmallVector& operator=(SmallVector&& other) noexcept {
        if (this == &other) return *this;
        clear();
        take(other);
        return *this;
    }
    ~SmallVector() { clear(); }

    [[nodiscard]] std::size_t size() const noexcept { return size_; }
    [[nodiscard]] bool empty() const noexcept { return size_ == 0; }
    [[nodiscard]] T* begin() noexcept { return data_; }
    [[nodiscard]] T* end() noexcept { return data_ + size_; }
    [[nodiscard]] const T* begin() const noexcept { return data_; }
    [[nodiscard]] const T* end() const noexcept { return data_ + size_; }
    [[nodiscard]] const T& front() const noexcept { return (*this)[0]; }
    [[nodiscard]] const T& back() const noexcept { return (*this)[size() - 1]; }
    [[nodiscard]] T& operator[](std::size_t i) noexcept { return data_[checked_index(i, data_, size_)]; }
    [[nodiscard]] const T& operator[](std::size_t i) const noexcept {
        return data_[checked_index(i, data_, size_)];
    }

    void push_back(T value) {
        if (size_ == capacity_) grow(size() + 1);
        ::new (data_ + size_) T(std::move(value));
        ++size_;
    }
    /// Unlike clear(), it keeps the memory.
    void truncate(std::size_t count) noexcept {
        while (size_ > count) pop_back();
    }
    void pop_back() noexcept { data_[checked_index(--size_, data_, capacity_)].~T(); }

    /// The values must not be this vector's own.
    void append(std::span<const T> values) { append(values.data(), values.size()); }

    void reserve(std::size_t count) {
        if (count > capacity_) grow(count);
    }

    /// Also frees the memory.
    void clear() noexcept {
        if constexpr (!std::is_trivially_destructible_v<T>) {
            for (std::uint32_t i = 0; i < size_; ++i) data_[i].~T();
        }
        size_ = 0;
        if (capacity_ == InPlace) return;
        ::operator delete(data_);
        reset();
    }

    friend bool operator==(const SmallVector& a, const SmallVector& b) { return std::ranges::equal(a, b); }

   private:
    static constexpr std::size_t item_size =
        sizeof(T);  // NOLINT(bugprone-sizeof-expression): T may be a pointer

    void append(const T* values, std::size_t count) {
        reserve(size() + count);
        if constexpr (std::is_trivially_copyable_v<T>) {
            if (count != 0) std::memcpy(static_cast<void*>(data_ + size_), values, count * item_size);
            size_ += static_cast<std::uint32_t>(count);
        } else {
            for (std::size_t i = 0; i < count; ++i, ++size_) ::new (data_ + size_) T(values[i]);
        }
    }

    [[gnu::noinline]] void grow(std::size_t count) {
        const std::size_t capacity = std::max(count, 2 * size());
        static_assert(alignof(T) <= __STDCPP_DEFAULT_NEW_ALIGNMENT__);
        if (capacity > std::min<std::size_t>(UINT32_MAX, PTRDIFF_MAX / item_size)) throw std::bad_alloc{};
        T* const larger = static_cast<T*>(::operator new(capacity * item_size));
        const std::uint32_t size = size_;
        move_elements_to(larger);
        clear();
        data_ = larger;
        size_ = size;
        capacity_ = static_cast<std::uint32_t>(capacity);
    }

    void move_elements_to(T* place) noexcept {
        if constexpr (std::is_trivially_copyable_v<T>) {
            if (!empty()) std::memcpy(static_cast<void*>(place), data_, size() * item_size);
        } else {
            for (T& element : *this) ::new (place++) T(std::move(element));
        }
    }

    /// Requires that this vector was cleared.
    void take(SmallVector& other) noexcept {
        size_ = other.size_;
        if (other.capacity_ == InPlace) {
            other.move_elements_to(data_);
            return other.clear();
        }
        data_ = other.data_;
        capacity_ = other.capacity_;
        other.reset();
    }

    void reset() noexcept {
        data_ = in_place_;
        size_ = 0;
        capacity_ = InPlace;
    }

    T* data_ = in_place_;
    std::uint32_t size_ = 0;
    std::uint32_t capacity_ = InPlace;
    union {
        T in_place_[InPlace];  // NOLINT(readability-identifier-naming): the union is private
    };
};

}}}  // namespace redlock::detail
