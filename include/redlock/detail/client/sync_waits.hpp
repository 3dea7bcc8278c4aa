// SPDX-License-Identifier: Apache-2.0
// Defines sync_waits_here(). Included at the end of async_call.hpp.
#pragma once

#include "redlock/detail/base/inline.hpp"
#include "redlock/detail/client/async_call.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

REDLOCK_INLINE SyncWaits& sync_waits_here() noexcept {
    thread_local SyncWaits waits;
    return waits;
}

}}}  // namespace redlock::detail
