// SPDX-License-Identifier: Apache-2.0
// A vector that stores its first few elements in place.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <initializer_list>
#include <memory>
#include <new>
#include <span>
#include <type_traits>
#include <utility>

namespace redlock { inline namespace v0_6 { namespace detail {

/// Allocates only if it holds more than `InPlace` elements. Moving a T must not throw.
template <class T, std::uint32_t InPlace>
class SmallVector {
   public:
    SmallVector() noexcept {}  // NOLINT(*-member-init, modernize-use-equals-default): in_place_ is raw memory
    explicit SmallVector(std::size_t count) : SmallVector{} {
        reserve(count);
        for (; size_ < count; ++size_) ::new (end()) T{};
    }
    SmallVector(std::size_t count, const T& value) : SmallVector{} {
        reserve(count);
        for (; size_ < count; ++size_) ::new (end()) T(value);
    }

    SmallVector(std::initializer_list<T> values) : SmallVector{} { append({values.begin(), values.size()}); }
    SmallVector(const SmallVector& other) : SmallVector{} { append(other); }
    SmallVector(SmallVector&& other) noexcept : SmallVector{} { take(other); }
    SmallVector& operator=(const SmallVector& other) {
        if (this == &other) return *this;
        clear();
        append(other);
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
    // A span checks the index if the standard library's assertions are on.
    [[nodiscard]] T& operator[](std::size_t i) noexcept { return std::span<T>{data_, size_}[i]; }
    [[nodiscard]] const T& operator[](std::size_t i) const noexcept { return std::span<T>{data_, size_}[i]; }

    void push_back(T value) {
        reserve(size() + 1);
        ::new (end()) T(std::move(value));
        ++size_;
    }

    /// The values must not be this vector's own.
    void append(std::span<const T> values) {
        reserve(size() + values.size());
        std::uninitialized_copy_n(values.data(), values.size(), end());
        size_ += static_cast<std::uint32_t>(values.size());
    }

    /// Also frees the memory.
    void clear() noexcept {
        std::destroy_n(data_, size_);
        if (capacity_ != InPlace) std::allocator<T>{}.deallocate(data_, capacity_);
        reset();
    }

    friend bool operator==(const SmallVector& a, const SmallVector& b) {
        return std::equal(a.begin(), a.end(), b.begin(), b.end());
    }

   private:
    void reserve(std::size_t count) {
        if (count > capacity_) grow(count);
    }

    [[gnu::noinline]] void grow(std::size_t count) {
        const std::size_t capacity = std::max(count, 2 * size());
        if (capacity > UINT32_MAX) throw std::bad_alloc{};
        T* const larger = std::allocator<T>{}.allocate(capacity);
        const std::uint32_t size = size_;
        move_elements_to(larger);
        clear();
        data_ = larger;
        size_ = size;
        capacity_ = static_cast<std::uint32_t>(capacity);
    }

    void move_elements_to(T* place) noexcept {
        if constexpr (std::is_trivially_copyable_v<T>) {
            std::memcpy(static_cast<void*>(place), data_, size() * sizeof(T));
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
