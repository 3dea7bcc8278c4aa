// SPDX-License-Identifier: Apache-2.0
// Collects the warnings that log_to() writes for one Redlock.
#pragma once

#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/observer.hpp"
#include "redlock/options.hpp"
#include "support/eventually.hpp"

namespace redlock::test {

class Warnings {
   public:
    [[nodiscard]] Options added_to(Options options) const {
        const auto add = [state = state_](Level level, std::string_view text) {
            const std::lock_guard lock{state->mutex};
            if (level == Level::warning) state->lines.emplace_back(text);
        };
        options.observer = combine_observers({log_to(add, Level::warning), state_});
        return options;
    }

    // Returns the warnings that contain `words`.
    [[nodiscard]] std::vector<std::string> so_far(std::string_view words = {}) const {
        const std::lock_guard lock{state_->mutex};
        std::vector<std::string> lines = state_->lines;
        std::erase_if(lines, [&](const std::string& line) { return line.find(words) == std::string::npos; });
        return lines;
    }

    // Like so_far(), but first waits for the last event. Destroy the Redlock and its locks before.
    [[nodiscard]] std::vector<std::string> at_end(std::string_view words = {}) const {
        EXPECT_TRUE(eventually(patience, [&] { return state_->is_closed.load(); }));
        return so_far(words);
    }

   private:
    struct State : Observer {
        void on_closed(const Event& /*event*/) override { is_closed = true; }

        std::mutex mutex;
        std::vector<std::string> lines;
        std::atomic<bool> is_closed{false};
    };
    std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace redlock::test
