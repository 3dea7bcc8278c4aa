// SPDX-License-Identifier: Apache-2.0
// The events that the engine reports to the layers above it.
#pragma once

#include <cstddef>
#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Locker forwards these events to the waiters and to NodeWatch, and Client forwards them to its background
/// thread. The caller holds no mutex. By default an event is ignored.
struct EngineEvents {
    EngineEvents() = default;
    EngineEvents(const EngineEvents&) = delete;
    EngineEvents& operator=(const EngineEvents&) = delete;
    virtual ~EngineEvents() = default;

    /// A notice for a waiter has arrived. Driver only.
    virtual void on_notice(std::size_t /*node*/, std::string_view /*payload*/) {}
    /// A node has a new connection. Driver only.
    virtual void on_login(std::size_t /*node*/) {}
    /// The first background task has started, or the last one has ended.
    virtual void on_background_tasks_changed() noexcept {}
    /// The driver starts a turn.
    virtual void on_turn() {}
    /// The last caller leaves the engine, which is not idle yet: another thread must drive.
    virtual void on_unfinished() noexcept {}
};

}}}  // namespace redlock::detail
