// SPDX-License-Identifier: Apache-2.0
// The messages of redlock run. They must not delay the job's end, a renewal or the release.
#pragma once

#include <mutex>
#include <string>
#include <utility>

#include "run/signals.hpp"
#include "settings/output.hpp"
#include "settings/settings.hpp"

namespace command {

/// Keeps say() from blocking, in any thread. The destructor waits for the last message, unless nobody reads
/// it. So a process has only one, which ends last.
class Notices {
   public:
    Notices() noexcept { queue_messages(); }
    Notices(const Notices&) = delete;
    Notices& operator=(const Notices&) = delete;
    ~Notices() { await_messages(was_asked_to_end); }

    /// Skips a message that repeats the previous one. Thread-safe.
    void add(const std::string& text) {
        const std::scoped_lock lock{mutex_};
        if (std::exchange(last_text_, text) != text) say(text);
    }

   private:
    std::mutex mutex_;
    std::string last_text_;
};

}  // namespace command
