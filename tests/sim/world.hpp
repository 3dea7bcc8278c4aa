// SPDX-License-Identifier: Apache-2.0
// Runs one schedule from start to finish.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "sim/caller.hpp"
#include "sim/client.hpp"
#include "sim/events.hpp"
#include "sim/fair_caller.hpp"
#include "sim/grants.hpp"
#include "sim/handovers.hpp"
#include "sim/history.hpp"
#include "sim/keeper.hpp"
#include "sim/kept_locks.hpp"
#include "sim/large_keeper.hpp"
#include "sim/loss_worker.hpp"
#include "sim/outcome.hpp"
#include "sim/plan.hpp"
#include "sim/quiet_repairs.hpp"
#include "sim/race.hpp"
#include "sim/relay.hpp"
#include "sim/shortener.hpp"
#include "sim/survivor.hpp"
#include "sim/timeline.hpp"
#include "sim/visit.hpp"

namespace redlock::sim {

/// `Floor` provides the Network and the Transport between the clients and the nodes.
template <class Floor>
class World {
   public:
    using Network = typename Floor::Network;
    using Client = SimClient<Floor>;

    World(const Plan& plan, bool with_timeline)
        : plan_{plan},
          timeline_{with_timeline},
          network_{plan_, now_, queue_, timeline_},
          history_{plan_, now_, timeline_, network_.nodes()} {
        for (std::uint32_t c = 0; c < plan_.client_count; ++c)
            clients_.emplace_back(network_, history_, handovers_, c);
    }
    World(const World&) = delete;
    World& operator=(const World&) = delete;

    Outcome run() {
        live();
        check_counters();
        outcome_.violation = history_.violation();
        outcome_.acquired = history_.acquired_count();
        outcome_.kept = kept_.count();
        outcome_.readers = history_.readers();
        outcome_.overlaps = history_.overlap_count();
        outcome_.excuses = history_.excuses();
        for (const SimNode& node : network_.nodes()) {
            outcome_.native_deletes += node.native_deletes();
            outcome_.native_refusals += node.native_refusals();
        }
        if constexpr (requires { network_.redirections(); }) outcome_.redirections = network_.redirections();
        outcome_.lasted = now_;
        outcome_.timeline = timeline_.text();
        for (Client& client : clients_) client.end();
        return std::move(outcome_);
    }

   private:
    // ---- phases ------------------------------------------------------------------------------------

    void live() {
        if (plan_.race_at) return race();
        if (plan_.family == Family::losses) return lose();
        if (plan_.shortening) return shorten(*plan_.shortening);
        if constexpr (requires(typename Floor::Transport& deep) { deep.block_with(nullptr); }) {
            if (plan_.family == Family::network) return survive();
        }
        if (!plan_.loops.empty()) return visit();
        !plan_.calls.empty() ? grant() : plan_.outages.empty() ? work() : keep();
    }

    void plan_faults() {
        for (std::uint32_t i = 0; i < plan_.faults.size(); ++i) {
            queue_.add(plan_.faults[i].at, Event::Kind::fault, i);
        }
    }

    void work() {
        plan_faults();
        for (Client& client : clients_) client.start_working();
        live_with_faults();
        // An old connection to another node's server yields to that node's own connection after 10 s.
        if (!history_.violation()) settle(std::chrono::seconds{plan_.has(Fault::Kind::moved) ? 10 : 0});
        if (!history_.violation()) check_orphans();
        synchronise_clocks();
        if (!history_.violation()) check_progress();
        if (!history_.violation() && plan_.depth == Depth::streams) check_service();
        has_everybody_connected_ = true;
        if (!history_.violation()) check_orphans();
        if (!history_.violation() && plan_.is_calm()) check_calls();
        if (!history_.violation() && plan_.is_calm() && plan_.has_readers() && plan_.has_true_clocks())
            check_writer();
        if (!history_.violation()) check_nothing_owed();
    }

    void keep() {
        plan_faults();
        for (Client& client : clients_) {
            plan_.family == Family::large ? large_keepers_.emplace_back(client, kept_).start()
                                          : keepers_.emplace_back(client, kept_, quiet_repairs_).start();
        }
        for (std::uint32_t c = 0; c < clients_.size(); ++c) step(c);
        for (const Plan::Outage& outage : plan_.outages) {
            if (outage.kind == Plan::Outage::Kind::closed_node) check_quiet_repairs(outage);
            live_until(outage.repaired_by);
            if (!history_.violation()) kept_.check_repaired(outage, network_.nodes());
        }
        live_with_faults();
        if (!history_.violation()) kept_.check_losses();
        if (!history_.violation()) settle();
        if (!history_.violation()) check_orphans();
    }

    void live_until(Instant until) {
        while (!queue_.empty() && queue_.next().at <= until && !history_.violation()) happen();
        now_ = until;
    }

    void check_quiet_repairs(const Plan::Outage& outage) {
        const auto fault = std::ranges::find_if(
            plan_.faults, [&](const Fault& each) { return each.at == outage.start && each.closes_node(); });
        if (fault == plan_.faults.end()) return;  // the shrinker has removed it
        live_until(outage.start - Instant{1});
        quiet_repairs_.begin(fault->node, kept_.settled());
        live_until(outage.end - Instant{1});
        quiet_repairs_.end();
    }

    void grant() {
        plan_faults();
        for (Client& client : clients_) callers_.emplace_back(client, grants_).start();
        live_with_faults();
        if (!history_.violation()) grants_.check();
    }

    void visit() {
        visit_.emplace(plan_, now_, history_);
        for (Client& client : clients_) fair_callers_.emplace_back(client, *visit_).start();
        live_with_faults();
    }

    void survive() {
        plan_faults();
        survivor_.emplace(clients_.front()).start();
        if (!plan_.exits) return live_with_faults();
        step(0);
        while (!are_all_done() && !queue_.empty()) happen();
        survivor_->exit([this](Instant until) {
            const bool has_event = !queue_.empty() && queue_.next().at <= until;
            now_ = has_event ? queue_.next().at : until;
            if (has_event) network_.happen(queue_.take());
        });
    }

    void shorten(const Plan::Shortening& shortening) {
        plan_faults();
        for (Client& client : clients_) shorteners_.emplace_back(client, shortening).start();
        live_with_faults();
        if (!history_.violation()) settle();
        if (!history_.violation()) check_orphans();
    }

    void lose() {
        plan_faults();
        for (Client& client : clients_) loss_workers_.emplace_back(client, kept_).start();
        live_with_faults();
        if (!history_.violation()) settle();
        if (!history_.violation()) check_orphans();
    }

    void race() {
        for (Client& client : clients_) client.start_racing();
        live_with_faults();
        const auto winners = std::count_if(clients_.begin(), clients_.end(),
                                           [](const Client& client) { return client.is_holding(); });
        const auto readers_end = clients_.begin() + plan_.race_readers;
        const bool has_reader_won = std::any_of(clients_.begin(), readers_end,
                                                [](const Client& client) { return client.is_holding(); });
        const std::uint32_t places = has_reader_won ? plan_.race_readers : std::max(plan_.race_permits, 1U);
        if (winners != places) {
            history_.report_unless(
                given(winners < places && !has_patience_for_farthest(plan_), Excuse::far_contender),
                Property::one_wins, std::to_string(winners) + " clients won the race");
        }
        if (!history_.violation()) settle();
        if (!history_.violation()) check_orphans();
    }

    [[nodiscard]] bool are_all_done() const {
        return std::all_of(clients_.begin(), clients_.end(),
                           [](const Client& client) { return client.is_done(); });
    }

    void live_with_faults() {
        const Instant faults_end = plan_.faults_end();
        const Instant latest =
            faults_end + 100 * plan_.ttl_max + 20 * plan_.longest_pause() + std::chrono::minutes{1};
        for (std::uint32_t c = 0; c < clients_.size(); ++c) step(c);
        while (!history_.violation() && !(are_all_done() && now_ >= faults_end)) {
            if (queue_.empty()) {
                if (!are_all_done()) history_.report(Property::running, "a call never returns");
                break;
            }
            if (now_ > latest || outcome_.events > events_max()) {
                return history_.report(Property::running,
                                       "the workers did not finish within the time or event limit");
            }
            happen();
        }
        now_ = std::max(now_, faults_end);
    }

    /// Ends all faults, and runs until messages in flight have arrived and pending releases have finished.
    void settle(std::chrono::nanoseconds more = {}) {
        network_.calm_down();
        for (std::uint32_t c = 0; c < clients_.size(); ++c) {
            clients_[c].calm_down();
            step(c);
        }
        const Instant until = now_ + more + plan_.options.connect_timeout + 2 * plan_.options.reconnect_max +
                              std::chrono::seconds{5};
        while (!queue_.empty() && queue_.next().at <= until && !history_.violation()) {
            if (outcome_.events > events_max())
                return history_.report(Property::running,
                                       "the simulation did not settle within the event limit");
            happen();
        }
    }

    /// No key may be left without an excuse for its token.
    void check_orphans() {
        for (std::size_t n = 0; n < network_.nodes().size(); ++n) {
            SimNode& node = network_.nodes()[n];
            for (const auto& [key, entry] : node.redis().entries_at(node.wall_us())) {
                if (is_meta_key(key)) continue;
                if (entry.expires_ms == ModelStore::forever_ms) {
                    history_.report(Property::no_orphans, "a key has no ttl: " + entry.key);
                }
                if (ModelStore::is_counter(entry)) continue;
                if (key.ends_with("readers")) {
                    for (const ModelStore::Member& reader : entry.members) {
                        const auto excuse = given(node.is_stranded(key, reader), Excuse::evicted_reading);
                        if (reader.score * 1000 > node.wall_us()) check_token(n, key, reader.name, excuse);
                    }
                } else if (ModelStore::is_queue(entry)) {
                    check_queue(n, entry);
                } else if (const auto reading = ModelStore::reading_in(&entry);
                           !reading || !reading->sole.empty()) {
                    check_token(n, key, reading ? reading->sole : entry.value);
                }
            }
        }
    }

    void check_token(std::size_t n, const std::string& key, const std::string& token,
                     std::optional<Excuse> excuse = {}) {
        if (network_.nodes()[n].is_write_test(token)) return;  // it is meant to expire
        for (const Client& client : clients_) {
            if (client.holds(token)) return;
            if (!excuse) excuse = client.excuse_for(token);
        }
        history_.report_unless(
            excuse ? excuse : excuse_on(n, token), Property::no_orphans,
            "node " + std::to_string(n) + " still has " + key + " with token " + token.substr(0, 6));
    }

    /// All waiters are gone by now. Each sends its delist only once, so a queue may remain, but must expire
    /// soon.
    void check_queue(std::size_t n, const ModelStore::Entry& queue) {
        const milliseconds life = 2 * std::max(milliseconds{1000}, 4 * plan_.options.retry.cap);
        const milliseconds left{queue.expires_ms - network_.nodes()[n].wall_us() / 1000};
        const std::string what = "node " + std::to_string(n) + " keeps the queue " + queue.key;
        if (left > life)
            history_.report_unless(excuse_on(n, queue.key, left - milliseconds{1}), Property::no_orphans,
                                   what + " for too long");
        for (const ModelStore::Member& waiter : queue.members) {
            const auto excuse = excuse_on(n, waiter.name);
            history_.report_unless(excuse ? excuse : network_.excuse_for(waiter.name, n),
                                   Property::no_orphans, what + " for the waiter " + waiter.name);
        }
    }

    /// Returns why a node may have a token, a waiter or a queue now, or so much later.
    [[nodiscard]] std::optional<Excuse> excuse_on(std::size_t n, const std::string& name,
                                                  milliseconds later = {}) {
        // If a request ran after the client had closed the connection, the next connection removes its key.
        const auto suits = [this](const Mishap& mishap) {
            return !mishap.is_cut() && (mishap.excuse != Excuse::late_request || !has_everybody_connected_);
        };
        const auto excuse = network_.nodes()[n].excuse_for(name, suits, later);
        return excuse ? excuse : given(plan_.broken == Broken::drift, Excuse::broken_on_purpose);
    }

    /// Returns the longest time that a node may be excluded. A client that has seen another mark begins the
    /// pause again, and may come only at the end of the first.
    [[nodiscard]] milliseconds longest_quarantine() const { return 2 * plan_.longest_pause(); }

    /// A client whose wall clock is far from the nodes' gets no lock, so that fault must end too.
    void synchronise_clocks() {
        std::vector<std::int64_t> times;
        for (const SimNode& node : network_.nodes()) times.push_back(node.wall_us());
        std::ranges::sort(times);
        for (Client& client : clients_) client.correct_wall_clock(times[times.size() / 2]);
    }

    /// When all leftover keys have expired and all quarantines are over, some client gets the lock.
    void check_progress() {
        for (SimNode& node : network_.nodes()) now_ = std::max(now_, node.last_expiry());
        // Requests that were lost in flight might have created keys too.
        if (plan_.hoards) now_ += 2 * Plan::hoard_ttl;
        const milliseconds bound =
            longest_quarantine() + 3 * plan_.options.retry.cap + plan_.options.connect_timeout +
            2 * plan_.options.reconnect_max +
            milliseconds{plan_.has(Fault::Kind::moved) && !plan_.has_moving_members() ? 15'000 : 5000};
        bool is_anyone_alive = false;
        for (Client& client : clients_) {
            if (client.is_crashed()) continue;
            is_anyone_alive = true;
            client.start_proving_progress(bound);
        }
        for (std::uint32_t c = 0; c < clients_.size(); ++c) step(c);
        settle(bound);
        const bool has_progressed = std::any_of(clients_.begin(), clients_.end(),
                                                [](const Client& client) { return client.has_progressed(); });
        if (is_anyone_alive && !has_progressed && !history_.violation()) {
            history_.report(Property::progress, "no client got the lock after the faults had ended");
        }
    }

    /// Checks that every node serves every client again.
    void check_service() {
        // A silent connection is considered dead after two seconds or ten node_timeouts, whichever is longer.
        const milliseconds silence = std::max(milliseconds{2000}, 10 * plan_.options.node_timeout);
        const milliseconds bound = longest_quarantine() + 2 * silence + 2 * plan_.options.connect_timeout +
                                   3 * plan_.options.reconnect_max + plan_.ttl_max + milliseconds{10'000};
        for (Client& client : clients_) {
            if (!client.is_crashed()) client.start_proving_service(bound);
        }
        for (std::uint32_t c = 0; c < clients_.size(); ++c) step(c);
        settle(bound);
        for (std::uint32_t c = 0; c < clients_.size() && !history_.violation(); ++c) {
            if (clients_[c].unserved_by() < 0) continue;
            history_.report(Property::service, "node " + std::to_string(clients_[c].unserved_by()) +
                                                   " still does not serve client " + std::to_string(c) +
                                                   " after the faults have ended");
        }
    }

    /// Checks that no work is pending, now that all keys have expired and all nodes are reachable. A node
    /// that can never vote confirms no release, so one may stay pending in two cases:
    /// - Its request went to another node's server, on a dead connection that no new one has killed.
    /// - A node's clock went back, so an adopter saw a key that outlasts the run, and expects it everywhere.
    void check_nothing_owed() {
        for (std::uint32_t c = 0; c < clients_.size(); ++c) {
            if (clients_[c].is_crashed() || clients_[c].is_settled()) continue;
            bool has_cause = false;
            for (std::size_t n = 0; n < plan_.node_count; ++n) {
                has_cause |= plan_.wiring.is_useless(n) &&
                             (network_.went_astray(c, n) || history_.has_adopted_lasting_key(c));
            }
            history_.report_unless(given(has_cause, Excuse::useless_node), Property::nothing_owed,
                                   "client " + std::to_string(c) + " still has pending work");
        }
    }

    /// One client holds the lock while all others wait, then releases it. Each waiter must be notified in
    /// turn.
    void check_calls() {
        Relay relay{plan_, now_, history_};
        clients_.front().start_holding();
        step(0);
        settle();
        if (!clients_.front().is_holding())
            return history_.report(Property::progress, "the first client did not get the free lock");
        std::size_t waiter_count = 0;
        for (std::uint32_t c = 0; c < clients_.size(); ++c) {
            clients_[c].start_waiting_for_turns(relay);
            waiter_count += plan_.worker_count[c];
            step(c);
        }
        settle(3 * plan_.options.retry.cap);  // long enough for all waiters to join the queue
        clients_.front().start_letting_go(relay);
        step(0);
        settle(6 * plan_.options.retry.cap * waiter_count);
        if (relay.turns() != waiter_count && !history_.violation()) {
            history_.report(Property::progress, "not every waiter got the lock");
        }
        if (!history_.violation()) check_orphans();
    }

    /// All clients read without a gap, and one also wants to write. It gets the lock once those who were
    /// reading, or may still join them, have left.
    void check_writer() {
        const Options& options = plan_.options;
        const auto hold = std::max<std::chrono::nanoseconds>(
            {16 * plan_.delay, options.pass_limit / 4, options.retry.cap / 4});
        const auto to_enlist =
            2 * options.retry.cap + 2 * options.node_timeout;  // its subscriptions may be down
        const auto bound =
            std::chrono::ceil<milliseconds>(to_enlist + options.pass_limit + 3 * hold + 80 * plan_.delay);
        const auto after = std::chrono::ceil<milliseconds>(2 * hold);
        for (Client& client : clients_) client.start_reading(hold, has_written_);
        clients_.front().start_writing(after, bound, has_written_);
        for (std::uint32_t c = 0; c < clients_.size(); ++c) step(c);
        settle(after + bound + 2 * hold + 4 * options.retry.cap);
        if (!history_.violation()) check_orphans();
    }

    // ---- events ------------------------------------------------------------------------------------

    void happen() {
        const Event event = queue_.take();
        now_ = std::max(now_, event.at);
        ++outcome_.events;
        switch (event.kind) {
            case Event::Kind::wake:
                if (clients_[event.subject].wake_at == event.at) step(event.subject);
                break;
            case Event::Kind::fault: {
                const Fault& fault = plan_.faults[event.subject];
                network_.nodes()[fault.node].record(blame_for(fault), {},
                                                    [&] { begin(fault, event.subject); });
                break;
            }
            case Event::Kind::fault_end: end(plan_.faults[event.subject]); break;
            default:
                if (const auto client = network_.happen(event)) step(*client);
        }
    }

    void check_counters() {
        for (const SimNode& node : network_.nodes()) {
            if (!node.counter_fault().empty())
                history_.report(Property::counter_lasts, std::string{node.counter_fault()});
        }
    }

    void step(std::uint32_t index) {
        Client& client = clients_[index];
        check_counters();
        if (const auto& breach = network_.breach()) history_.report(breach->first, breach->second);
        client.step();
        if (plan_.checks_safety_alone) history_.check_covered(network_.nodes());
        const Instant wake_at = client.next_wake();
        if (wake_at == client.wake_at && wake_at > now_) return;
        client.wake_at = wake_at;
        if (wake_at != never) queue_.add(std::max(wake_at, now_), Event::Kind::wake, index);
        client.wake_at = std::max(wake_at, now_);
    }

    /// Keeping schedules let clocks jump, and let nodes without a quarantine forget. They rely on repairs,
    /// which are too slow for a new lock.
    [[nodiscard]] Blame blame_for(const Fault& fault) const {
        using Kind = Fault::Kind;
        if (fault.kind == Kind::clock_back) return {Excuse::clock_set_back};
        const bool goes_back = fault.kind == Kind::crash_undo || fault.kind == Kind::failover ||
                               fault.kind == Kind::resync || fault.kind == Kind::roll_back;
        const bool votes_on =
            fault.kind == Kind::clock_forward || (fault.loses_data() && !plan_.has_quarantine());
        return {given(goes_back, Excuse::old_data),
                given(votes_on && plan_.family == Family::keeping, Excuse::new_lock_forgotten)};
    }

    void begin(const Fault& fault, std::uint32_t index) {
        using Kind = Fault::Kind;
        ++outcome_.faults[static_cast<std::size_t>(fault.kind)];
        const Instant until = now_ + fault.lasts;
        SimNode& node = network_.nodes()[fault.node];
        Client& client = clients_[fault.client];
        timeline_.note(now_, "*** ", to_string(fault.kind), " (client ", fault.client, ", node ", fault.node,
                       ") for ", fault.lasts);
        if (fault.is_flush()) return node.redis().store().forget_all();
        switch (fault.kind) {
            case Kind::crash_keep:
            case Kind::crash_lose:
            case Kind::crash_undo:
                network_.crash(fault.node);
                if (fault.kind == Kind::crash_lose) node.redis().store().forget_all();
                if (fault.kind == Kind::crash_lose && fault.amount == 1) node.expect_old_process();
                if (fault.kind == Kind::crash_undo) {
                    node.redis().store().undo_last_writes(static_cast<std::size_t>(fault.amount));
                }
                queue_.add(until, Event::Kind::fault_end, index);
                break;
            case Kind::evict: node.evict(fault.links, fault.amount == 1); break;
            case Kind::snapshot: node.save_snapshot(); break;
            case Kind::roll_back: roll_back(fault, index); break;
            case Kind::hang: node.hang(until); break;
            case Kind::slow_disk:
                node.disk().slow_down(std::chrono::microseconds{fault.amount}, until);
                break;
            case Kind::demote: node.demote(until); break;
            case Kind::flush_scripts: node.redis().forget_scripts(); break;
            case Kind::clock_forward: node.set_clock_by(std::chrono::microseconds{fault.amount}); break;
            case Kind::clock_back: node.set_clock_by(std::chrono::microseconds{-fault.amount}); break;
            case Kind::client_clock: client.set_wall_clock_by(fault.amount); break;
            case Kind::pause:
                client.pause(fault.lasts);
                step(fault.client);
                break;
            case Kind::pause_mid_send: client.pause_after_next_send(fault.lasts); break;
            case Kind::throttle: client.throttle(std::chrono::microseconds{fault.amount}, until); break;
            case Kind::client_crash:
                client.crash(fault.amount == 0 ? Farewell::spoken : Farewell::none);
                break;
            default:
                if (const auto woken = network_.begin(fault, until)) step(*woken);
        }
    }

    void roll_back(const Fault& fault, std::uint32_t index) {
        SimNode& node = network_.nodes()[fault.node];
        if (!fault.is_full_sync()) network_.crash(fault.node);
        node.load_snapshot();
        if (fault.is_full_sync()) return node.demote(now_ + fault.lasts);
        if (static_cast<Fault::RollBack>(fault.amount) == Fault::RollBack::failover)
            node.expect_promoted_process();
        queue_.add(now_ + fault.lasts, Event::Kind::fault_end, index);
    }

    void end(const Fault& fault) {
        timeline_.note(now_, "*** node ", fault.node, " is back");
        network_.nodes()[fault.node].come_back();
    }

    /// Streams need more events: some clients send whole script texts, and some do so byte by byte.
    [[nodiscard]] std::size_t events_max() const noexcept {
        if (plan_.checks_safety_alone) return 500'000;  // a wrong policy may never finish
        return plan_.depth == Depth::streams || plan_.family == Family::large ? 50'000'000 : 1'000'000;
    }

    bool has_written_ = false;              ///< see check_writer()
    bool has_everybody_connected_ = false;  ///< to all nodes, after the faults ended

    const Plan plan_;
    Instant now_{0};
    EventQueue queue_;
    Timeline timeline_;
    Network network_;
    History history_;
    HandOvers handovers_;
    KeptLocks kept_{plan_, now_, history_};
    QuietRepairs quiet_repairs_{plan_, now_, history_, network_.nodes()};
    std::deque<Keeper<Client>> keepers_;
    std::deque<LargeKeeper<Client>> large_keepers_;
    Grants grants_{plan_, history_};
    std::deque<Caller<Client>> callers_;
    std::optional<Visit> visit_;
    std::deque<FairCaller<Client>> fair_callers_;
    std::optional<Survivor<Client>> survivor_;
    std::deque<Shortener<Client>> shorteners_;
    std::deque<LossWorker<Client>> loss_workers_;
    std::deque<Client> clients_;
    Outcome outcome_;
};

}  // namespace redlock::sim
