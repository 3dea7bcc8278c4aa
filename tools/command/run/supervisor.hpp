// SPDX-License-Identifier: Apache-2.0
// Lets a job run while its lock is held, and no longer.
#pragma once

#include <optional>
#include <stop_token>
#include <string>

#include <redlock/lock.hpp>

#include "run/front.hpp"
#include "run/job.hpp"
#include "run/notices.hpp"
#include "run/run.hpp"
#include "run/stop_times.hpp"

namespace command {

class Supervisor {
   public:
    /// Starts the job.
    Supervisor(const redlock::Lock& lock, const RunSettings& how, const StopTimes& times, const Front& front,
               Notices& notices);

    /// Waits for the job. Returns how the command ended, unless we cut it short.
    [[nodiscard]] Exit wait();
    /// Returns false if the command could not be started. Call it after wait().
    [[nodiscard]] bool has_started() const noexcept { return job_.exec_error() == 0; }

   private:
    /// Waits for one event, forwards signals and reaps children.
    void step(Clock::time_point deadline = never);
    [[nodiscard]] bool may_run() const {
        return lock_.owns_lock() && !expiring_.stop_requested() && !front_.is_dead() && Clock::now() < limit_;
    }

    void await_command();
    void await_cleanup(int signal);
    void await_orphans(int signal);
    void await_requested_end();
    /// Waits for the processes that react to the signal. Returns one that still runs after that time.
    [[nodiscard]] std::optional<Process> await_handlers(int signal, std::chrono::milliseconds time);
    void end_without_front();
    /// Ends the job because the lock is lost, or has less than --stop-time left.
    [[nodiscard]] Exit end_for_loss();
    [[nodiscard]] Exit end_at_limit();
    /// Sends SIGTERM, and SIGKILL after --kill-after. Returns when the lock may be released.
    void end_job(const std::string& reason);
    /// Kills the job. Returns why a part of it survived.
    [[nodiscard]] std::optional<std::string> kill_job();

    const redlock::Lock& lock_;
    const RunSettings& how_;
    const StopTimes times_;
    const Front& front_;
    Notices& notices_;
    const std::stop_callback<void (*)()> on_lost_{lock_.lost(), Signals::wake};
    const std::stop_token expiring_{lock_.expiring(times_.stop_time)};
    const std::stop_callback<void (*)()> on_expiring_{expiring_, Signals::wake};
    Job job_;
    const Clock::time_point limit_ = how_.max_time.count() == 0 ? never : Clock::now() + how_.max_time;
    bool has_stopped_job_ = false;
    int end_request_ = 0;  ///< the last signal that asked us to end, or 0
};

}  // namespace command
