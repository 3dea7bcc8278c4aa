// SPDX-License-Identifier: Apache-2.0
// Offers calls on a fixed schedule, however many earlier ones still wait, and counts how they end.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <map>
#include <redlock/async.hpp>
#include <string>
#include <utility>
#include <vector>

#include "../latency.hpp"
#include "setting.hpp"

namespace redlock::bench {

// The calls that ended within the window. A wait counts from the time at which the call was due, so a
// schedule that falls behind hides no delay.
struct Tally {
    std::vector<double> granted_waits_ms;
    std::vector<double> all_waits_ms;
    std::map<errc, std::size_t> errors;
    std::size_t most_holders = 0;
    double latest_start_ms = 0;  // how far the schedule fell behind
};

// One thread starts the calls, runs the I/O and ends each hold.
class OpenLoop {
   public:
    static Tally run(const Setting& setting, double offered_per_s, const std::vector<std::string>& uris,
                     const std::string& resource) {
        OpenLoop loop{setting, uris, resource};
        loop.offer(offered_per_s);
        return loop.tally_;
    }

   private:
    using TimePoint = SteadyClock::time_point;

    struct Hold {
        TimePoint until;
        Lock lock;
    };

    OpenLoop(const Setting& setting, const std::vector<std::string>& uris, const std::string& resource)
        : setting_{setting}, resources_{setting.resources(resource)}, locks_{uris} {}

    void offer(double per_s) {
        const auto interval = std::chrono::duration_cast<SteadyClock::duration>(Seconds{1 / per_s});
        TimePoint due = SteadyClock::now();
        begin_ = due + Setting::warm_up;
        end_ = begin_ + setting_.window();
        for (TimePoint now = due; now < end_; now = SteadyClock::now()) {
            while (!holds_.empty() && holds_.front().until <= now) holds_.pop_front();
            for (; due <= now; due += interval) spawn(call(due));
            // A hold that begins meanwhile cannot end before now + hold().
            const TimePoint release = holds_.empty() ? now + setting_.hold() : holds_.front().until;
            locks_.run_for(std::max(std::min({due, release, end_}) - SteadyClock::now(), least_turn));
        }
        holds_.clear();
    }

    Task<> call(TimePoint due) {
        if (due >= begin_) tally_.latest_start_ms = std::max(tally_.latest_start_ms, ms_since(due));
        const LockOptions how{.wait = Setting::wait};
        auto lock = co_await locks_.async_lock(resources_, how);
        const TimePoint now = SteadyClock::now();
        if (now >= end_) co_return;
        if (now >= begin_) count(lock, ms_since(due));
        if (lock) holds_.push_back({now + setting_.hold(), *std::move(lock)});
        tally_.most_holders = std::max(tally_.most_holders, holds_.size());
    }

    void count(const Result<Lock>& lock, double wait_ms) {
        tally_.all_waits_ms.push_back(wait_ms);
        if (lock) {
            tally_.granted_waits_ms.push_back(wait_ms);
        } else {
            ++tally_.errors[lock.error().code()];
        }
    }

    static double ms_since(TimePoint then) { return 1e3 * Seconds{SteadyClock::now() - then}.count(); }

    // The I/O gets a turn even if the schedule is behind.
    static constexpr SteadyClock::duration least_turn = std::chrono::microseconds{20};

    Setting setting_;
    Resources resources_;
    TimePoint begin_;
    TimePoint end_;
    Tally tally_;
    std::deque<Hold> holds_;
    Redlock locks_;  // last, because its destructor resumes the calls that still wait
};

}  // namespace redlock::bench
