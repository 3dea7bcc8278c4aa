// SPDX-License-Identifier: Apache-2.0
// Messages that never block the sender.
#pragma once

#include <future>
#include <mutex>
#include <string>
#include <utility>

#include "settings/settings.hpp"

namespace command {

/// Prints messages in order, in the background. Standard error may be a full pipe or a paused terminal, and
/// that must not delay the end of a job. Thread-safe. The destructor waits for the last message.
class Notices {
   public:
    ~Notices() {
        if (last_.valid()) last_.wait();
    }

    /// Skips a message that repeats the previous one.
    void add(const std::string& text) {
        const std::scoped_lock lock{mutex_};
        if (std::exchange(last_text_, text) == text) return;
        last_ = std::async([text, previous = last_]() mutable {
            if (previous.valid()) std::exchange(previous, {}).wait();
            say(text);
        });
    }

   private:
    std::mutex mutex_;
    std::string last_text_;
    std::shared_future<void> last_;
};

}  // namespace command
