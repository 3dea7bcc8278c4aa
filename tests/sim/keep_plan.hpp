// SPDX-License-Identifier: Apache-2.0
// Plans a schedule in which renewed locks must be kept: one minority of the nodes after another is faulty,
// while rivals wait, poll and read. The next fault comes 2 s after a restart, and a ttl after any other.
// In some outages, a majority has slow disks.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "sim/plan.hpp"
#include "sim/random.hpp"
#include "sim/slow_disk_plan.hpp"

namespace redlock::sim {

class KeepPlanner {
   public:
    explicit KeepPlanner(const Schedule& schedule)
        : random_{schedule.entropy(), 6000}, unusual_{schedule.entropy(), 6300} {
        plan_.family = schedule.family;
        plan_.seed = schedule.entropy();
        plan_.depth = schedule.depth;
    }

    [[nodiscard]] Plan draw() {
        draw_world();
        draw_times();
        draw_clocks();
        Instant at = random_.between(2 * plan_.time_to_spread(), Instant{plan_.ttl});
        draw_distances();
        is_rolling_ = random_.one_in(3);
        for (int left = is_rolling_ || random_.one_in(6) ? 3 : 2; left > 0; --left) {
            const auto first = static_cast<std::ptrdiff_t>(plan_.faults.size());
            const OutageKind kind = draw_outage_kind();
            const Instant end = draw_outage(kind, at);
            const bool is_restart = std::all_of(plan_.faults.begin() + first, plan_.faults.end(),
                                                [](const Fault& fault) { return fault.is_restart(); });
            Instant pause = plan_.ttl;
            if (is_restart) pause = std::min(pause, Plan::restart_pause + plan_.time_to_confirm());
            const Instant two_renewals = Instant{plan_.ttl} * 2 / 3 + plan_.time_to_spread();
            plan_.outages.push_back({at, end, end + std::min(pause - Instant{1}, two_renewals), kind});
            at = end + pause;
            // It costs as much as two others. A crowd needs a second outage.
            if (kind == OutageKind::slow_disks && plan_.crowd == 0) --left;
        }
        plan_.holds_until = at;
        return std::move(plan_);
    }

   private:
    using Kind = Fault::Kind;
    using OutageKind = Plan::Outage::Kind;

    /// In these, the reconnect delay grows far beyond the ttl.
    [[nodiscard]] bool has_long_outages() const noexcept { return plan_.seed % 64 == 7; }

    void draw_world() {
        constexpr std::array<std::uint32_t, 8> node_counts{3, 3, 3, 3, 3, 3, 4, 5};
        plan_.node_count = random_.one_in(32) ? 7 : node_counts[random_.below(node_counts.size())];
        plan_.client_count = random_.one_in(3) ? 3 : 2;
        for (std::uint32_t c = 0; c < plan_.client_count; ++c)
            plan_.worker_count[c] = random_.one_in(6) ? 2 : 1;
        plan_.kept = static_cast<Plan::Kept>(random_.below(4));
        plan_.loads_scripts = random_.chance(70);
        plan_.options.fencing = random_.chance(90);
        plan_.options.notify = random_.chance(80);
        plan_.wiring.nodes.resize(plan_.node_count);
        plan_.wiring.rests_when_idle = random_.chance(50);
        if (Random random{plan_.seed, 6400}; random.one_in(4)) plan_.wiring.give_many_addresses();
    }

    void draw_times() {
        Options& options = plan_.options;
        plan_.ttl = plan_.ttl_max = random_.spread(milliseconds{600}, milliseconds{20'000});
        options.node_timeout = random_.spread(milliseconds{10}, plan_.ttl / 60);
        options.connect_timeout = random_.spread(4 * options.node_timeout, milliseconds{2000});
        options.reconnect_max = random_.spread(milliseconds{10}, milliseconds{2000});
        if (plan_.seed % 3 == 1) options.reconnect_max = Options{}.reconnect_max;
        options.pass_limit = options.node_timeout;
        options.retry.base = plan_.ttl / random_.spread(2, 32);
        options.retry.cap = plan_.ttl / random_.between(1, 2);
        if (plan_.keeps_defaults()) plan_.ttl = plan_.ttl_max = std::max(plan_.ttl, milliseconds{3000});
        plan_.restore_defaults();
        if (has_long_outages()) options.reconnect_max = 20 * plan_.ttl;
        const milliseconds brief =
            random_.chance(50) ? random_.spread(plan_.ttl / 2, 2 * plan_.ttl) : milliseconds{0};
        if (!plan_.keeps_defaults()) options.restart_quarantine = brief;
        const std::chrono::microseconds longest = std::chrono::microseconds{options.node_timeout} / 16;
        plan_.delay = random_.spread(std::chrono::microseconds{50}, longest);
        plan_.poll_pause = random_.spread(Instant{plan_.ttl} / 4, Instant{plan_.ttl});
        if (random_.one_in(128)) plan_.crowd = static_cast<std::uint32_t>(random_.between(8, 40));
        if (plan_.crowd == 0 && !random_.one_in(2048)) return;
        // Such pollers have the key of a free node most of the time.
        plan_.options.node_timeout = plan_.ttl / 60;
        plan_.delay = Instant{options.node_timeout} / 16;
        options.connect_timeout = std::max(options.connect_timeout, 4 * options.node_timeout);
        if (plan_.crowd == 0) plan_.poll_pause = plan_.delay / 64;
    }

    void draw_distances() {
        if (random_.chance(50)) return;
        const Instant farthest = Instant{plan_.options.node_timeout} / 16 - plan_.delay;
        for (std::uint32_t node = 0; node < plan_.node_count; ++node) {
            if (random_.chance(40)) plan_.set_distance(node, random_.between(farthest / 2, farthest));
        }
    }

    void draw_clocks() {
        if (random_.chance(50)) return;
        for (auto& ppm : plan_.node_ppm) ppm = random_.between(-5000, 5000);
        for (auto& skew : plan_.wall_skew_us) skew = random_.either_way(60'000'000);
    }

    /// Rivals that poll without a rest would use up the events in a long outage.
    [[nodiscard]] OutageKind draw_outage_kind() {
        if (is_rolling_ || plan_.poll_pause < plan_.delay) return OutageKind::usual;
        if (unusual_.one_in(16)) return OutageKind::slow_disks;
        return unusual_.one_in(24) ? OutageKind::closed_node : OutageKind::usual;
    }

    /// Adds the faults of an outage, and returns when the last has ended.
    [[nodiscard]] Instant draw_outage(OutageKind kind, Instant at) {
        if (kind == OutageKind::slow_disks) {
            // With a shorter quarantine, such late answers would put the lock in doubt.
            if (plan_.has_quarantine() && plan_.quarantine() < plan_.ttl)
                plan_.options.restart_quarantine = plan_.ttl;
            return SlowDiskPlanner{plan_, unusual_}.draw(at);
        }
        if (kind == OutageKind::closed_node) return fill_one_node(at);
        if (!is_rolling_ && plan_.depth == Depth::streams && random_.one_in(16)) return fill_all_nodes(at);
        Instant end = at;
        const auto count = static_cast<std::uint32_t>(random_.between(1, (plan_.node_count - 1) / 2));
        for (std::uint32_t i = 0; i < count; ++i) {
            Fault fault{.kind = draw_kind(), .at = at, .node = next_node_++ % plan_.node_count};
            fault.lasts = is_rolling_ || random_.chance(50)
                              ? random_.spread(Instant{milliseconds{1}}, Instant{plan_.ttl})
                              : random_.between(Instant{plan_.ttl} / 2, Instant{plan_.ttl} * 3 / 2);
            fault.client = static_cast<std::uint32_t>(random_.below(plan_.client_count));
            if (has_long_outages()) fault.lasts *= 8;
            add_details(fault);
            plan_.faults.push_back(fault);
            end = std::max(end, at + fault.lasts + aftermath_of(fault));
        }
        return end;
    }

    /// A full node takes no new lock, but keeps those that it has.
    [[nodiscard]] Instant fill_all_nodes(Instant at) {
        const Instant lasts = Instant{plan_.ttl} * 3 / 2;
        for (std::uint32_t node = 0; node < plan_.node_count; ++node)
            plan_.fill_node(node, at, lasts, /*is_emptied=*/false);
        return at + lasts;
    }

    /// It stays full for three renewal periods.
    [[nodiscard]] Instant fill_one_node(Instant at) {
        plan_.fill_node(next_node_++ % plan_.node_count, at, plan_.ttl, /*is_emptied=*/unusual_.chance(80));
        return at + plan_.ttl;
    }

    [[nodiscard]] Kind draw_kind() {
        constexpr std::array usual{Kind::crash_lose, Kind::crash_lose, Kind::crash_keep, Kind::hang};
        constexpr std::array others{Kind::crash_undo,    Kind::partition,     Kind::slow,
                                    Kind::refuse,        Kind::demote,        Kind::half_reset,
                                    Kind::flush_scripts, Kind::clock_forward, Kind::clock_back};
        constexpr std::array of_streams{Kind::dead, Kind::hang_up, Kind::failover, Kind::resync};
        if (is_rolling_) return Kind::crash_lose;
        if (random_.chance(60)) return usual[random_.below(usual.size())];
        if (plan_.depth == Depth::streams && random_.chance(30))
            return of_streams[random_.below(of_streams.size())];
        return others[random_.below(others.size())];
    }

    void add_details(Fault& fault) {
        for (std::uint32_t c = 0; c < plan_.client_count; ++c) {
            if (c == fault.client || random_.chance(50))
                fault.links |= std::uint64_t{1} << (c * Plan::nodes_max + fault.node);
        }
        if (fault.kind == Kind::crash_undo || fault.kind == Kind::failover)
            fault.amount = random_.between(1, 6);
        if (fault.kind == Kind::crash_lose && random_.one_in(4)) fault.flush_in_place();
        if (fault.kind == Kind::refuse) fault.amount = random_.between(0, 4);
        if (fault.kind == Kind::hang_up) fault.amount = random_.between(0, 20);
        if (fault.kind == Kind::clock_forward || fault.kind == Kind::clock_back)
            fault.amount = random_.between(1000, std::chrono::microseconds{2 * plan_.ttl}.count());
    }

    /// Returns how long a node stays faulty after the cause has ended.
    [[nodiscard]] Instant aftermath_of(const Fault& fault) const {
        const Options& options = plan_.options;
        const milliseconds silence = std::max(milliseconds{2000}, 10 * options.node_timeout);
        switch (fault.kind) {
            case Kind::slow: return 6 * options.node_timeout;
            case Kind::partition:  // until TCP's next resend
                return plan_.depth == Depth::streams ? fault.lasts + std::chrono::seconds{1} : Instant{0};
            case Kind::dead:
                return plan_.ttl / 3 + 2 * silence;  // until a client gives the connection up
            // Nobody knows of a jump before asking for the time, which happens at most once a second.
            case Kind::clock_forward:
            case Kind::clock_back: return std::chrono::seconds{1} + std::chrono::microseconds{fault.amount};
            // The node may have a rival's key again, whose release it has forgotten or will never get.
            case Kind::crash_undo:
            case Kind::failover:
            case Kind::resync: return plan_.ttl;
            default: return Instant{0};
        }
    }

    Random random_;
    Random unusual_;  ///< for the outages that are not OutageKind::usual
    Plan plan_;
    std::uint32_t next_node_ = 0;
    bool is_rolling_ = false;  ///< all faults are restarts without persistence
};

}  // namespace redlock::sim
