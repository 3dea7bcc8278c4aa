// SPDX-License-Identifier: Apache-2.0
// An intrusive list, for queues that must work without allocating.
#pragma once

#include "redlock/detail/base/assert.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Links items through their members `previous` and `next`. It does not own them.
template <class T>
class List {
   public:
    [[nodiscard]] bool empty() const noexcept { return first_ == nullptr; }
    [[nodiscard]] T* first() const noexcept { return first_; }
    [[nodiscard]] T* last() const noexcept { return last_; }

    void push_back(T& item) noexcept { insert_after(last_, item); }

    /// Inserts at the front if `previous` is null.
    void insert_after(T* previous, T& item) noexcept {
        item.previous = previous;
        item.next = previous != nullptr ? previous->next : first_;
        (item.previous != nullptr ? item.previous->next : first_) = &item;
        (item.next != nullptr ? item.next->previous : last_) = &item;
    }

    void remove(T& item) noexcept {
        REDLOCK_ASSERT((item.previous != nullptr ? item.previous->next : first_) == &item);
        REDLOCK_ASSERT((item.next != nullptr ? item.next->previous : last_) == &item);
        (item.previous != nullptr ? item.previous->next : first_) = item.next;
        (item.next != nullptr ? item.next->previous : last_) = item.previous;
    }

   private:
    T* first_ = nullptr;
    T* last_ = nullptr;
};

}}}  // namespace redlock::detail
