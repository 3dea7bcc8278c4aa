// SPDX-License-Identifier: Apache-2.0
// redlock run: a job that runs while a lock is held, and no longer.
#include <poll.h>
#include <signal.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>
#include <iostream>
#include <optional>
#include <random>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include <redlock/redlock.hpp>

#include "run/job.hpp"
#include "run/run.hpp"
#include "run/signals.hpp"

namespace command {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

/// Until a signal or the bell; at most until that time.
void wait_for_news(const Signals& signals, const Bell& bell, const std::optional<Clock::time_point>& until) {
    std::array<pollfd, 2> both{{{signals.fd(), POLLIN, 0}, {bell.fd(), POLLIN, 0}}};
    int timeout_ms = -1;
    if (until) {
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(*until - Clock::now());
        timeout_ms = static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, 60'000));
    }
    ::poll(both.data(), both.size(), timeout_ms);
}

bool ends_a_program(int signal) {
    return signal != SIGCHLD && signal != SIGTTOU && signal != SIGTSTP && signal != SIGCONT;
}

redlock::LockOptions lock_options(const RunSettings& how, const std::stop_token& stop) {
    redlock::LockOptions options{.ttl = milliseconds_of(how.ttl_s),
                                 .wait = redlock::forever,
                                 .renew = true,
                                 .renew_limit = redlock::forever,
                                 .stop = stop,
                                 .wait_unreachable = 1min};
    if (how.wait_s >= 0) options.wait = milliseconds_of(how.wait_s);
    if (how.is_impatient) options.wait = 0ms;
    return options;
}

/// Whether a node sits out a quarantine that starts with each new process. The next run would fare no better.
bool has_promoted_node(const redlock::Failure& failure) {
    return std::any_of(failure.nodes().begin(), failure.nodes().end(), [](const redlock::NodeReport& node) {
        return node.vote == redlock::Vote::quarantined &&
               node.detail.find("was a replica") != std::string::npos;
    });
}

/// A split vote does not mean that another has the lock. So a call that may not wait goes on until somebody
/// has it, for as long as the keys of a crashed contender last.
redlock::Result<redlock::Lock> lock_or_see_holder(redlock::Redlock& locks, const std::string& name,
                                                  const redlock::LockOptions& options) {
    const auto patience = std::min<std::chrono::milliseconds>(options.ttl, 1min) + 1s;
    auto end = Clock::now() + patience;
    for (;;) {
        auto lock = locks.lock(name, options);
        if (lock || options.wait != 0ms) return lock;
        if (lock.error() == redlock::errc::unreachable && has_promoted_node(lock.error())) {
            end = Clock::now() + patience;
        } else if (!lock.error().is_split() || Clock::now() >= end) {
            return lock;
        }
        std::this_thread::sleep_for(1ms * (std::random_device{}() % 100));
    }
}

/// Whoever waits without a word should know that it may be in vain.
void say_what_is_down(redlock::Redlock& locks) {
    const auto nodes = locks.nodes();
    const auto is_up = [](const auto& node) { return node.state == redlock::NodeStatus::State::up; };
    const auto up = static_cast<std::size_t>(std::count_if(nodes.begin(), nodes.end(), is_up));
    if (2 * up > nodes.size()) return;
    say("waits, but too few nodes can vote:");
    for (const auto& node : nodes) {
        if (!is_up(node))
            say("  " + node.endpoint + " " + std::string{to_string(node.state)} + ": " + node.detail);
    }
}

/// The lock, or why there is none. A signal that would end a program ends this one, before it has the lock or
/// when it has given it back.
redlock::Result<redlock::Lock> acquire(redlock::Redlock& locks, const RunSettings& how,
                                       const Signals& signals) {
    std::stop_source stop;
    const Bell bell;
    auto lock = std::async(std::launch::async, [&] {
        auto result = lock_or_see_holder(locks, how.name, lock_options(how, stop.get_token()));
        bell.ring();
        return result;
    });
    std::optional<Clock::time_point> look_at = Clock::now() + 2s;
    while (lock.wait_for(0s) != std::future_status::ready) {
        wait_for_news(signals, bell, look_at);
        if (look_at && Clock::now() >= *look_at) {
            say_what_is_down(locks);
            look_at.reset();
        }
        while (const auto signal = signals.take()) {
            if (*signal == SIGTSTP) ::raise(SIGSTOP);
            if (!ends_a_program(*signal)) continue;
            stop.request_stop();
            if (auto late = lock.get()) static_cast<void>(late->unlock());
            signals.die_of(*signal);
        }
    }
    return lock.get();
}

std::string survival_of(const Job& job) {
    const std::string why = job.is_out_of_reach() ? "no permission to signal it" : "it survives SIGKILL";
    return "cannot end the command (" + why + "); it still runs, without the lock";
}

/// Waits for the job to end, and returns its exit status. Where the lock is lost, ends the whole process
/// group and returns lock_lost.
int supervise(Job& job, const redlock::Lock& lock, const RunSettings& how, const Signals& signals) {
    const Bell bell;
    const std::stop_token lost = lock.lost();
    const std::stop_callback on_lost{lost, [&] { bell.ring(); }};
    std::optional<Clock::time_point> kill_at;
    bool has_warned = false;
    for (;;) {
        const auto status = job.poll();
        if (status && !kill_at) return *status;
        // In some containers nobody takes note of the end of orphans: they seem to be there for ever.
        const bool is_over = kill_at && Clock::now() >= *kill_at + 1s;
        if (is_over && !has_warned && (!status || job.is_out_of_reach())) {
            has_warned = true;
            say(survival_of(job));
        }
        if (status && (is_over || !job.has_rest())) return lock_lost;
        if (lost.stop_requested() && !kill_at) {
            bell.clear();
            kill_at = Clock::now() + milliseconds_of(how.kill_after_s);
            job.send(SIGTERM);
            job.send(SIGCONT);
            has_warned = job.is_out_of_reach();
            const std::string outcome = has_warned ? survival_of(job) : "ending the command";
            say("the lock '" + how.name + "' is lost: " + outcome);  // last: it may block
        }
        std::optional<Clock::time_point> look_at = kill_at;
        const bool is_killed = kill_at && Clock::now() >= *kill_at;
        if (is_killed) job.send(SIGKILL);
        // The end of others in the group is told to nobody.
        if (is_killed || status) look_at = Clock::now() + 20ms;
        wait_for_news(signals, bell, look_at);
        while (const auto signal = signals.take()) {
            if (*signal != SIGCHLD && *signal != SIGTTOU) job.send(*signal);
        }
    }
}

}  // namespace

int run(const Settings& settings, const RunSettings& how) {
    redlock::Redlock locks = connect(settings);  // may wait for a pipe, which a signal must interrupt
    const Signals signals;
    auto lock = acquire(locks, how, signals);
    if (!lock) {
        // The last attempt of a wait may fall between two holders.
        const bool is_split = lock.error().is_split();
        const bool has_waited = !how.is_impatient && how.wait_s != 0;
        const bool is_conflict = lock.error() == redlock::errc::contended && (!is_split || has_waited);
        if (!is_conflict || is_split || settings.verbosity > 0) say(lock.error().message());
        return is_conflict ? how.conflict_status : failed;
    }
    int status = 0;
    {
        Job job{
            how.job,
            {"REDLOCK_NAME=" + how.name, "REDLOCK_FENCING_TOKEN=" + std::to_string(lock->fencing_token())},
            signals};
        status = supervise(job, *lock, how, signals);
    }
    static_cast<void>(lock->unlock());  // what is not confirmed ends by the ttl
    return status;
}

}  // namespace command
