// SPDX-License-Identifier: Apache-2.0
// Repairs the terminal after a job that could not do so itself.
#pragma once

#include <termios.h>
#include <unistd.h>

#include <cerrno>

#include "run/signals.hpp"

namespace command {

/// The terminal's modes at the start. A killed editor, shell or sudo leaves the terminal raw, and the
/// caller's shell repairs that only if we die of a signal.
class SavedTerminal {
   public:
    /// Does nothing if another job or the shell has the terminal by now.
    void restore() const noexcept {
        const pid_t owner = ::tcgetpgrp(STDIN_FILENO);
        if (!is_saved_ || owner <= 0) return;
        if (owner != ::getpgrp() && (::kill(-owner, 0) == 0 || errno != ESRCH)) return;
        const sigset_t stop = set_of(SIGTTOU);
        ::pthread_sigmask(SIG_BLOCK, &stop, nullptr);
        ::tcsetpgrp(STDIN_FILENO, ::getpgrp());  // a job that was a shell has taken it
        ::tcsetattr(STDIN_FILENO, TCSANOW, &modes_);
    }

   private:
    termios modes_{};
    // In a pipeline the modes may be a pager's.
    bool is_saved_ = ::isatty(STDOUT_FILENO) == 1 && ::tcgetpgrp(STDIN_FILENO) == ::getpgrp() &&
                     ::tcgetattr(STDIN_FILENO, &modes_) == 0;
};

}  // namespace command
