// SPDX-License-Identifier: Apache-2.0
// Lets an owner drop its reference to a Client without waiting for the Client's destructor.
#pragma once

#include <memory>
#include <utility>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// True while this thread is in drop_without_waiting(). The deleter reads it, because it takes no flag.
[[nodiscard]] inline bool& must_not_wait() noexcept {
    thread_local bool is_set = false;
    return is_set;
}

/// Drops one reference. If it is the last, another thread runs the destructor.
inline void drop_without_waiting(std::shared_ptr<void> owner) noexcept {
    const bool before = std::exchange(must_not_wait(), true);
    owner.reset();
    must_not_wait() = before;
}

}}}  // namespace redlock::detail
