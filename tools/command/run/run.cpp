// SPDX-License-Identifier: Apache-2.0
#include "run/run.hpp"

#include <algorithm>
#include <exception>
#include <future>
#include <stdexcept>
#include <string_view>
#include <utility>
#include <variant>

#include <redlock/detail/base/format.hpp>
#include <redlock/detail/client/client_interface.hpp>
#include <redlock/detail/protocol/quorum.hpp>
#include <redlock/redlock.hpp>

#include "run/acquire.hpp"
#include "run/front.hpp"
#include "run/stop_times.hpp"
#include "run/supervisor.hpp"
#include "run/terminal.hpp"
#include "run/textfile.hpp"

namespace command {
namespace {

using namespace std::chrono_literals;
using Outcome = RunRecord::Outcome;

/// Lock::expiring() would refuse it too, but only after the wait for the lock.
void check_stop_time(const RunSettings& how, const redlock::Options& options) {
    const std::chrono::milliseconds longest = redlock::detail::longest_margin(how.ttl, options);
    if (!how.stop_time || *how.stop_time <= longest) return;
    throw std::invalid_argument{redlock::detail::joined(
        {"--stop-time is ", how.stop_time->count(), " ms, but this --ttl and --node-timeout allow at most ",
         longest.count(), " ms; raise --ttl"})};
}

/// The shell of a service account would exit with 1, which looks like a conflict.
bool refuses_every_line(std::string_view shell) {
    const std::string_view name = shell.substr(shell.rfind('/') + 1);
    return name == "false" || name == "nologin";
}

void warn_of_slips(const RunSettings& how, const redlock::Options& options) {
    if (!how.metrics_file.empty() && !how.metrics_file.ends_with(".prom")) {
        say("--metrics-file: node_exporter reads only files whose names end in .prom");
    }
    const StopTimes times = stop_times_of(how, options);
    if (times.stop_time == 0ms || times.stop_time >= times.kill_after_loss) return;
    say("--stop-time is shorter than --kill-after, so a job that is slow to stop may outlast the lock" +
        std::string{times.ends_with_quarantine && !how.stop_time
                        ? "; with this --ttl, it is at most a third of --quarantine"
                        : ""});
}

/// A failure here does not change the exit status.
void write_metrics(const RunSettings& how, const RunRecord& record, Notices& notices) try {
    if (!how.metrics_file.empty()) write_textfile(how.metrics_file, record);
} catch (const std::exception& error) {
    notices.add(message_of(error));
}

Exit report_error(const std::exception& error, const RunSettings& how, RunRecord record, Notices& notices,
                  int status = failed) {
    say_error(error);
    record.outcome = Outcome::error;
    record.exit_status = status;
    write_metrics(how, record, notices);
    return {status};
}

void say_unconfirmed(const redlock::Failure& failure, Notices& notices) {
    notices.add((failure == redlock::errc::lost
                     ? "the lock was gone when the command finished: "
                     : "the release is not confirmed, so the lock may last until its ttl ends: ") +
                failure.message());
}

void unlock(redlock::Lock& lock, Notices& notices) {
    if (const auto released = lock.unlock(); !released) say_unconfirmed(released.error(), notices);
}

/// Leaves the keys for the `rest` of --hold, which may be longer than the ttl.
void release(redlock::Lock& lock, const RunSettings& how, std::chrono::milliseconds rest, Notices& notices) {
    if (!lock.owns_lock()) return;
    if (how.hold > 0ms) {
        // Only an extension reclaims the keys if the server has just forgotten them.
        const auto longer = rest > 0ms ? lock.extend(std::max(rest, how.ttl)) : redlock::Result<void>{};
        if (!longer) notices.add("--hold is not confirmed: " + longer.error().message());
        if (!lock.owns_lock()) return;
        using redlock::detail::Inside;
        Inside::client_of(lock)->keep_for(Inside::lease_of(lock), rest);
    }
    unlock(lock, notices);
}

/// The keeper's work, from the first attempt to the release.
Exit lock_and_run(redlock::Redlock& locks, const RunSettings& how, bool is_verbose, const Front& front,
                  RunRecord& record, Notices& notices) {
    const auto finish = [&](Outcome outcome, Exit exit) {
        record.outcome = outcome;
        record.exit_status = exit.status;
        write_metrics(how, record, notices);
        return exit;
    };

    const auto asked_at = Clock::now();
    auto result = acquire(locks, how, is_verbose, front, notices);
    const auto acquired_at = Clock::now();
    record.waited = acquired_at - asked_at;
    if (const auto* none = std::get_if<NoLock>(&result)) {
        return finish(none->is_conflict ? Outcome::contended : Outcome::error, none->exit);
    }

    auto& lock = std::get<redlock::Lock>(result);
    record.started_at = std::chrono::system_clock::now();
    record.outcome = Outcome::running;
    Supervisor supervisor = [&] {
        try {
            return Supervisor{lock, how, stop_times_of(how, locks.options()), front, notices};
        } catch (const std::exception&) {
            release(lock, how, 0ms, notices);
            throw;
        }
    }();
    // A slow disk must not delay the supervisor. If no thread can be started, wait() writes.
    const auto written = std::async([&, record] { write_metrics(how, record, notices); });
    const Exit exit = supervisor.wait();
    record.ran = Clock::now() - acquired_at;
    const auto rest = std::chrono::ceil<std::chrono::milliseconds>(acquired_at + how.hold - Clock::now());
    // A command that did not start must not keep others from running theirs.
    release(lock, how, supervisor.has_started() ? rest : 0ms, notices);
    written.wait();
    if (exit.was_cut_short && exit.status == lock_lost) return finish(Outcome::lost, exit);
    return finish(exit.status == 0 ? Outcome::succeeded : Outcome::job_failed, exit);
}

}  // namespace

int run(const Settings& settings, const RunSettings& how) {
    RunRecord record{.names = how.names};
    if (how.is_shell_line && refuses_every_line(how.job.front())) {
        const std::runtime_error error{"SHELL is " + how.job.front() +
                                       ", which cannot run the line of -c; set SHELL=/bin/sh"};
        Notices notices;
        return report_error(error, how, record, notices, cannot_execute).status;
    }
    try {
        // These may wait for a pipe, so they come before any signal is blocked.
        const redlock::Endpoints nodes = nodes_of(settings);
        redlock::Options options = options_of(settings, nodes);
        options.made_by = 0;  // so the owner stays this process, which the caller knows, and not the keeper
        check_stop_time(how, options);
        const bool is_verbose = settings.is_verbose();
        const SavedTerminal terminal;
        const Exit exit = run_keeper([&](const Front& front) {
            Notices notices;
            try {
                if (is_verbose) warn_of_slips(how, options);
                redlock::Redlock locks{nodes, options};
                return lock_and_run(locks, how, is_verbose, front, record, notices);
            } catch (const std::exception& error) {
                return report_error(error, how, record, notices);
            }
        });
        if (exit.signal != 0) die_of(exit.signal);
        if (exit.was_cut_short) terminal.restore();
        return exit.status;
    } catch (const std::exception& error) {
        Notices notices;
        return report_error(error, how, record, notices).status;
    }
}

}  // namespace command
