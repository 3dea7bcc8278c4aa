// SPDX-License-Identifier: Apache-2.0
// The interface through which Nodes calls the engine.
#pragma once

#include <cstddef>

#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/nodes/round.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Scheduler implements it. Driver only.
struct NodesEvents {
    virtual void on_verdict(Round& round, Verdict verdict) = 0;
    virtual void on_new_deadline(Round& round, TimePoint deadline) = 0;
    /// A node has a new connection.
    virtual void on_login(std::size_t node) = 0;
    virtual void on_connection_changed() = 0;

   protected:
    ~NodesEvents() = default;
};

}}}  // namespace redlock::detail
