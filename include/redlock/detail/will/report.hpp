// SPDX-License-Identifier: Apache-2.0
// Tells the observer what has happened to the file of a will.
#pragma once

#include <filesystem>
#include <string_view>

#include "redlock/detail/nodes/event_queue.hpp"
#include "redlock/events.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// `events` is null without an observer.
inline void report_will(EventQueue* events, WillEvent::Kind kind, const std::filesystem::path& path,
                        std::string_view detail = {}) noexcept {
    if (events == nullptr) return;
    events->post(&Observer::on_will, [&](WillEvent& event) {
        event.kind = kind;
        event.path = path.native();
        event.detail = detail;
    });
}

}}}  // namespace redlock::detail
