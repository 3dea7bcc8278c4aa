// SPDX-License-Identifier: Apache-2.0
// The output of redlock wills. A full pipe or a paused terminal must not keep it from freeing locks.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include <redlock/detail/base/system_errors.hpp>

#include "settings/settings.hpp"

namespace command {

/// Prints lines in order, on a thread of its own.
class Printer {
   public:
    /// A watcher drops lines if too many wait, and waits only briefly for them at its end.
    explicit Printer(bool may_drop) : may_drop_{may_drop} {
        try {
            std::thread{print_all, queue_}.detach();
        } catch (const std::system_error& error) {
            redlock::detail::throw_cannot_start(error.code().value(), "the thread that prints");
        }
    }
    Printer(const Printer&) = delete;
    Printer& operator=(const Printer&) = delete;
    ~Printer() {
        std::unique_lock lock{queue_->mutex};
        const auto is_printed = [&] { return queue_->lines.empty(); };
        if (may_drop_) {
            queue_->changed.wait_for(lock, std::chrono::seconds{1}, is_printed);
        } else {
            queue_->changed.wait(lock, is_printed);
        }
    }

    void result(std::string text) { add({print_line, std::move(text)}); }
    void problem(std::string text) { add({say, std::move(text)}); }

   private:
    static constexpr std::size_t lines_max = 10'000;

    struct Line {
        void (*print)(const std::string&);
        std::string text;
    };
    /// The thread shares it, because it may be blocked until the process exits.
    struct Queue {
        std::mutex mutex;
        std::condition_variable changed;
        std::deque<Line> lines;  ///< the first one stays until it is printed
    };

    void add(Line line) {
        const std::scoped_lock lock{queue_->mutex};
        if (may_drop_ && queue_->lines.size() > lines_max) return;
        if (may_drop_ && queue_->lines.size() == lines_max)
            line = {say, "the output is too slow: lines are dropped"};
        queue_->lines.push_back(std::move(line));
        queue_->changed.notify_all();
    }

    [[noreturn]] static void print_all(const std::shared_ptr<Queue>& queue) {
        for (std::unique_lock lock{queue->mutex};;) {
            queue->changed.wait(lock, [&] { return !queue->lines.empty(); });
            const Line line = std::move(queue->lines.front());
            lock.unlock();
            line.print(line.text);
            lock.lock();
            queue->lines.pop_front();
            queue->changed.notify_all();
        }
    }

    const bool may_drop_;
    const std::shared_ptr<Queue> queue_ = std::make_shared<Queue>();
};

}  // namespace command
