// SPDX-License-Identifier: Apache-2.0
// A task that nobody waits for.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "redlock/engine/call.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Ends itself when the task has ended.
template <class T>
class Detached final : private TaskDone {
   public:
    /// `make` makes the task, for the call that it is given.
    template <class Make>
    static void start(Make make) {
        std::unique_ptr<Detached> detached{new Detached};
        detached->task_.emplace(make(&detached->call_));
        Detached& self = *detached.release();
        self.task_->start(self);
    }

   private:
    friend std::default_delete<Detached>;

    Detached() = default;
    ~Detached() = default;
    void on_task_done() noexcept override { delete this; }

    Call call_{CallbackThread::any};
    std::optional<Task<T>> task_;
};

}}}  // namespace redlock::detail
