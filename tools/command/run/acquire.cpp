// SPDX-License-Identifier: Apache-2.0
#include "run/acquire.hpp"

#include <algorithm>
#include <cstddef>
#include <future>
#include <map>
#include <optional>
#include <random>
#include <stop_token>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include <redlock/detail/base/system_errors.hpp>
#include <redlock/detail/lock/failures.hpp>
#include <redlock/detail/protocol/lock_spec.hpp>

#include "reports/holder.hpp"
#include "run/processes.hpp"

namespace command {
namespace {

using namespace std::chrono_literals;
using redlock::errc;
using redlock::detail::lacks_right;
using LockResult = redlock::Result<redlock::Lock>;

std::size_t count_nodes(const redlock::Failure& failure, redlock::Vote vote, std::string_view detail) {
    const auto matches = [&](const redlock::NodeReport& node) {
        return node.vote == vote && node.detail.contains(detail);
    };
    return static_cast<std::size_t>(std::ranges::count_if(failure.nodes(), matches));
}

redlock::Resources resources_of(const RunSettings& how) {
    if (how.permits > 0) return redlock::one_of(how.names.front(), how.permits);
    std::vector<redlock::ResourceAccess> all;
    all.reserve(how.names.size());
    for (const std::string& name : how.names) all.push_back({name, how.is_shared});
    return all;
}

/// Returns the names that have keys on the nodes: the locks, or each permit.
std::vector<std::string> keys_of(const RunSettings& how) {
    if (how.permits == 0) return how.names;
    std::vector<std::string> keys;
    keys.reserve(how.permits);
    for (std::size_t i = 0; i < how.permits; ++i)
        keys.push_back(redlock::detail::permit_name(how.names.front(), i));
    return keys;
}

/// The library assumes a holder if the nodes that did not answer could complete its quorum.
bool is_holder_unconfirmed(redlock::Redlock& locks, const RunSettings& how, const redlock::Failure& failure) {
    using State = redlock::Inspection::State;
    if (failure != errc::contended || failure.is_split()) return false;
    if (2 * count_nodes(failure, redlock::Vote::denied, "") > failure.nodes().size()) return false;
    bool is_undecided = false;
    const auto deadline = Clock::now() + 1s;  // a slow node delays each look, and there may be 1,024 permits
    for (const std::string& name : keys_of(how)) {
        if (how.permits > 0 && Clock::now() >= deadline) break;
        const redlock::Inspection seen = locks.inspect(name).value();
        const bool keeps_us_out = how.permits == 0 && !(how.is_shared && seen.readers > 0);
        if (seen.state == State::held && keeps_us_out) return false;
        is_undecided = is_undecided || seen.state == State::undecided;
    }
    return is_undecided;
}

/// Marks the failure as a split vote if no holder can be confirmed.
LockResult checked_for_split(redlock::Redlock& locks, const RunSettings& how, LockResult lock) {
    if (lock) return lock;
    redlock::Failure failure = lock.error();
    if (is_holder_unconfirmed(locks, how, failure)) failure.set_split(true);
    return failure;
}

/// A split vote does not mean that another client has the lock. So we retry until somebody has it, for as
/// long as the keys of a crashed contender last.
LockResult lock_or_see_holder(redlock::Redlock& locks, const RunSettings& how,
                              const redlock::LockOptions& options) {
    const auto patience = std::min<std::chrono::milliseconds>(options.ttl, 1min) + 1s;
    std::optional<Clock::time_point> end;  // a quarantine may come first
    for (;;) {
        auto lock = checked_for_split(locks, how, locks.lock(resources_of(how), options));
        if (lock || !lock.error().is_split()) return lock;
        if (!end) end = Clock::now() + patience;
        if (Clock::now() >= *end) return lock;
        std::this_thread::sleep_for(1ms * (std::random_device{}() % 100));
    }
}

/// Reports the first attempt that finds no majority, and waits on. The log reports a quarantine.
LockResult wait_for_lock(redlock::Redlock& locks, const redlock::Resources& names,
                         redlock::LockOptions options, Notices& notices) {
    const auto start = Clock::now();
    options.wait_unreachable = 0ms;
    auto lock = locks.lock(names, options);
    if (lock || lock.error() != errc::unreachable || lacks_right(lock.error())) return lock;
    const bool is_pause = lock.error().quarantine_remaining().has_value();
    if (options.wait != redlock::forever) {
        options.wait =
            std::max(0ms, options.wait - std::chrono::ceil<std::chrono::milliseconds>(Clock::now() - start));
        if (options.wait == 0ms && !is_pause) return lock;
    }
    if (!is_pause) notices.add("waiting, but no lock can be granted now: " + lock.error().message());
    options.wait_unreachable = redlock::forever;
    return locks.lock(names, options);
}

LockResult lock(redlock::Redlock& locks, const RunSettings& how, const std::stop_token& stop,
                Notices& notices) {
    const redlock::LockOptions options{.ttl = how.ttl,
                                       .wait = how.wait,
                                       .renew = true,
                                       .stop = stop,
                                       .at_least = std::min(how.hold, how.ttl)};
    if (how.wait == 0ms) return lock_or_see_holder(locks, how, options);
    return checked_for_split(locks, how, wait_for_lock(locks, resources_of(how), options, notices));
}

/// An owner is "host:pid".
bool is_parent(const std::string& owner, const std::string& ours) {
    const std::string host = ours.substr(0, ours.rfind(':') + 1);
    const std::vector<pid_t> all = ancestors();
    return std::ranges::any_of(all, [&](pid_t pid) { return owner == host + std::to_string(pid); });
}

/// Names each holder of our locks once.
struct HolderReporter {
    redlock::Redlock& locks;
    const RunSettings& how;
    const std::future<LockResult>& pending;
    Notices& notices;
    bool is_verbose;
    std::map<std::string, std::string> reported{};

    /// Not all readers are named, so once the wait is over, a reader that we see may be this run.
    [[nodiscard]] bool may_be_ours(const redlock::Inspection& seen) const {
        const bool has_just_ended = pending.valid() && pending.wait_for(0s) == std::future_status::ready;
        return seen.owner == locks.options().owner || (how.is_shared && has_just_ended);
    }

    bool report_minority(const std::string& name, const redlock::Inspection& seen) {
        std::string keys;
        bool lacks_ttl = false;
        for (const auto& node : seen.nodes) {
            if (node.holder.empty() || node.owner == locks.options().owner) continue;
            keys += "; " + node.report.endpoint + " has a key of " + holder_of(node.holder, node.owner) +
                    reader_names(" ", node);
            if (node.ttl < 0ms) keys += " with no ttl";
            lacks_ttl = lacks_ttl || node.ttl < 0ms;
        }
        if (keys.empty()) return false;
        if (std::exchange(reported[name], keys) != keys && (is_verbose || lacks_ttl)) {
            notices.add((seen.nodes.size() > 1 ? "no majority for '" : "cannot lock '") + name + "'" + keys);
        }
        return true;
    }

    bool report_data(const std::string& name, const redlock::Inspection& seen) {
        const std::string summary = summary_of(seen);
        if (std::exchange(reported[name], summary) == summary) return true;
        const std::string lead = pending.valid() ? "waiting for '" : "cannot lock '";
        notices.add(lead + name + "': " + summary + "; lock another name" +
                    (seen.holder.empty() ? "" : ", or see redlock break if it is a stale lock"));
        return true;
    }

    /// Returns whether it found another client's key.
    bool report(const std::string& lead, const std::string& name) {
        const auto seen = locks.inspect(name);
        if (seen && may_be_data(*seen)) return report_data(name, *seen);
        if (seen && seen->state == redlock::Inspection::State::undecided) return report_minority(name, *seen);
        if (!seen || seen->state != redlock::Inspection::State::held) return false;
        if (may_be_ours(*seen)) return false;
        // Readers keep a reader out only if a writer waits. With several names, another one may be the cause.
        const bool is_behind_writer = how.is_shared && seen->readers > 0;
        if (is_behind_writer && how.names.size() > 1) return false;
        const std::string holders = seen->holder + reader_names(" ", *seen);
        if (std::exchange(reported[name], holders) == holders) return true;
        const std::string text = lead + " '" + name + "': " + summary_of(*seen);
        const auto is_outer = [&](const std::string& owner) {
            return is_parent(owner, locks.options().owner);
        };
        if (how.permits <= 1 && is_outer(seen->owner)) {
            notices.add(text +
                        "; that is a parent process, such as an outer redlock run: if it waits for this one, "
                        "they deadlock");
        } else if (how.permits <= 1 && !how.is_shared && std::ranges::any_of(seen->reader_owners, is_outer)) {
            notices.add(text +
                        "; a parent process, such as an outer redlock run, reads it: if it waits for this "
                        "one, they deadlock");
        } else if (seen->remaining == redlock::forever) {
            notices.add(text + "; see redlock break");
        } else if (is_verbose) {
            notices.add(text + (is_behind_writer ? "; a waiting writer goes first" : ""));
        }
        return true;
    }
};

/// Gives pending signals their default action, except that a fatal one is returned.
std::optional<int> fatal_signal(const Front& front) {
    while (const auto signal = front.signals.take()) {
        const int number = static_cast<int>(signal->ssi_signo);
        if (number != SIGTSTP && number != SIGCONT && number != SIGWINCH && number != SIGURG) return number;
        if (number == SIGTSTP && !front.went_to_group(*signal)) {
            ::raise(SIGTSTP);
            deliver_pending(SIGTSTP);
        }
    }
    return front.is_dead() ? std::optional{SIGKILL} : std::nullopt;
}

NoLock explain(const redlock::Failure& failure, const RunSettings& how, HolderReporter& holders) {
    Notices& notices = holders.notices;
    const std::vector<std::string> keys = keys_of(how);
    if (failure == errc::contended && !failure.is_split()) {
        holders.reported.clear();
        const std::string lead = "another client holds";
        const auto deadline = Clock::now() + 1s;  // a slow node delays each look
        const auto report = [&](const std::string& name) {
            return Clock::now() < deadline && holders.report(lead, name);
        };
        const auto reports = std::ranges::count_if(keys, report);  // none_of() would stop at the first
        if (reports == 0 && holders.is_verbose) {
            notices.add(lead + " " + how.quoted_names());
        }
        return {Exit{how.conflict_status}, true};
    }
    if (lacks_right(failure)) {
        notices.add("the user lacks a right (redlock check " + keys.front() +
                    " lists all): " + failure.message());
    } else {
        notices.add((failure == errc::unreachable || failure.is_split() ? "cannot lock: " : "") +
                    failure.message());
    }
    // The last attempt of a wait may fall between two holders.
    if (failure.is_split() && how.wait != 0ms) return {Exit{how.conflict_status}, true};
    return {Exit{failed}};
}

}  // namespace

std::variant<redlock::Lock, NoLock> acquire(redlock::Redlock& locks, const RunSettings& how, bool is_verbose,
                                            const Front& front, Notices& notices) {
    std::packaged_task<LockResult(const std::stop_token&)> task{
        [&](const std::stop_token& stop) { return lock(locks, how, stop, notices); }};
    std::future<LockResult> pending = task.get_future();
    std::jthread waiter;
    try {
        waiter = std::jthread{[&](const std::stop_token& stop) {
            task(stop);
            Signals::wake();
        }};
    } catch (const std::system_error& error) {
        redlock::detail::throw_cannot_start(error.code().value(), "the thread that waits for the lock");
    }

    HolderReporter holders{locks, how, pending, notices, is_verbose};
    const std::vector<std::string> keys = keys_of(how);
    auto look_at = how.wait == 0ms ? never : Clock::now() + 100ms;
    for (std::size_t next = 0;; front.signals.wait(look_at)) {
        if (const auto signal = fatal_signal(front)) return NoLock{Exit::by_signal(*signal)};
        if (pending.wait_for(0s) == std::future_status::ready) break;
        if (Clock::now() < look_at) continue;
        holders.report("waiting for", keys[next]);
        next = (next + 1) % keys.size();
        if (next == 0) look_at = Clock::now() + 2s;
    }

    LockResult result = pending.get();
    if (!result) return explain(result.error(), how, holders);
    if (!result->owns_lock()) return acquire(locks, how, is_verbose, front, notices);  // we were stopped
    return std::move(*result);
}

}  // namespace command
