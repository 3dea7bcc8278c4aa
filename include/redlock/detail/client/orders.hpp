// SPDX-License-Identifier: Apache-2.0
// What a caller asks for. Locker::task_for() says what each does, for blocking and asynchronous calls alike.
#pragma once

#include <chrono>
#include <cstdint>
#include <span>

#include "redlock/fwd.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Asks for a lease.
struct Claim {
    const Resources& resources;
    const LockOptions& how;
    const Token* token = nullptr;  ///< the one to adopt, if any
    std::span<const std::uint64_t> fencing_tokens{};
};

/// Asks for a change of a lease.
struct Order {
    enum class Kind : std::uint8_t { extend, share, unlock };

    Kind kind{};
    std::chrono::milliseconds ttl{};  ///< of an extension
};

}}}  // namespace redlock::detail
