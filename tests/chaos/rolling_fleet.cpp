// SPDX-License-Identifier: Apache-2.0
#include "chaos/rolling_fleet.hpp"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <stdexcept>
#include <utility>

#include "redlock/observer.hpp"
#include "support/eventually.hpp"

namespace redlock::chaos {
namespace {

using namespace std::chrono_literals;

// Returns after `time`, or as soon as a stop is requested.
void idle(const std::stop_token& stop, std::chrono::milliseconds time) {
    std::mutex mutex;
    std::unique_lock lock{mutex};
    std::condition_variable_any{}.wait_for(lock, stop, time, [] { return false; });
}

}  // namespace

Fleet::Fleet(std::vector<std::string> uris, const Settings& settings)
    : uris_{std::move(uris)}, settings_{settings} {
    try {
        hold_writers();
        hold_readers();
        hold_permits();
        elect();
        start_rivals();
    } catch (...) {
        end_.request_stop();  // the threads are joined next
        throw;
    }
}

Redlock& Fleet::new_client(Options options) {
    if (!settings_.has_default_timeouts) {
        options.node_timeout = settings_.ttl / 5;   // an election allows just under a quarter
        options.reconnect_max = settings_.ttl / 5;  // the ratio of the defaults
    }
    options.restart_quarantine = settings_.quarantine;
    options.pass_limit = std::min(settings_.ttl, 60'000ms);  // readers join even on a busy machine
    const auto log = [this](Level /*level*/, std::string_view line) {
        const std::lock_guard guard{mutex_};
        if (first_loss_.empty() && line.starts_with("lost ")) first_loss_ = line;
    };
    options.observer = log_to(log, Level::error);
    return clients_.emplace_back(uris_, options);
}

const Lock& Fleet::hold(const std::string& kind, Redlock& client, const Resources& resources) {
    const LockOptions how{.ttl = settings_.ttl, .wait = test::patience + settings_.quarantine, .renew = true};
    Lock lock = client.lock(resources, how).value();
    std::stop_token lost = lock.lost();
    holders_.push_back({kind, std::move(lock), std::move(lost)});
    return holders_.back().lock;
}

// Each writer has a waiter, and every tenth also a reader that waits. Every fifth is polled.
void Fleet::hold_writers() {
    Redlock& client = new_client();
    for (std::size_t i = 0; i < settings_.writers; ++i) {
        const std::string name = "order/" + std::to_string(i);
        hold("writers", client, name);
        awaited_.emplace_back(name);
        if (i % 10 == 1) awaited_.emplace_back(shared(name));
        if (i % 5 == 0) polled_.emplace_back(name);
    }
}

// The names have one, two or three clients, and each client has one reader or four. A writer waits for each.
void Fleet::hold_readers() {
    const std::vector<Redlock*> clients{&new_client(), &new_client(), &new_client()};
    for (std::size_t i = 0; i < 6; ++i) {
        const std::string name = "catalog/" + std::to_string(i);
        for (std::size_t c = 0; c <= i % clients.size(); ++c) {
            const Lock& first = hold("readers", *clients[c], shared(name));
            for (int more = i < clients.size() ? 0 : 3; more > 0; --more) {
                if (hold("readers", *clients[c], shared(name)).token() == first.token()) ++joined_;
            }
        }
        awaited_.emplace_back(name);
        if (i % 2 == 0) polled_.emplace_back(name);
    }
    if (joined_ == 0) throw std::runtime_error{"no reader has joined the lease of another"};
}

// Two clients hold all permits of each pool, and two more calls wait for one.
void Fleet::hold_permits() {
    constexpr std::size_t permits = 4;
    const std::vector<Redlock*> clients{&new_client(), &new_client()};
    for (const char* name : {"gpu", "licence", "slot"}) {
        const Resources pool = one_of(name, permits);
        for (std::size_t i = 0; i < permits; ++i) hold("permits", *clients[i % clients.size()], pool);
        awaited_.insert(awaited_.end(), 2, pool);
    }
    polled_.push_back(awaited_.back());
}

void Fleet::elect() {
    const LeaderOptions options{.ttl = settings_.ttl};
    const auto lead = [this](const Lock& /*lock*/, const std::stop_token& lost) {
        while (!lost.stop_requested()) idle(lost, settings_.ttl);
        if (!is_releasing_) has_leader_lost_ = true;
    };
    LeaderElection& first = candidates_.emplace_back(new_client(), "leader", lead, options);
    leader_ = std::jthread{[&first](const std::stop_token& stop) { first.run(stop); }};
    if (!test::eventually(test::patience, [&] { return first.is_leader(); }))
        throw std::runtime_error{"the first candidate does not lead"};

    for (int i = 0; i < 2; ++i) {
        std::stop_source done;
        const auto take_over = [this, &first, done](const Lock& /*lock*/, const std::stop_token& /*lost*/) {
            on_granted(first.is_leader());
            ++served_;
            done.request_stop();
        };
        LeaderElection& standby = candidates_.emplace_back(new_client(), "leader", take_over, options);
        waiters_.emplace_back([this, &standby, done] {
            const std::stop_callback at_end{end_.get_token(), [&done] { done.request_stop(); }};
            standby.run(done.get_token());
        });
    }
}

void Fleet::start_rivals() {
    const std::vector<Redlock*> clients{&new_client({}), &new_client({})};
    for (const Resources& resources : awaited_) {
        Redlock& client = *clients[waiters_.size() % clients.size()];
        waiters_.emplace_back([this, &client, &resources] { wait_for(client, resources); });
    }
    poller_ =
        std::jthread{[this, &client = new_client()](const std::stop_token& stop) { poll(client, stop); }};
}

void Fleet::wait_for(Redlock& client, const Resources& resources) {
    const auto lock =
        client.lock(resources, {.ttl = settings_.ttl, .wait = forever, .stop = end_.get_token()});
    if (!lock) return;
    on_granted(is_held(lock->resource()));
    ++served_;
}

void Fleet::poll(Redlock& client, const std::stop_token& stop) {
    while (!stop.stop_requested()) {
        for (const Resources& resources : polled_) {
            const auto lock = client.try_lock(resources, settings_.ttl);
            if (lock) on_granted(is_held(lock->resource()));
            ++polls_;
        }
        idle(stop, std::min(settings_.ttl / 4, 1000ms));
    }
}

void Fleet::on_granted(bool is_still_held) {
    if (is_still_held) {
        ++second_holders_;
    } else if (!is_releasing_) {
        ++early_grants_;
    }
}

bool Fleet::is_held(std::string_view resource) const {
    return std::any_of(holders_.begin(), holders_.end(), [&](const Holder& holder) {
        return holder.lock.resource() == resource && holder.lock.owns_lock();
    });
}

std::size_t Fleet::count(const std::string& kind) const {
    return static_cast<std::size_t>(std::count_if(holders_.begin(), holders_.end(),
                                                  [&](const Holder& holder) { return holder.kind == kind; }));
}

std::vector<std::string> Fleet::problems() const {
    std::vector<std::string> found;
    if (has_leader_lost_ || (!is_releasing_ && !candidates_.front().is_leader()))
        found.emplace_back("lost the leader");
    for (const char* kind : {"writers", "readers", "permits"}) {
        const auto lost = std::count_if(holders_.begin(), holders_.end(), [&](const Holder& holder) {
            return holder.kind == kind &&
                   (holder.lost.stop_requested() || (!is_releasing_ && !holder.lock.owns_lock()));
        });
        if (lost > 0)
            found.push_back("lost " + std::to_string(lost) + " of " + std::to_string(count(kind)) + " " +
                            kind);
    }
    if (second_holders_ > 0) found.push_back(std::to_string(second_holders_) + " rivals got a HELD lock");
    if (early_grants_ > 0) found.push_back(std::to_string(early_grants_) + " rivals got a lost lock");
    const std::lock_guard guard{mutex_};
    if (!found.empty() && !first_loss_.empty()) found.push_back("first " + first_loss_);
    return found;
}

std::size_t Fleet::unaware() const {
    std::size_t holders = has_leader_lost_ ? 0 : 1;
    for (const Holder& holder : holders_) holders += holder.lost.stop_requested() ? 0 : 1;
    return holders;
}

bool Fleet::gives_way() {
    poller_ = {};
    is_releasing_ = true;
    leader_ = {};
    for (Holder& holder : holders_) static_cast<void>(holder.lock.unlock());  // the waiters show the result
    return test::eventually(test::patience, [this] { return served_ == waiters_.size(); });
}

std::string Fleet::description() const {
    using std::to_string;
    return "a leader, " + to_string(count("writers")) + " writers, " + to_string(count("readers")) +
           " readers (" + to_string(joined_) + " joined) and " + to_string(count("permits")) +
           " permits, against " + to_string(candidates_.size() - 1) + " standbys, " +
           to_string(awaited_.size()) + " waiters and " + to_string(polls_) + " polls";
}

}  // namespace redlock::chaos
