// SPDX-License-Identifier: Apache-2.0
// How much of Options::backlog each kind of work may take (R19, R37, R53).
#pragma once

#include <cstddef>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The shares are limits that overlap, and add up to more than the whole. Node enforces the backlog itself.
struct BacklogShares {
    std::size_t whole = 0;

    /// For all asynchronous and background tasks; extensions may take all of it. Blocking calls get the rest.
    [[nodiscard]] constexpr std::size_t window() const noexcept { return whole * 3 / 4; }
    /// async_calls(), repairs() and early_renewals() are parts of window().
    [[nodiscard]] constexpr std::size_t async_calls() const noexcept { return whole / 4; }
    [[nodiscard]] constexpr std::size_t repairs() const noexcept { return whole / 8; }
    [[nodiscard]] constexpr std::size_t early_renewals() const noexcept { return whole / 16; }

    /// The readers of one local queue that ask at once. Asynchronous ones also count in async_calls().
    [[nodiscard]] constexpr std::size_t parallel_readers() const noexcept { return whole / 4; }
    /// The requests that check() or the execution of a will sends at once. They bypass the window.
    [[nodiscard]] constexpr std::size_t batch() const noexcept { return whole / 4; }

    /// Requests that create keys leave this much free on each node.
    [[nodiscard]] constexpr std::size_t kept_for_extensions() const noexcept { return whole / 8; }
    /// A node with more requests than this has begun to use that reserve.
    [[nodiscard]] constexpr std::size_t nearly_full() const noexcept { return whole * 7 / 8; }

    /// Releases that no caller waits for. Releases have a backlog of their own, of the same size.
    [[nodiscard]] constexpr std::size_t background_releases() const noexcept { return whole / 4; }
    /// Pending releases fill at most 1 / pending_release_portions of the backlog for releases.
    static constexpr std::size_t pending_release_portions = 8;
};

}}}  // namespace redlock::detail
