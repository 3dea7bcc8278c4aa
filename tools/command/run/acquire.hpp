// SPDX-License-Identifier: Apache-2.0
// Gets the lock for redlock run, and explains a wait or a failure.
#pragma once

#include <variant>

#include <redlock/redlock.hpp>

#include "run/front.hpp"
#include "run/notices.hpp"
#include "run/run.hpp"

namespace command {

/// Describes why the lock was not acquired.
struct NoLock {
    Exit exit;
    bool is_conflict = false;  ///< another client holds it
};

/// Waits for the lock as `how` says. A fatal signal or the front's death ends the wait.
/// Names an ordinary holder only if `is_verbose`, because cron mails all output.
[[nodiscard]] std::variant<redlock::Lock, NoLock> acquire(redlock::Redlock& locks, const RunSettings& how,
                                                          bool is_verbose, const Front& front,
                                                          Notices& notices);

}  // namespace command
