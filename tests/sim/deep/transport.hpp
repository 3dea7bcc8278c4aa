// SPDX-License-Identifier: Apache-2.0
// Runs the library's real transport over simulated streams, polling it as a thread would.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/transport/transport.hpp"
#include "sim/deep/network.hpp"
#include "sim/deep/system.hpp"

namespace redlock::sim::deep {

/// Intercepts and checks the events that a transport reports.
class Watch final : public detail::TransportEvents {
   public:
    Watch(Machine& machine, detail::TransportEvents& events) : machine_{machine}, events_{events} {}

    void on_waiting() override { events_.on_waiting(); }
    [[nodiscard]] bool on_awake() override { return events_.on_awake(); }
    [[nodiscard]] bool next_reply_counts(std::size_t node) override {
        return events_.next_reply_counts(node);
    }
    void on_reply(std::size_t node, const detail::Reply& reply) override {
        --machine_.in_flight[node];
        events_.on_reply(node, reply);
    }
    void on_up(std::size_t node, const detail::NodeInfo& info) override {
        machine_.in_flight[node] = 0;
        events_.on_up(node, info);
    }
    void on_down(std::size_t node, const detail::Fault& fault) override {
        const Plan& plan = machine_.network.plan();
        const auto index = static_cast<std::uint32_t>(node);
        // Skip the check if the client was paused (it learns many things at once) or if the reason may come
        // from another address.
        const bool is_sure = machine_.is_prompt && plan.wiring.nodes[node].decoys.empty() &&
                             plan.wiring.nodes[node].way != Wiring::Way::cluster;
        if (is_sure && machine_.network.is_turned_away(machine_.client, index) &&
            fault.text.find("max number of clients") == std::string_view::npos) {
            machine_.network.report(Property::reason_reported, "the wrong reason was reported for node " +
                                                                   std::to_string(node) + ": " +
                                                                   std::string{fault.text});
        }
        machine_.in_flight[node] = 0;
        events_.on_down(node, fault);
    }
    void on_message(std::size_t node, std::string_view payload) override {
        events_.on_message(node, payload);
    }

   private:
    Machine& machine_;
    detail::TransportEvents& events_;
};

/// The first base class, so that the machine is constructed before the transport and destroyed after it.
struct HasMachine {
    Machine machine;
};

class Transport : private HasMachine, public detail::BasicTransport<System> {
    using Base = detail::BasicTransport<System>;

   public:
    Transport(Network& network, std::uint32_t client, const ClientTime& time)
        : HasMachine{Machine{network, client, time}},
          Base{endpoints_of(network.plan()), network.plan().options, System{machine}} {}

    // ---- overrides of TransportBase ----------------------------------------------------------------

    detail::Sent send(std::size_t node, std::string_view request) override {
        machine.was_used = true;
        const detail::Sent sent = Base::send(node, request);
        if (sent == detail::Sent::accepted) count_request(node);
        return sent;
    }
    void drop(std::size_t node, const detail::Fault& fault) override {
        machine.in_flight[node] = 0;
        Base::drop(node, fault);
    }
    detail::Sent connect(std::size_t node) override {
        machine.was_used = true;
        return Base::connect(node);
    }
    void listen(std::string_view channel) override {
        machine.was_used = true;
        Base::listen(channel);
    }

    /// Blocks only after block_with(). Otherwise the world calls the client again when a real thread would
    /// wake up.
    [[nodiscard]] bool poll(detail::TransportEvents& events,
                            std::optional<std::chrono::nanoseconds> timeout) override {
        Watch watch{machine, events};
        return Base::poll(watch, machine.pass_time ? timeout : std::nullopt);
    }
    [[nodiscard]] bool take_over() override { return false; }  // there is only one thread

    // ---- for the client's owner --------------------------------------------------------------------

    [[nodiscard]] Instant next_timer() const noexcept { return machine.blocks_until; }
    /// Returns true if the next poll would return immediately.
    [[nodiscard]] bool take_wants_turn() const noexcept {
        if (machine.is_stopped) return false;
        return machine.was_used || machine.was_ready || machine.blocks_until <= machine.network.now();
    }
    [[nodiscard]] const std::vector<std::string>& tokens() const noexcept { return machine.tokens; }

    /// Sets whether a thread is running the I/O.
    void set_driven(bool is_driven) noexcept { machine.is_read = is_driven; }

    void block_with(std::function<void(Instant)> pass_time) {
        machine.pass_time = std::move(pass_time);
        machine.is_read = true;
    }
    void obey(Throttle& throttle) noexcept { machine.throttle = &throttle; }

    void pause_after_next_send() noexcept { machine.pause_after_sends = 2; }
    [[nodiscard]] bool is_stopped_in_flush() const noexcept { return machine.is_stopped; }
    void go_on() noexcept { machine.is_stopped = false; }
    void calm_down() noexcept { machine.pause_after_sends = 0; }

    /// Closes the client's end of every connection, as when the process exits.
    void hang_up_all(Farewell farewell) {
        machine.network.close_all(machine.client, farewell);
        machine.farewell = Farewell::none;
    }
    /// Closes all connections permanently.
    void shut() noexcept {
        machine.is_shut = machine.is_read = true;
        machine.pause_after_sends = 0;
        go_on();
    }

   private:
    /// Checks the limit on unanswered requests: a full backlog, as many releases, and the requests that
    /// resend a missing script. With a quarantine, a witness of two commands may follow every request but a
    /// release.
    void count_request(std::size_t node) {
        const Options& options = machine.network.plan().options;
        const auto most =
            static_cast<std::int64_t>((detail::has_quarantine(options) ? 5U : 3U) * options.backlog);
        if (++machine.in_flight[node] <= most) return;
        machine.network.report(Property::in_bounds, "node " + std::to_string(node) + " has more than " +
                                                        std::to_string(most) + " unanswered requests");
    }

    [[nodiscard]] static std::vector<Endpoint> endpoints_of(const Plan& plan) {
        const Wiring& wiring = plan.wiring;
        std::vector<Endpoint> endpoints;
        for (std::uint32_t n = 0; n < plan.node_count; ++n) {
            const bool is_unix = wiring.nodes[n].way == Wiring::Way::unix_socket;
            const bool is_cluster = wiring.nodes[n].way == Wiring::Way::cluster;
            std::string uri = is_unix ? "unix://" : is_cluster ? "redis+cluster://" : "redis://";
            if (!wiring.password.empty()) uri += wiring.user + ":" + wiring.password + "@";
            if (is_unix) {
                uri += Network::path_of(n) + (wiring.db != 0 ? "?db=" + std::to_string(wiring.db) : "");
            } else if (is_cluster) {
                uri += detail::joined({seeds_of(n, wiring.nodes[n].seeds), "/", Cluster::tag});
            } else {
                const bool is_name = wiring.nodes[n].way == Wiring::Way::name;
                uri += is_name ? Network::host_of(n) : Network::address_of(n, 0);
                if (wiring.db != 0) uri += "/" + std::to_string(wiring.db);
            }
            endpoints.emplace_back(uri);
        }
        return endpoints;
    }

    [[nodiscard]] static std::string seeds_of(std::uint32_t node, Wiring::Seeds seeds) {
        if (seeds == Wiring::Seeds::endpoint) return Network::host_of(node);
        const auto host = [&](std::uint32_t member) {
            return seeds == Wiring::Seeds::names ? Places::name_of(node, member)
                                                 : Places::address_of(node, member);
        };
        return detail::joined({host(0), ",", host(1), ",", host(2)});
    }
};

/// The deep simulator.
struct StreamFloor {
    using Network = deep::Network;
    using Transport = deep::Transport;
};

}  // namespace redlock::sim::deep
