// SPDX-License-Identifier: Apache-2.0
// Where the log goes, unless the program takes its lines.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <string>
#include <string_view>

#include "redlock/detail/base/format.hpp"
#include "redlock/observer.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Writes the line in one piece, and without stdio, for whose lock exit() would wait.
inline void log_to_stderr(Level level, std::string_view text) {
    // If standard error was closed, a node's socket may have its number. All ours are close-on-exec.
    if (::fcntl(STDERR_FILENO, F_GETFD) != 0) return;
    const std::string line = joined({"redlock: ", to_string(level), ": ", text, "\n"});
    [[maybe_unused]] const auto written = ::write(STDERR_FILENO, line.data(), line.size());
}

}}}  // namespace redlock::detail
