// SPDX-License-Identifier: Apache-2.0
#include "chaos/client.hpp"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <mutex>
#include <optional>
#include <random>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "chaos/mailbox.hpp"
#include "chaos/section.hpp"
#include "chaos/shared_state.hpp"
#include "redlock/redlock.hpp"
#include "redlock/will.hpp"

namespace redlock::chaos {
namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

// Names beyond the end of `is_read` are written.
Resources resources_of(const std::vector<std::string>& names, const std::vector<bool>& is_read) {
    std::vector<ResourceAccess> accesses(names.size());
    for (std::size_t i = 0; i < names.size(); ++i) accesses[i] = {names[i], i < is_read.size() && is_read[i]};
    return accesses;
}

// Returns true if the lock reads any of its resources.
bool reads(const Lock& lock) {
    return std::ranges::any_of(lock.resources(),
                               [&](const std::string& name) { return lock.is_shared(name); });
}

// Detects that a reader has joined another of this process, or that a writer was passed the lock, by the
// token of the last lease on each resource.
class LastTokens {
   public:
    [[nodiscard]] bool is_repeated(const Lock& lock) {
        const std::lock_guard guard{mutex_};
        return std::exchange(tokens_.at(resource_index(lock.resource())), lock.token()) == lock.token();
    }

   private:
    std::mutex mutex_;
    std::array<std::optional<Token>, resource_count> tokens_;
};

class Worker {
   public:
    Worker(const ClientSettings& settings, SharedMemory& shared, Redlock& locks, LastTokens& tokens,
           std::size_t thread)
        : settings_{settings},
          shared_{shared},
          locks_{locks},
          tokens_{tokens},
          index_{settings.client * threads_per_client + thread},
          slot_{shared->workers.at(index_)},
          mailbox_{settings.directory, settings.client},
          random_{settings.seed * worker_count + index_} {}

    void run(const std::stop_token& stop) {
        stop_ = stop;
        while (!stop.stop_requested()) {
            if (settings_.defects.hang && index_ == 0 && ++rounds_ > 3) pause();
            if (const auto letter = mailbox_.receive(index_)) {
                adopt(letter->handoff, letter->is_of_the_dead);
            } else {
                acquire();
            }
            enter(Activity::nothing);
        }
    }

   private:
    static void pause() {
        for (;;) ::pause();
    }

    // True once in `count` times.
    [[nodiscard]] bool one_in(std::uint64_t count) { return random_() % count == 0; }
    [[nodiscard]] milliseconds up_to(milliseconds longest) {
        return milliseconds{random_() % static_cast<std::uint64_t>(longest.count() + 1)};
    }

    void enter(Activity activity) {
        slot_.activity = activity;
        slot_.active_at = time_now();
    }

    [[nodiscard]] LockOptions some_options() {
        LockOptions how;
        how.ttl = short_ttl + up_to(longest_ttl - short_ttl);
        how.renew = one_in(2);
        how.wait = up_to(one_in(4) ? longest_wait : longest_wait / 20);
        how.stop = stop_;
        const bool keeps = one_in(10) || settings_.defects.at_least;
        const milliseconds at_least = keeps ? up_to(200ms) : 0ms;
        if (!settings_.defects.at_least) how.at_least = at_least;
        has_at_least_ = at_least > 0ms && !settings_.defects.at_least;
        constexpr milliseconds rounding = 2ms;
        kept_until_ = at_least > 0ms ? time_now() + ns(at_least - rounding) : 0;
        return how;
    }

    [[nodiscard]] Resources some_resources() {
        if (one_in(6)) return one_of(pool_name, permit_count + (settings_.defects.permits ? 1 : 0));
        std::vector<bool> is_read{one_in(2)};
        // Most readers want one of two resources, so that they meet.
        std::vector<std::string> names{
            resource_name(random_() % (is_read.front() && !one_in(4) ? 2 : ordinary_count))};
        const auto other = resource_name(random_() % ordinary_count);
        if (one_in(6) && other != names.front()) {
            names.push_back(other);
            is_read.push_back(one_in(2));
        }
        return resources_of(names, is_read);
    }

    // A quarter of the time, the threads of a process want one resource with one ttl, so that they pass it
    // on.
    [[nodiscard]] bool is_crowding() const {
        return (static_cast<std::size_t>(time_now() / ns(250ms)) + settings_.client) % 4 == 0;
    }

    void acquire() {
        const Resources resources = is_crowding()
                                        ? Resources{resource_name(ordinary_count - 1 - settings_.client)}
                                        : some_resources();
        LockOptions how = some_options();
        if (is_crowding()) how.ttl = longest_ttl;
        const bool tries_once = one_in(5);
        if (tries_once) kept_until_ = 0;
        has_at_least_ = has_at_least_ && !tries_once;
        enter(Activity::locking);
        auto lock = tries_once ? locks_.try_lock(resources, how.ttl) : locks_.lock(resources, how);
        Counts& counts = shared_->counts;
        if (lock) {
            if (tokens_.is_repeated(*lock)) ++(reads(*lock) ? counts.joined : counts.passed_on);
            return hold(*lock, how);
        }
        if (lock.error() == errc::contended) {
            ++counts.contended;
        } else if (lock.error() == errc::unreachable) {
            ++counts.unreachable;
        } else {
            ++counts.failed_otherwise;
        }
    }

    void adopt(const Handoff& handoff, bool is_of_the_dead) {
        const LockOptions how = some_options();
        enter(Activity::adopting);
        auto lock = one_in(2)
                        ? locks_.adopt(handoff, how)
                        : locks_.adopt(resources_of(handoff.resources, handoff.shared), handoff.token, how);
        ++(lock ? shared_->counts.adopted : shared_->counts.adoptions_failed);
        if (lock && !handoff.shared.empty()) ++shared_->counts.readers_adopted;
        if (lock && is_of_the_dead) ++shared_->counts.adopted_from_the_dead;
        if (lock) hold(*lock, how);
    }

    void hold(Lock& lock, const LockOptions& how) {
        const bool is_permit = resource_index(lock.resource()) >= ordinary_count;
        if (!lock) return;
        shared_->note_acquisition(slot_, time_now());
        if (reads(lock)) ++shared_->counts.read;
        if (is_permit) ++shared_->counts.permits;
        const bool shares = !is_permit && one_in(5);
        const bool hands_over = one_in(8);
        if (hands_over) kept_until_ = 0;  // detach() overrides at_least
        if (!run_section(lock, how, shares ? 0 : kept_until_)) return;
        if (shares && !go_on_reading(lock, how)) return;
        if (hands_over) return hand_over(lock);
        enter(Activity::unlocking);
        if (one_in(8)) return;  // the destructor unlocks
        const auto released = lock.unlock();
        if (!released) {
            ++(released.error() == errc::lost ? shared_->counts.unlocked_late
                                              : shared_->counts.unlock_unknown);
        }
    }

    // Returns false if the work could not begin.
    [[nodiscard]] bool run_section(Lock& lock, const LockOptions& how, Nanoseconds kept_until,
                                   std::uint64_t wrong_token = 0) {
        enter(Activity::holding);
        slot_.is_covered = settings_.has_will() && !reads(lock) && !has_at_least_;
        Section section{shared_, index_, settings_.defects, lock, wrong_token};
        if (!section.is_valid()) return false;
        if (settings_.defects.crash && index_ == 0 && ++rounds_ > 3) std::abort();
        if (!section.read()) return false;
        // A careless holder ignores the validity and relies on the fence alone.
        const bool is_careless = one_in(4) || settings_.defects.validity;
        work(section, lock, how, is_careless);
        if (section.is_valid() || is_careless) section.write();
        section.leave(kept_until);
        return true;
    }

    [[nodiscard]] bool go_on_reading(Lock& lock, const LockOptions& how) {
        const std::uint64_t token = lock.fencing_token();
        const bool wrote = !lock.is_shared(lock.resource());
        enter(Activity::sharing);
        if (!lock.share()) {
            ++shared_->counts.shares_failed;
            return false;
        }
        if (wrote) ++shared_->counts.became_readers;
        return run_section(lock, how, kept_until_, settings_.defects.share ? token : 0);
    }

    [[nodiscard]] milliseconds some_work(milliseconds ttl) {
        if (settings_.defects.validity) return ttl * 2;
        const std::uint64_t kind = random_() % 200;
        return up_to(kind < 150 ? 4ms : kind < 190 ? 40ms : kind < 196 ? 500ms : ttl * 2);
    }

    // Works for a random time. Stops early if the lock becomes invalid, unless the holder is careless.
    void work(Section& section, Lock& lock, const LockOptions& how, bool is_careless) {
        const Nanoseconds end = time_now() + ns(some_work(how.ttl));
        if (one_in(4)) {
            enter(Activity::extending);
            const auto ttl = std::max(how.ttl, longest_ttl - up_to(500ms));
            ++(lock.extend(ttl) ? shared_->counts.extended : shared_->counts.extensions_failed);
            enter(Activity::holding);
        }
        const std::stop_token lost = is_careless ? std::stop_token{} : lock.lost();
        while (!stop_.stop_requested() && (section.is_valid() || is_careless) && time_now() < end) {
            constexpr Nanoseconds step = ns(20ms);
            const std::chrono::nanoseconds left{std::min(end - time_now(), step)};
            std::unique_lock turn{mutex_};
            changed_.wait_for(turn, lost, left, [] { return false; });
        }
    }

    void hand_over(Lock& lock) {
        enter(Activity::detaching);
        if (const Handoff handoff = lock.detach()) {
            mailbox_.send(handoff, index_, ++sent_);
            ++shared_->counts.handed_over;
        }
    }

    const ClientSettings& settings_;
    SharedMemory& shared_;
    Redlock& locks_;
    LastTokens& tokens_;
    std::size_t index_;
    WorkerSlot& slot_;
    Mailbox mailbox_;
    std::mt19937_64 random_;
    std::stop_token stop_;
    std::mutex mutex_;
    std::condition_variable_any changed_;
    Nanoseconds kept_until_ = 0;  // the current lock's at_least does not end before this
    bool has_at_least_ = false;
    std::uint64_t sent_ = 0;
    int rounds_ = 0;
};

Options client_options(const ClientSettings& settings) {
    Options options;
    options.restart_quarantine = settings.quarantine;
    options.client_name = "chaos-" + std::to_string(settings.client);
    if (settings.has_will()) options.will = will_in(settings.wills);
    return options;
}

std::vector<std::string> nodes_to_use(const ClientSettings& settings) {
    if (settings.defects.quorum) return {settings.nodes.at(settings.client % node_count)};
    return settings.nodes;
}

[[noreturn]] void end_at_once(std::size_t thread, const std::exception& error, int status) {
    std::fprintf(stderr, "thread %zu: %s\n", thread, error.what());
    std::fflush(stderr);
    std::_Exit(status);
}

// Tries all the time, so also on the wills of paused clients. The pauses let an adopter come first at times.
void keep_executing_wills(const ClientSettings& settings, SharedMemory& shared, Redlock& locks,
                          const std::stop_token& stop) {
    std::mt19937_64 random{settings.seed};
    std::mutex mutex;
    std::condition_variable_any nobody;
    for (std::unique_lock turn{mutex}; !stop.stop_requested();) {
        const Result<std::size_t> freed = execute_wills(locks, settings.wills);
        // This throws if a will is refused: a kill at any moment must leave a whole file.
        if (freed || freed.error() != errc::unreachable) shared->counts.freed_by_wills += freed.value();
        nobody.wait_for(turn, stop, milliseconds{random() % 200}, [] { return false; });
    }
}

}  // namespace

int run_client(const ClientSettings& settings) {
    // A terminal sends these to all processes. Only the supervisor reacts.
    ::signal(SIGINT, SIG_IGN);
    ::signal(SIGHUP, SIG_IGN);
    sigset_t ending;
    ::sigemptyset(&ending);
    ::sigaddset(&ending, SIGTERM);
    ::pthread_sigmask(SIG_BLOCK, &ending, nullptr);

    SharedMemory shared{settings.directory, SharedMemory::Open::existing};
    Redlock locks{nodes_to_use(settings), client_options(settings)};
    LastTokens tokens;
    std::vector<std::jthread> threads;
    for (std::size_t i = 0; i < threads_per_client + (settings.has_will() ? 1 : 0); ++i) {
        threads.emplace_back([&, i](const std::stop_token& stop) {
            try {
                if (i == threads_per_client) return keep_executing_wills(settings, shared, locks, stop);
                Worker{settings, shared, locks, tokens, i}.run(stop);
            } catch (const CannotRun& error) {
                end_at_once(i, error, exit_cannot_run);
            } catch (const std::exception& error) {
                end_at_once(i, error, 1);
            }
        });
    }
    int signal = 0;
    ::sigwait(&ending, &signal);
    for (auto& thread : threads) thread.request_stop();
    threads.clear();
    return 0;
}

}  // namespace redlock::chaos
