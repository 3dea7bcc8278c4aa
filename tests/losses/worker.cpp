// SPDX-License-Identifier: Apache-2.0
// Takes random locks until its input ends, and prints a line for each; judge.py describes the line.
//
// Arguments: the URIs, the quarantine in ms, a seed, and "stays" or "arrives". A worker that arrives makes a
// new Redlock for each lock. The quarantine only scales the times here: the library reads REDLOCK_QUARANTINE,
// which is 0 in a control.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <exception>
#include <format>
#include <optional>
#include <random>
#include <redlock/redlock.hpp>
#include <span>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

struct Setting {
    std::string uris;
    milliseconds quarantine;
    std::string prefix = uris.starts_with("redis+cluster") ? "{locks}" : "";  ///< of each name
};

/// The time in which a holder has relied on its lock.
struct Span {
    Clock::time_point from;
    Clock::time_point to;
    Clock::time_point planned_end;
    Clock::duration longest_stall{};  ///< the most by which it has overslept
    bool is_lost = false;
};

double seconds(Clock::duration time) { return std::chrono::duration<double>{time}.count(); }
double seconds(Clock::time_point time) { return seconds(time.time_since_epoch()); }

/// The times that matter are in the same ratio to the quarantine as by default, or less favourable.
redlock::Redlock connect(const Setting& setting) {
    redlock::Options options;
    options.watch_interval = setting.quarantine / 5;
    options.reconnect_max = setting.quarantine / 15;
    return redlock::Redlock{setting.uris, options};
}

class Holder {
   public:
    Holder(const Setting& setting, std::uint64_t seed)
        : quarantine_{setting.quarantine}, prefix_{setting.prefix}, random_{seed} {}

    void take_a_lock(redlock::Redlock& locks, const std::stop_token& stop) {
        std::this_thread::sleep_for(up_to(150ms));
        const std::array ttls{quarantine_ / 2, quarantine_, quarantine_ * 4};
        redlock::LockOptions how{.ttl = ttls.at(below(ttls.size())),
                                 .wait = below(2) == 0 ? 0ms : 300ms,
                                 .renew = below(2) == 0,
                                 .stop = stop};
        auto lock = locks.lock(some_resources(), how);
        if (!lock && lock.error() == redlock::errc::invalid_argument)
            throw std::logic_error{lock.error().message()};
        if (!lock) return;
        if (!how.renew && below(4) == 0 && lock->extend(ttls.back())) how.ttl = ttls.back();
        const Span span = work(*lock, how.renew);
        const std::string held = names_and_tokens(*lock);
        const char* const mode = lock->is_shared() ? "reads" : "writes";
        const auto unlocked = lock->unlock();
        if (span.to == span.from) return;
        std::string loss = "kept";
        if (span.is_lost) loss = unlocked ? "lost, but unlock() succeeded" : unlocked.error().message();
        std::ranges::replace(loss, '\n', ' ');
        const std::string line =
            std::format("{} {} {} {:d} {:.6f} {:.6f} {:.6f} {:.3f} {}\n", held, mode, seconds(how.ttl),
                        how.renew, seconds(span.from), seconds(span.to), seconds(span.planned_end),
                        seconds(span.longest_stall), loss);
        static_cast<void>(std::fputs(line.c_str(), stdout));
    }

   private:
    std::size_t below(std::size_t limit) { return static_cast<std::size_t>(random_() % limit); }
    milliseconds up_to(milliseconds most) {
        return 1ms * (1 + below(static_cast<std::size_t>(most.count())));
    }

    redlock::Resources some_resources() {
        const auto name = [&](std::size_t number) { return std::format("{}name{}", prefix_, number % 5); };
        const std::size_t number = below(5);
        switch (below(10)) {
            case 0: return {name(number), name(number + 1)};
            case 1: return {prefix_ + "document"};
            case 2:
            case 3: return {redlock::shared(prefix_ + "document")};
            case 4:
            case 5: return {redlock::one_of(prefix_ + "pool", 3)};
            default: return {name(number)};
        }
    }

    /// Works in steps, as the manual asks: each step fits into remaining(), and into half of the quarantine.
    /// A step counts as planned, so a stall of this thread cannot cause an overlap.
    Span work(const redlock::Lock& lock, bool is_renewed) {
        const Clock::time_point from = Clock::now();
        const Clock::duration wanted = up_to(below(8) == 0 ? quarantine_ * 4 : 30ms);
        const Clock::duration validity = lock.remaining();
        Span span{from, from, from + (is_renewed ? wanted : std::min(wanted, validity))};
        for (;;) {
            const Clock::time_point now = Clock::now();
            const Clock::duration left = lock.remaining();
            span.longest_stall = std::max(span.longest_stall, now - span.to);
            span.is_lost = left == 0s && (is_renewed || Clock::now() < from + validity);
            if (left == 0s || now >= span.planned_end) return span;
            const Clock::duration step = std::min<Clock::duration>(left, up_to(quarantine_ * 45 / 100));
            span.to = std::min(now + step, span.planned_end);
            std::this_thread::sleep_until(span.to);
        }
    }

    static std::string names_and_tokens(const redlock::Lock& lock) {
        std::string text;
        for (const std::string& name : lock.resources())
            text += std::format("{}{}={}", text.empty() ? "" : ",", name, lock.fencing_token(name));
        return text;
    }

    milliseconds quarantine_;
    std::string prefix_;
    std::mt19937_64 random_;
};

void run(const Setting& setting, std::uint64_t seed, bool stays) {
    std::optional<redlock::Redlock> common;
    if (stays) common = connect(setting);
    const auto hold = [&](const std::stop_token& stop, std::uint64_t own_seed) {
        Holder holder{setting, own_seed};
        while (!stop.stop_requested()) {
            if (common) {
                holder.take_a_lock(*common, stop);
            } else {
                redlock::Redlock own = connect(setting);
                holder.take_a_lock(own, stop);
                std::this_thread::sleep_for(setting.quarantine / 4);
            }
        }
    };
    std::vector<std::jthread> threads(stays ? 3 : 1);
    for (std::jthread& thread : threads) thread = std::jthread{hold, seed++};
    static_cast<void>(std::getchar());
    for (std::jthread& thread : threads) thread.request_stop();
}

}  // namespace

int main(int argc, char** argv) try {
    const std::span arguments{argv, static_cast<std::size_t>(argc)};
    if (arguments.size() != 5) {
        static_cast<void>(std::fputs("usage: worker URIS QUARANTINE_MS SEED stays|arrives\n", stderr));
        return 2;
    }
    static_cast<void>(std::setvbuf(stdout, nullptr, _IOLBF, BUFSIZ));
    run({arguments[1], milliseconds{std::stoi(arguments[2])}}, std::stoull(arguments[3]),
        std::string_view{arguments[4]} == "stays");
} catch (const std::exception& error) {
    static_cast<void>(std::fputs(error.what(), stderr));
    return 1;
}
