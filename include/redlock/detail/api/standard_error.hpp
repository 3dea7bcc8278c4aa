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

/// A daemon may close standard error, and then get that number for a file or a socket of its own. So this
/// writes nothing if standard error was closed at the construction, or is now close-on-exec.
class StandardError {
   public:
    /// Writes the line in one piece, and without stdio, for whose lock exit() would wait.
    void operator()(Level level, std::string_view text) const {
        if (!was_open_ || ::fcntl(STDERR_FILENO, F_GETFD) != 0) return;
        const std::string line = joined({"redlock: ", to_string(level), ": ", text, "\n"});
        [[maybe_unused]] const auto written = ::write(STDERR_FILENO, line.data(), line.size());
    }

   private:
    bool was_open_ = ::fcntl(STDERR_FILENO, F_GETFD) >= 0;
};

}}}  // namespace redlock::detail
