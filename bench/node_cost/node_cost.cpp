// SPDX-License-Identifier: Apache-2.0
// Prints one line per operation, with tabs between its name, the node's instructions for the classic Redlock,
// and those for this library. If the name begins with "quarantine: ", the first number is for this library
// with the quarantine at 0. This file also compiles with the last release.
#include <chrono>
#include <cstddef>
#include <cstdio>
#include <functional>
#include <optional>
#include <redlock/async.hpp>
#include <redlock/redlock.hpp>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "../together.hpp"
#include "classic.hpp"
#include "counted_server.hpp"

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t in_flight = 64;
constexpr std::size_t operations = 2048;
constexpr std::chrono::milliseconds ttl = 45s;

using Operation = std::function<Task<>(const std::string&)>;

class NodeCost {
   public:
    // Callers share the question for the mark that follows each write, so one caller is the worst case.
    void quarantine(const char* label, std::size_t callers, const char* policy) {
        server_.set_eviction_policy(policy);
        const auto names = fresh_names(in_flight);
        const auto cost_with = [&](std::optional<std::chrono::milliseconds> time) {
            Redlock locks = connect(time);
            const auto cycle = [&](const std::string& name) -> Task<> {
                const LockOptions how{.ttl = 10s};
                auto lock = co_await locks.async_lock(name, how);
                const auto unlocked = co_await lock.value().async_unlock();
                unlocked.value();
            };
            library_cost(locks, callers, Names{names}.first(4 * in_flight), cycle);
            return library_cost(locks, callers, names, cycle);
        };
        const double baseline = cost_with(0ms);
        print(label, baseline, cost_with(std::nullopt));
        server_.set_eviction_policy("noeviction");
    }

    void cycles(const char* label, std::size_t distinct_names, bool is_reader) {
        const auto classic = [&](Names batch) {
            classic_.lock(batch);
            classic_.unlock(batch);
        };
        const auto ours = [&](const std::string& name) -> Task<> {
            const Resources wanted = is_reader ? Resources{shared(name)} : Resources{name};
            const LockOptions how{.ttl = ttl};
            auto lock = co_await locks_.async_lock(wanted, how);
            const auto unlocked = co_await lock.value().async_unlock();
            unlocked.value();
        };
        // The first use loads the scripts, and makes the names known if they repeat.
        const auto names = fresh_names(distinct_names);
        const auto warm_up = distinct_names < operations ? names : fresh_names(in_flight);
        library_cost(Names{warm_up}.first(4 * in_flight), ours);
        const double baseline = classic_cost(fresh_names(distinct_names), classic);
        print(label, baseline, library_cost(names, ours));
    }

    void denials() {
        const auto names = fresh_names(in_flight);
        Redlock holder = connect();
        std::vector<Lock> held(in_flight);
        for (std::size_t i = 0; i < in_flight; ++i) held[i] = holder.try_lock(names[i], 10min).value();
        const auto ours = [&](const std::string& name) -> Task<> {
            const auto lock = co_await locks_.async_try_lock(name, ttl);
            if (lock || lock.error() != errc::contended) throw std::runtime_error{name + " was not denied"};
        };
        library_cost(Names{names}.first(in_flight), ours);
        const double baseline = classic_cost(names, [&](Names batch) { classic_.be_denied(batch); });
        print("a denied acquire", baseline, library_cost(names, ours));
    }

    void renewals() {
        const auto names = fresh_names(operations);
        const Names classic_names = Names{names}.first(operations / 2);
        classic_.lock(classic_names);
        const double baseline = classic_cost(classic_names, [&](Names batch) { classic_.renew(batch); });
        print("a renewal", baseline, renewal_cost(Names{names}.last(operations / 2)));
    }

   private:
    [[nodiscard]] Redlock connect(std::optional<std::chrono::milliseconds> quarantine = {}) const {
        Options options;
        options.restart_quarantine = quarantine;
        if (quarantine) options.observer = nullptr;  // it would warn that the server is not durable
        options.node_timeout = options.connect_timeout = 10s;
        return Redlock{"unix://" + server_.socket_path(), options};
    }

    // Returns a name for each operation. They repeat after `distinct` names.
    std::vector<std::string> fresh_names(std::size_t distinct) {
        std::vector<std::string> names(operations);
        for (std::size_t i = 0; i < operations; ++i)
            names[i] = "orders/" + std::to_string(next_order_ + i % distinct);
        next_order_ += distinct;
        return names;
    }

    double cost_per_name(Names names, const std::function<void()>& work) {
        return server_.instructions_during(work) / static_cast<double>(names.size());
    }

    double classic_cost(Names names, const std::function<void(Names)>& operation) {
        return cost_per_name(names, [&] {
            for (std::size_t i = 0; i < names.size(); i += in_flight) operation(names.subspan(i, in_flight));
        });
    }

    double library_cost(Names names, const Operation& operation) {
        return library_cost(locks_, in_flight, names, operation);
    }

    double library_cost(Redlock& locks, std::size_t callers, Names names, const Operation& operation) {
        const auto caller = [&](std::size_t first) -> Task<> {
            for (std::size_t i = first; i < names.size(); i += callers) co_await operation(names[i]);
        };
        return cost_per_name(names, [&] { run_together(locks, callers, caller); });
    }

    // Counts the first automatic renewal of each lock, which is due after about a third of the ttl.
    double renewal_cost(Names names) {
        const auto nearly_due = std::chrono::steady_clock::now() + ttl / 3 - 1s;
        std::vector<Lock> held;
        std::vector<LeaseClock::time_point> first_ends;
        library_cost(names, [&](const std::string& name) -> Task<> {
            const LockOptions how{.ttl = ttl, .renew = true};
            auto lock = co_await locks_.async_lock(name, how);
            first_ends.push_back(lock.value().expires_at());
            held.push_back(*std::move(lock));
        });
        const auto is_renewed = [&](std::size_t i) { return held[i].expires_at() != first_ends[i]; };
        std::this_thread::sleep_until(nearly_due);
        return cost_per_name(names, [&] {
            if (is_renewed(0)) throw std::runtime_error{"the count began too late; is the machine busy?"};
            for (std::size_t i = 0; i < held.size(); ++i) {
                if (!test::eventually(ttl / 3, [&] { return is_renewed(i); }))
                    throw std::runtime_error{"a lock was not renewed"};
            }
        });
    }

    static void print(const char* label, double classic, double library) {
        std::printf("%s\t%.0f\t%.0f\n", label, classic, library);
    }

    CountedServer server_;
    Classic classic_{server_};
    Redlock locks_ = connect();
    std::size_t next_order_ = 10'000'000;
};

}  // namespace
}  // namespace redlock::bench

int main() {
    using redlock::bench::in_flight;
    using redlock::bench::operations;
    try {
        redlock::bench::NodeCost cost;
        cost.cycles("lock and unlock, a known name", in_flight, false);
        cost.cycles("lock and unlock, a new name", operations, false);
        cost.renewals();
        cost.denials();
        cost.cycles("a reader, a known name", in_flight, true);
        cost.cycles("a reader, a new name", operations, true);
        redlock::bench::NodeCost other;  // its server has no other client
        other.quarantine("quarantine: one caller", 1, "noeviction");
        other.quarantine("quarantine: 64 callers", in_flight, "noeviction");
        other.quarantine("quarantine: one caller, an eviction policy", 1, "volatile-lru");
        other.quarantine("quarantine: 64 callers, an eviction policy", in_flight, "volatile-lru");
    } catch (const std::exception& error) {
        std::fprintf(stderr, "node_cost: %s\n", error.what());
        return 2;
    }
}
