// SPDX-License-Identifier: Apache-2.0
// A queue that does not allocate while elements flow through it.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "redlock/detail/base/assert.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A ring buffer that doubles when it is full. std::deque would keep allocating and freeing blocks.
template <class T>
class Ring {
   public:
    [[nodiscard]] bool empty() const noexcept { return size_ == 0; }
    [[nodiscard]] std::size_t size() const noexcept { return size_; }
    /// Element 0 is the oldest.
    [[nodiscard]] const T& operator[](std::size_t i) const noexcept {
        REDLOCK_ASSERT(i < size_);
        return slots_[slot_of(i)];
    }

    void push_back(T&& element) {
        if (size_ == slots_.size()) grow();
        slots_[slot_of(size_++)] = std::move(element);
    }

    T pop_front() noexcept {
        REDLOCK_ASSERT(!empty());
        --size_;
        T& oldest = slots_[first_];
        first_ = slot_of(1);
        return std::move(oldest);
    }
    T pop_back() noexcept {
        REDLOCK_ASSERT(!empty());
        return std::move(slots_[slot_of(--size_)]);
    }

   private:
    [[nodiscard]] std::size_t slot_of(std::size_t i) const noexcept {
        return (first_ + i) & (slots_.size() - 1);
    }

    [[gnu::noinline]] void grow() {
        std::vector<T> larger(slots_.empty() ? 16 : 2 * slots_.size());
        for (std::size_t i = 0; i < size_; ++i) larger[i] = std::move(slots_[slot_of(i)]);
        slots_ = std::move(larger);
        first_ = 0;
    }

    std::vector<T> slots_;  ///< the size is a power of two, or 0
    std::size_t first_ = 0;
    std::size_t size_ = 0;
};

}}}  // namespace redlock::detail
