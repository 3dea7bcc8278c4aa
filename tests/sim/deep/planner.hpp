// SPDX-License-Identifier: Apache-2.0
// Adds what the deep simulator needs to a plan: how nodes are reached, and faults of streams and logins.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "sim/plan.hpp"
#include "sim/random.hpp"

namespace redlock::sim::deep {

class Planner {
   public:
    explicit Planner(Plan plan) : random_{plan.seed, 3000}, plan_{std::move(plan)} {}

    [[nodiscard]] Plan draw() {
        plan_.depth = Depth::streams;
        std::erase_if(plan_.faults, [](const Fault& fault) { return Fault::is_of_messages(fault.kind); });
        for (Fault& fault : plan_.faults) {
            if (fault.kind == Kind::refuse) fault.amount = random_.between(0, 4);
        }
        draw_credentials();
        draw_ways();
        draw_useless_node();
        leave_time_for_logins();
        draw_streams();
        if (!plan_.faults.empty()) draw_faults();
        if (is_forgetful() && random_.chance(15)) draw_negative_uptime();
        if (is_forgetful() && random_.chance(40)) draw_resyncs();
        if (plan_.family == Family::clusters) random_.chance(80) ? draw_clusters() : draw_replacement();
        if (plan_.has_moving_members()) draw_deployments();
        if (!plan_.faults.empty()) draw_tcp_faults();
        if (is_forgetful() && !plan_.has(Kind::moved) && random_.chance(40)) draw_moving_names();
        return std::move(plan_);
    }

   private:
    using Kind = Fault::Kind;
    using Denied = Wiring::Denied;

    [[nodiscard]] bool is_forgetful() const {
        return plan_.may_forget() && plan_.has_quarantine() && !plan_.hides_run_ids;
    }

    void draw_moving_names() {
        for (std::uint32_t n = 0; n < plan_.node_count; ++n) {
            if (plan_.wiring.nodes[n].way != Wiring::Way::name || random_.chance(30)) continue;
            add(Kind::renamed, 1);
            plan_.faults.back().node = n;
        }
    }

    void draw_credentials() {
        Wiring& wiring = plan_.wiring;
        if (random_.chance(60)) wiring.password = "pass-of-all-" + std::to_string(random_.below(1000));
        if (!wiring.password.empty() && random_.chance(40)) wiring.user = "worker";
        if (random_.chance(30)) wiring.db = static_cast<std::uint32_t>(random_.between(1, 3));
    }

    void draw_ways() {
        using Decoy = Wiring::Decoy;
        constexpr std::array decoys{Decoy::refuses, Decoy::is_silent, Decoy::is_replica,
                                    Decoy::wants_other_password};
        const bool all_alike = random_.chance(50);
        for (std::uint32_t n = 0; n < plan_.node_count; ++n) {
            Wiring::Node& node = plan_.wiring.nodes.emplace_back();
            const std::uint64_t way = random_.below(4);
            node.way = way == 0   ? Wiring::Way::unix_socket
                       : way == 1 ? Wiring::Way::numeric
                                  : Wiring::Way::name;
            const bool has_decoys = node.way == Wiring::Way::name && random_.chance(50);
            for (std::int64_t i = has_decoys ? random_.between(1, 2) : 0; i > 0; --i) {
                node.decoys.push_back(decoys[random_.below(decoys.size())]);
            }
            if (plan_.wiring.password.empty()) {
                std::erase(node.decoys, Decoy::wants_other_password);
            }
            node.has_decoys_first = random_.chance(70);
            node.has_many_addresses =
                node.way == Wiring::Way::name && !plan_.hides_run_ids && random_.one_in(4);
            node.expires_early = random_.chance(30);
            node.denied = all_alike && n > 0 ? plan_.wiring.nodes.front().denied : draw_denied();
        }
    }

    /// At most one node is useless, so that the others form a quorum.
    void draw_useless_node() {
        if (plan_.node_count >= 3 && random_.one_in(12)) {
            const bool is_by_database = plan_.wiring.db != 0 && random_.chance(50);
            plan_.wiring.nodes[random_.below(plan_.node_count)].denied =
                is_by_database ? Denied::select : Denied::scripts;
        }
    }

    /// Each address of a name gets a share of connect_timeout, and that share must be long enough to log in.
    void leave_time_for_logins() {
        constexpr int one_ways = 32;
        const auto login = std::chrono::ceil<milliseconds>(one_ways * plan_.delay);
        const auto addresses = static_cast<std::int64_t>(Wiring::decoys_max + 1);
        plan_.options.connect_timeout = std::max(plan_.options.connect_timeout, addresses * login);
    }

    /// A client that may not ask for connection ids cannot kill connections.
    [[nodiscard]] Denied draw_denied() {
        constexpr std::array harmless{Denied::script_load, Denied::script_unknown, Denied::evalsha};
        constexpr std::array without_ids{Denied::client, Denied::client_unknown};
        if (!random_.one_in(5)) return Denied::nothing;
        if (plan_.hides_run_ids && random_.chance(50)) return without_ids[random_.below(without_ids.size())];
        return harmless[random_.below(harmless.size())];
    }

    void draw_streams() {
        Wiring& wiring = plan_.wiring;
        if (random_.chance(40)) wiring.socket_room = static_cast<std::size_t>(random_.spread(4096, 65536));
        if (random_.chance(50)) wiring.piece_max = static_cast<std::size_t>(random_.spread(64, 8192));
        if (random_.one_in(16)) {
            wiring.piece_max = static_cast<std::size_t>(random_.between(4, 32)) *
                               (plan_.has_readers() ? 8 : 1);  // their scripts are longer
            // With pieces this small a login takes a thousand events, so reconnect less often.
            plan_.options.reconnect_min = plan_.options.reconnect_max = milliseconds{500};
        }
        wiring.rests_when_idle = random_.chance(50);
    }

    void draw_faults() {
        constexpr std::array kinds{Kind::dead,     Kind::hang_up, Kind::crowded,
                                   Kind::password, Kind::unknown, Kind::moved};
        for (const Kind kind : kinds) {
            if (kind == Kind::password && plan_.wiring.password.empty()) continue;
            // A client that may not ask for run ids cannot tell servers apart.
            if (kind == Kind::moved && (plan_.node_count < 3 || plan_.hides_run_ids)) continue;
            if (random_.one_in(4)) add(kind, random_.between(1, 3));
        }
        if (random_.one_in(6) && is_forgetful()) add(Kind::failover, random_.between(1, 2));
    }

    void draw_tcp_faults() {
        for (const Kind kind : {Kind::loss, Kind::forget}) {
            if (random_.one_in(4)) add(kind, random_.between(1, 3));
        }
    }

    /// A node restarts and its clock is then set back by more than its uptime. Some clients see only the new
    /// process.
    void draw_negative_uptime() {
        Fault restart{.kind = Kind::crash_lose, .at = Instant{plan_.ttl} / 8, .lasts = milliseconds{1}};
        restart.node = static_cast<std::uint32_t>(random_.below(plan_.node_count));
        Fault set_back{.kind = Kind::clock_back, .at = Instant{plan_.ttl} / 4, .lasts = milliseconds{1}};
        set_back.node = restart.node;
        set_back.amount = std::chrono::microseconds{std::chrono::minutes{20}}.count();
        plan_.faults.push_back(restart);
        plan_.faults.push_back(set_back);
        for (std::uint32_t c = 1; c < plan_.client_count; ++c) {
            plan_.starts_at[c] = std::max(plan_.starts_at[c], Instant{plan_.ttl} / 2);
        }
    }

    /// Makes nodes lose their data through a full sync instead of a restart.
    void draw_resyncs() {
        for (Fault& fault : plan_.faults) {
            if (fault.kind != Kind::crash_lose || random_.one_in(8)) continue;
            fault.kind = Kind::resync;
            fault.lasts = std::max<Instant>(fault.lasts, milliseconds{1});
            fault.amount = random_.between(0, 1);
        }
    }

    /// Gives the plan a quarantine, long leases, eager rivals, and clients that start late and so have seen
    /// nothing themselves. That exposes a quarantine that is missing or ends early.
    void expose_quarantines() {
        Options& options = plan_.options;
        plan_.hides_run_ids = false;
        options.restart_quarantine = plan_.ttl_max / random_.spread(1, 4);
        for (Wiring::Node& node : plan_.wiring.nodes) {
            if (node.denied == Denied::client || node.denied == Denied::client_unknown)
                node.denied = Denied::nothing;
        }
        if (random_.chance(50)) return;
        plan_.holds_to_the_end = true;
        options.retry.base = std::max(plan_.quarantine(), plan_.ttl_max) / 64;
        options.retry.cap = std::max(2 * options.retry.base, options.node_timeout);
        for (std::uint32_t c = 1; c < plan_.client_count; ++c)
            plan_.starts_at[c] = random_.between(Instant{0}, Instant{plan_.ttl_max});
    }

    /// Most nodes become clusters, whose slots move and whose masters fail over.
    void draw_clusters() {
        expose_quarantines();
        Wiring& wiring = plan_.wiring;
        wiring.db = 0;
        wiring.piece_max = std::max<std::size_t>(wiring.piece_max, 256);  // the seeds talk all the time
        plan_.has_old_marks = random_.chance(85);
        wiring.has_zombies = random_.chance(40);
        std::erase_if(plan_.faults, [](const Fault& fault) {
            return fault.kind == Kind::demote || fault.kind == Kind::resync || fault.kind == Kind::moved ||
                   fault.is_full_sync();
        });
        const bool is_mixed = random_.chance(20);
        for (std::uint32_t n = 0; n < plan_.node_count; ++n) {
            Wiring::Node& node = wiring.nodes[n];
            if (node.denied == Denied::select) node.denied = Denied::nothing;
            if (is_mixed && n % 2 == 1) continue;
            node.way = Wiring::Way::cluster;
            node.decoys.clear();
            for (std::int64_t i = random_.between(0, 2); i > 0; --i) {
                Fault fault = draw_fault(random_.chance(50) ? Kind::migration : Kind::failover);
                fault.node = n;
                if (fault.kind == Kind::migration) fault.amount = random_.between(0, 2);
                plan_.faults.push_back(fault);
            }
        }
    }

    /// Clusters as Kubernetes runs them: their members move, and a URI names them by host names.
    void draw_deployments() {
        draw_clusters();
        if (random_.chance(90)) plan_.wiring.piece_max = Wiring{}.piece_max;  // these schedules log in often
        for (std::uint32_t n = 0; n < plan_.node_count; ++n) {
            Wiring::Node& node = plan_.wiring.nodes[n];
            if (node.way != Wiring::Way::cluster) continue;
            node.seeds = random_.chance(50) ? Wiring::Seeds::names : Wiring::Seeds::endpoint;
            node.prefers = static_cast<Wiring::Prefers>(random_.below(4));
            node.announces_names = random_.chance(40);
            for (std::int64_t i = random_.between(1, 4); i > 0; --i) {
                Fault fault = draw_fault(Kind::moved);
                fault.node = n;
                fault.amount = random_.between(0, 23);
                plan_.faults.push_back(fault);
            }
        }
    }

    /// Empty servers with a long uptime replace a minority of the nodes. Only the mark shows that (R43).
    void draw_replacement() {
        expose_quarantines();
        plan_.has_old_marks = true;
        std::erase_if(plan_.faults, [](const Fault& fault) {
            return fault.kind == Kind::crash_lose || fault.kind == Kind::resync ||
                   fault.kind == Kind::clock_back;
        });
        for (std::uint32_t n = 0; n < (plan_.node_count - 1) / 2; ++n) {
            Fault fault{.kind = Kind::crash_lose, .lasts = milliseconds{1}, .node = n, .amount = 1};
            fault.at = random_.spread(Instant{milliseconds{1}}, Instant{plan_.ttl_max} / 2);
            plan_.faults.push_back(fault);
        }
        // The first holder's quorum includes the replaced nodes, because it misses as many others.
        Fault partition{.kind = Kind::partition, .lasts = plan_.ttl_max};
        for (std::uint32_t n = plan_.node_count / 2 + 1; n < plan_.node_count; ++n)
            partition.links |= std::uint64_t{1} << n;
        plan_.faults.push_back(partition);
    }

    void add(Kind kind, std::int64_t count) {
        for (std::int64_t i = 0; i < count; ++i) plan_.faults.push_back(draw_fault(kind));
    }

    [[nodiscard]] Fault draw_fault(Kind kind) {
        Fault fault = place_fault(kind, plan_, random_);
        if (kind == Kind::hang_up) fault.amount = random_.between(0, 20);
        if (kind == Kind::password) fault.amount = random_.between(0, 2);
        if (kind == Kind::failover) fault.amount = random_.between(0, 6);
        if (kind == Kind::loss) fault.amount = random_.between(1, 30);
        if (kind == Kind::forget) fault.amount = random_.between(0, 1);
        if (kind == Kind::loss || kind == Kind::forget) fault.links = random_.next();
        return fault;
    }

    Random random_;
    Plan plan_;
};

}  // namespace redlock::sim::deep
