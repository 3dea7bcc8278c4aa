// SPDX-License-Identifier: Apache-2.0
// Simulates TCP and name lookups. Bytes arrive in order, in pieces of any size, and possibly late or never.
#pragma once

#include <poll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/transport/resolver.hpp"
#include "redlock/detail/transport/system.hpp"
#include "sim/deep/connects.hpp"
#include "sim/deep/server.hpp"
#include "sim/deep/tcp.hpp"
#include "sim/events.hpp"
#include "sim/links.hpp"
#include "sim/model.hpp"
#include "sim/node.hpp"
#include "sim/outcome.hpp"
#include "sim/plan.hpp"
#include "sim/timeline.hpp"
#include "sim/traffic.hpp"

namespace redlock::sim::deep {

/// A host name lookup. An event completes it.
struct Lookup {
    using Outcome = detail::LookupOutcome;
    std::uint32_t client;
    std::uint32_t node;
    std::optional<std::uint32_t> member;  ///< set if the name is that of one member of a cluster
    std::optional<Outcome> result{};

    [[nodiscard]] const Outcome* outcome() const noexcept { return result ? &*result : nullptr; }
    template <class WakeUp>
    void wake_when_done(const WakeUp& /*unused: the world steps the client*/) const noexcept {}
};

class Network {
   public:
    Network(const Plan& plan, const Instant& now, EventQueue& queue, Timeline& timeline)
        : plan_{plan}, now_{now}, queue_{queue}, timeline_{timeline}, links_{plan, now}, connects_{plan} {
        nodes_.reserve(plan.node_count);
        for (std::uint32_t n = 0; n < plan.node_count; ++n) {
            nodes_.emplace_back(n, Pace{plan.node_ppm[n]}, now, plan.native_deletes[n]);
            if (plan.wiring.nodes[n].expires_early) nodes_.back().redis().store().expire_early();
            servers_.emplace_back(nodes_.back(), plan.wiring, plan.wiring.nodes[n].denied, what_info_hides(),
                                  now, Random{plan.seed, 2000 + n});
            if (is_cluster(n))
                servers_.back().cluster.emplace(n, plan.wiring.nodes[n], nodes_.back(), now,
                                                Random{plan.seed, 6000 + n});
            const std::optional<Cluster>& cluster = servers_.back().cluster;
            nodes_.back().set_up(plan, plan.wiring.has_cluster() ? Cluster::tag : "",
                                 cluster ? detail::joined({"member", cluster->master()}) : "");
        }
    }

    [[nodiscard]] const Plan& plan() const noexcept { return plan_; }
    [[nodiscard]] const Instant& now() const noexcept { return now_; }
    [[nodiscard]] Timeline& timeline() noexcept { return timeline_; }
    [[nodiscard]] std::vector<SimNode>& nodes() noexcept { return nodes_; }

    [[nodiscard]] Redirections redirections() const {
        Redirections all{.strangers = strangers_};
        for (const Server& server : servers_) {
            if (server.cluster) all.add(server.cluster->redirections());
        }
        return all;
    }

    // ---- for clients -------------------------------------------------------------------------------

    [[nodiscard]] static std::string host_of(std::uint32_t node) {
        return "node" + std::to_string(node) + ".test";
    }
    /// Returns the node's address at `index`. Index 0 is the address of the node's own server.
    [[nodiscard]] static std::string address_of(std::uint32_t node, std::size_t index) {
        return "10.0." + std::to_string(node) + "." + std::to_string(index + 1);
    }
    [[nodiscard]] static std::string path_of(std::uint32_t node) {
        return "/run/node" + std::to_string(node);
    }

    [[nodiscard]] std::shared_ptr<Lookup> look_up(std::uint32_t client, const std::string& host) {
        const std::size_t digits = std::string_view{"node"}.size();
        const auto node = static_cast<std::uint32_t>(ModelStore::number(host.substr(digits, 1)));
        std::optional<std::uint32_t> member;
        if (host[digits + 1] == '-')
            member = static_cast<std::uint32_t>(ModelStore::number(host.substr(digits + 2, 1)));
        lookups_.push_back(std::make_shared<Lookup>(Lookup{client, node, member}));
        const Instant arrival = now_ + links_.draw_delay(links_.between(client, node));
        queue_.add(arrival, Event::Kind::lookup, static_cast<std::uint32_t>(lookups_.size() - 1));
        return lookups_.back();
    }

    /// Returns true if one of the client's lookups has finished since the last call, which wakes the client.
    [[nodiscard]] bool take_has_looked_up(std::uint32_t client) {
        return std::exchange(has_looked_up_[client], false);
    }

    /// Starts connecting to an address.
    [[nodiscard]] ConnectionId connect(std::uint32_t client, std::string_view address) {
        const auto id = static_cast<ConnectionId>(connections_.size());
        Connection& connection = connections_.emplace_back();
        connection.client = client;
        std::tie(connection.node, connection.place) = place_of(address);
        if (is_cluster(connection.node)) connection.dialled = std::exchange(connection.place, 0);
        connection.server =
            now_ < moved_until_[connection.node] ? (connection.node + 1) % plan_.node_count : connection.node;
        if (connection.place == 0 || connection.place >= first_alias) {
            connection.is_former = formers_[connection.server] && connection.place < first_new_place;
            connection.place = 0;
        }
        if (auto excess = connects_.add(client, connection.node, now_))
            report(Property::few_connects, *excess);
        post_to_server(id, {Piece::Kind::open});
        return id;
    }

    /// Returns true if the node's "too many clients" error reached the client at this very instant.
    [[nodiscard]] bool is_turned_away(std::uint32_t client, std::uint32_t node) const {
        return turned_away_at_[client * Plan::nodes_max + node] == now_;
    }
    void report(Property property, std::string what) {
        if (!breach_) breach_.emplace(property, std::move(what));
    }

    // ---- for byte streams --------------------------------------------------------------------------

    [[nodiscard]] short readiness(ConnectionId id, short wanted) const {
        const Connection& connection = connections_[id];
        int ready = 0;
        if (connection.stage == Stage::connecting) return 0;
        const bool has_ended = connection.stage == Stage::ended;
        if (!connection.inbound.empty() || has_ended) ready |= POLLIN;
        if (has_ended && connection.error != 0) ready |= POLLERR | POLLHUP;
        if (has_ended || room_of(connection) > 0) ready |= POLLOUT;
        return static_cast<short>(ready & (wanted | POLLERR | POLLHUP));
    }
    [[nodiscard]] int connect_error(ConnectionId id) const {
        return connections_[id].was_connected ? 0 : connections_[id].error;
    }
    [[nodiscard]] std::ptrdiff_t send(ConnectionId id, std::string_view bytes) {
        Connection& connection = connections_[id];
        if (connection.stage == Stage::ended && connection.error != 0) return -1;
        const std::size_t size = std::min(bytes.size(), room_of(connection));
        connection.awaits_room = size < bytes.size();
        if (size == 0) return 0;
        if (connection.to_server.pieces.empty() && connection.to_client.pieces.empty() &&
            connection.inbound.empty())
            connection.traffic.on_idle();
        if (!connection.is_dead) post_to_server(id, {Piece::Kind::bytes, std::string{bytes.substr(0, size)}});
        if (std::exchange(connection.resets_sender, false))
            post(connection.to_client, {Piece::Kind::reset}, Event::Kind::to_client, id);
        return static_cast<std::ptrdiff_t>(size);
    }
    [[nodiscard]] detail::Received receive(ConnectionId id, std::span<char> buffer) {
        using Kind = detail::Received::Kind;
        Connection& connection = connections_[id];
        const std::size_t size = std::min(buffer.size(), connection.inbound.size());
        if (size > 0) {
            std::copy_n(connection.inbound.begin(), size, buffer.begin());
            connection.inbound.erase(0, size);
            return {Kind::bytes, size, 0};
        }
        if (connection.stage == Stage::ended) return {Kind::end, 0, connection.error};
        return {};
    }
    [[nodiscard]] bool has_news(ConnectionId id) const {
        return !connections_[id].inbound.empty() || connections_[id].stage == Stage::ended;
    }
    /// Closes the client's end. Data that was already sent still arrives, followed by the end of the stream.
    void close(ConnectionId id, Farewell farewell) {
        Connection& connection = connections_[id];
        if (!std::exchange(connection.is_client_open, false)) return;
        connection.to_client.pieces.clear();
        connection.inbound.clear();
        if (connection.is_dead || farewell == Farewell::none) return;
        post_to_server(id, {Piece::Kind::end});
    }

    void close_all(std::uint32_t client, Farewell farewell) {
        for (ConnectionId id = 0; id < connections_.size(); ++id) {
            if (connections_[id].client == client) close(id, farewell);
        }
    }

    // ---- for the world -----------------------------------------------------------------------------

    std::optional<std::uint32_t> happen(const Event& event) {
        switch (event.kind) {
            case Event::Kind::to_node: return drain(event.subject);
            case Event::Kind::to_client: return deliver_to_client(event.subject);
            case Event::Kind::lookup: return end_lookup(*lookups_[event.subject]);
            default: return std::nullopt;
        }
    }

    std::optional<std::uint32_t> begin(const Fault& fault, Instant until) {
        using Kind = Fault::Kind;
        Server& server = servers_[fault.node];
        const auto amount = static_cast<std::size_t>(fault.amount);
        switch (fault.kind) {
            case Kind::partition: links_.block(fault.links, until); break;
            case Kind::slow: links_.slow_down(fault.links, until); break;
            case Kind::loss: links_.lose_packets(fault.links, static_cast<unsigned>(amount), until); break;
            case Kind::forget: forget(fault); break;
            case Kind::reset: reset_latest(fault, Cut::both_ends); break;
            case Kind::half_reset: return cut_at_client(fault, until);
            case Kind::unsubscribe: end_subscriptions(fault); break;
            case Kind::refuse: server.refuse(static_cast<Server::Refusal>(amount), until); break;
            case Kind::forbid: forbid(fault, until); break;
            case Kind::dead: reset_latest(fault, Cut::silent); break;
            case Kind::hang_up: server.hang_up_after(amount, until); break;
            case Kind::crowded: server.be_crowded(until); break;
            case Kind::password: change_password(fault, until); break;
            case Kind::failover: fail_over(fault); break;
            case Kind::migration:
                server.cluster->move_slot(until, static_cast<Cluster::MoveEnd>(amount));
                break;
            case Kind::resync: resync(fault, until); break;
            case Kind::moved:
                server.cluster ? move_member(fault) : void(moved_until_[fault.node] = until);
                break;
            case Kind::renamed: move_name(fault.node); break;
            case Kind::unknown: unknown_until_[fault.node] = until; break;
            default: break;
        }
        return std::nullopt;
    }

    /// Ends all faults.
    void calm_down() {
        links_.calm_down();
        for (Server& server : servers_) {
            if (server.cluster) server.cluster->advance();
        }
    }

    void crash(std::uint32_t node) {
        nodes_[node].go_down();
        servers_[node].replace_process();
        for (ConnectionId id = 0; id < connections_.size(); ++id) {
            const Connection& connection = connections_[id];
            if (connection.server == node && connection.place == 0 && !connection.is_former) end_both(id);
        }
    }

    /// The first violation that the network detected.
    [[nodiscard]] const std::optional<std::pair<Property, std::string>>& breach() const noexcept {
        return breach_;
    }

    /// Asks the connection on which the waiter last wrote to this node.
    [[nodiscard]] std::optional<Excuse> excuse_for(const std::string& waiter, std::size_t node) const {
        std::optional<Excuse> excuse;
        for (const Connection& each : connections_) {
            if (each.server == node && each.traffic.has_named(waiter))
                excuse =
                    each.traffic.excuse_for(waiter, each.is_client_open && each.session && !each.is_dead);
        }
        return excuse;
    }

    /// Returns true if the client has reached another node's server at this node's address.
    [[nodiscard]] bool went_astray(std::uint32_t client, std::size_t node) const {
        return std::ranges::any_of(connections_, [=](const Connection& each) {
            return each.client == client && each.node == node && each.server != node && each.was_connected;
        });
    }

   private:
    static constexpr std::size_t whole = 65536;
    /// The places of a server with many addresses, and those after its name has moved.
    static constexpr std::size_t first_alias = 10;
    static constexpr std::size_t alias_count = 6;
    static constexpr std::size_t first_new_place = first_alias + alias_count;
    /// The server that a node's name has left.
    struct Former {
        Former(SimNode data, const Server& original)
            : node{std::move(data)}, server{original.copy_for(node)} {}
        SimNode node;
        Server server;
    };
    enum class Stage : std::uint8_t { connecting, connected, ended };
    enum class Cut : std::uint8_t { both_ends, silent };
    struct Piece {
        enum class Kind : std::uint8_t { open, bytes, end, reset };
        Kind kind{};
        std::string bytes{};
        Instant posted_at{0};
    };
    struct Pipe {
        std::deque<Piece> pieces{};
        Instant last_arrival{0};
        Instant resent_at{0};  ///< a lost packet arrives then, and holds up those behind it
        std::size_t size = 0;  ///< bytes in flight

        Piece take() {
            Piece piece = std::move(pieces.front());
            pieces.pop_front();
            size -= piece.bytes.size();
            return piece;
        }
    };
    struct Connection {
        std::uint32_t client = 0;
        std::uint32_t node = 0;    ///< the node that the address belongs to
        std::uint32_t server = 0;  ///< usually that node's server, but may be another node's
        std::size_t place = 0;     ///< index among the node's addresses
        std::size_t dialled = 0;   ///< in a cluster, the address; `place` is then 0 unless a decoy has it
        std::optional<std::uint32_t> member{};  ///< who had that address when the connection arrived
        Stage stage = Stage::connecting;
        int error = 0;
        bool is_former = false;  ///< it leads to the Former of `server`
        bool was_connected = false;
        bool is_client_open = true;
        bool is_dead = false;
        bool resets_sender = false;   ///< it is dead, and the next packet gets a reset
        bool awaits_room = false;     ///< the client's last write did not fit
        bool is_turned_away = false;  ///< the server has answered "too many clients"
        Instant held_until{0};        ///< sent data arrives no earlier than this
        std::optional<Session> session{};
        Pipe to_server{};
        Pipe to_client{};
        std::string inbound{};  ///< has reached the client but has not been read yet
        Traffic traffic{};
    };

    [[nodiscard]] bool is_cluster(std::uint32_t node) const noexcept {
        return plan_.wiring.nodes[node].way == Wiring::Way::cluster;
    }

    [[nodiscard]] Server::Hides what_info_hides() const noexcept {
        if (plan_.forbids_info()) return Server::Hides::everything;
        return plan_.hides_run_ids ? Server::Hides::run_id : Server::Hides::nothing;
    }

    [[nodiscard]] SimNode& node_at(const Connection& connection) {
        return connection.is_former ? formers_[connection.server]->node : nodes_[connection.server];
    }
    [[nodiscard]] Server& server_at(const Connection& connection) {
        return connection.is_former ? formers_[connection.server]->server : servers_[connection.server];
    }

    /// Returns the index of an address at which the node's current server answers.
    [[nodiscard]] std::size_t draw_own_place(const Lookup& lookup) {
        const std::size_t first = formers_[lookup.node] ? first_new_place : first_alias;
        if (!plan_.wiring.nodes[lookup.node].has_many_addresses) return formers_[lookup.node] ? first : 0;
        return first + links_.between(lookup.client, lookup.node).random.below(alias_count);
    }

    [[nodiscard]] std::size_t room_of(const Connection& connection) const noexcept {
        if (connection.is_dead) return plan_.wiring.socket_room;
        const std::size_t used = std::min(connection.to_server.size, plan_.wiring.socket_room);
        return plan_.wiring.socket_room - used;
    }

    [[nodiscard]] static std::pair<std::uint32_t, std::size_t> place_of(std::string_view address) {
        if (address.starts_with("/run/node")) {
            return {static_cast<std::uint32_t>(ModelStore::number(address.substr(9))), 0};
        }
        const std::string_view rest = address.substr(std::string_view{"10.0."}.size());
        const auto node = static_cast<std::uint32_t>(ModelStore::number(rest));
        const auto place = static_cast<std::size_t>(ModelStore::number(rest.substr(rest.find('.') + 1)));
        return {node, place - 1};
    }

    // ---- pieces ------------------------------------------------------------------------------------

    [[nodiscard]] Link& link_of(const Connection& connection) {
        return links_.between(connection.client, connection.node);
    }

    /// Data written in one call arrives in pieces, back to back.
    void post(Pipe& pipe, Piece piece, Event::Kind kind, ConnectionId id) {
        Link& link = link_of(connections_[id]);
        Instant arrival = std::max(pipe.last_arrival, now_ + links_.draw_delay(link));
        const std::size_t piece_max = plan_.wiring.piece_max;
        const std::string bytes = std::move(piece.bytes);
        pipe.size += bytes.size();
        std::size_t done = 0;
        do {
            const std::size_t most = std::min(bytes.size() - done, piece_max);
            const bool is_cut = bytes.size() > 1 && piece_max < whole;
            const auto size = is_cut ? 1 + link.random.below(most) : most;
            pipe.pieces.push_back({piece.kind, bytes.substr(done, size), now_});
            queue_.add(arrival, kind, id);
            done += size;
            if (is_cut) arrival += link.random.between(Instant{0}, Instant{2'000});
        } while (done < bytes.size());
        pipe.last_arrival = arrival;
    }

    /// Returns when the pipe's next piece, which is due now, gets through.
    [[nodiscard]] Instant passage(Pipe& pipe, const Connection& connection) {
        if (pipe.pieces.empty() || pipe.resent_at >= now_) return pipe.resent_at;
        Link& link = link_of(connection);
        const Instant arrival = Resends{link, connection.stage == Stage::connecting}.arrival(link, now_);
        if (arrival > now_) pipe.resent_at = arrival;
        return arrival;
    }

    void reply(ConnectionId id, std::string bytes) {
        post_to_client(id, {Piece::Kind::bytes, std::move(bytes)});
    }
    void post_to_client(ConnectionId id, Piece piece) {
        Connection& connection = connections_[id];
        if (!connection.is_client_open || connection.is_dead) return;
        post(connection.to_client, std::move(piece), Event::Kind::to_client, id);
    }
    void post_to_server(ConnectionId id, Piece piece) {
        post(connections_[id].to_server, std::move(piece), Event::Kind::to_node, id);
    }

    // ---- at the client -----------------------------------------------------------------------------

    /// Returns when the next piece arrives if an fsync has held it up, and 0 otherwise.
    [[nodiscard]] Instant after_fsync(const Connection& connection) {
        const std::deque<Piece>& pieces = connection.to_client.pieces;
        if (pieces.empty()) return Instant{0};
        const Disk& disk = nodes_[connection.server].disk();
        return disk.arrival_of(pieces.front().posted_at, link_of(connection).distance + plan_.delay);
    }

    std::optional<std::uint32_t> deliver_to_client(ConnectionId id) {
        Connection& connection = connections_[id];
        const Instant free_at = std::max(after_fsync(connection), passage(connection.to_client, connection));
        if (free_at > now_) {
            queue_.add(free_at, Event::Kind::to_client, id);
            return std::nullopt;
        }
        if (connection.to_client.pieces.empty() || !connection.is_client_open) return std::nullopt;
        const Piece piece = connection.to_client.take();
        switch (piece.kind) {
            case Piece::Kind::open:
                connection.stage = Stage::connected;
                connection.was_connected = true;
                break;
            case Piece::Kind::bytes: connection.inbound += piece.bytes; break;
            case Piece::Kind::end:
            case Piece::Kind::reset:
                end_at_client(connection, piece.kind);
                if (connection.is_turned_away && piece.kind == Piece::Kind::end) {
                    turned_away_at_[connection.client * Plan::nodes_max + connection.node] = now_;
                }
                break;
        }
        return connection.client;
    }

    static void end_at_client(Connection& connection, Piece::Kind how) {
        if (how == Piece::Kind::reset) {
            connection.error = connection.was_connected ? ECONNRESET : ECONNREFUSED;
            connection.inbound.clear();  // as TCP does
        }
        connection.stage = Stage::ended;
    }

    std::optional<std::uint32_t> end_lookup(Lookup& lookup) {
        const Wiring::Node& node = plan_.wiring.nodes[lookup.node];
        Lookup::Outcome outcome;
        if (now_ < unknown_until_[lookup.node]) {
            outcome.error = "Temporary failure in name resolution";
            outcome.is_transient = true;
        } else if (std::optional<Cluster>& cluster = servers_[lookup.node].cluster) {
            outcome.addresses = lookup.member ? std::vector{cluster->places().ip_of(*lookup.member)}
                                              : cluster->places().ready();
        } else {
            for (std::size_t i = 0; i < node.decoys.size(); ++i) {
                outcome.addresses.push_back(address_of(lookup.node, i + 1));
            }
            const auto own = node.has_decoys_first ? outcome.addresses.end() : outcome.addresses.begin();
            outcome.addresses.insert(own, address_of(lookup.node, draw_own_place(lookup)));
        }
        lookup.result = std::move(outcome);
        has_looked_up_[lookup.client] = true;
        return lookup.client;
    }

    // ---- at the server -----------------------------------------------------------------------------

    /// Delivers the next piece. Returns the client if it waits for room and half of the socket's buffer is
    /// free, because poll() wakes then.
    std::optional<std::uint32_t> drain(ConnectionId id) {
        deliver_to_server(id);
        Connection& connection = connections_[id];
        if (!connection.awaits_room || 2 * room_of(connection) < plan_.wiring.socket_room)
            return std::nullopt;
        REDLOCK_MARK("socket_has_room_again", connection.to_client.pieces.empty());
        connection.awaits_room = false;
        return connection.client;
    }

    void deliver_to_server(ConnectionId id) {
        Connection& connection = connections_[id];
        SimNode& node = node_at(connection);
        if (connection.to_server.pieces.empty()) return;
        const bool is_kernels = connection.to_server.pieces.front().kind == Piece::Kind::open;
        const Instant process_free_at = is_kernels ? Instant{0} : node.free_at();
        const Instant free_at =
            std::max({process_free_at, connection.held_until, passage(connection.to_server, connection)});
        if (free_at > now_) return queue_.add(free_at, Event::Kind::to_node, id);
        const Piece piece = connection.to_server.take();
        switch (piece.kind) {
            case Piece::Kind::open: return open(connection, id);
            case Piece::Kind::bytes: return take(connection, id, piece.bytes);
            default: return end_at_server(id);
        }
    }

    void open(Connection& connection, ConnectionId id) {
        const Wiring::Node& node = plan_.wiring.nodes[connection.node];
        std::optional<Wiring::Decoy> decoy;
        if (connection.place > 0) decoy = node.decoys[connection.place - 1];
        if (is_cluster(connection.node)) decoy = find_member(connection);
        if (decoy == Wiring::Decoy::is_silent) return;
        const bool is_down = connection.place == 0 && !node_at(connection).is_up();
        if (decoy == Wiring::Decoy::refuses || is_down) return post_to_client(id, {Piece::Kind::reset});
        post_to_client(id, {Piece::Kind::open});
        timeline_.note(now_, "    node ", connection.node, ": accepts client ", connection.client,
                       decoy                                  ? " at another address"
                       : connection.is_former                 ? " at its former server"
                       : connection.server != connection.node ? ", as another node"
                                                              : "");
        Server& server = server_at(connection);
        connection.session = server.accept(id);
        connection.session->decoy = decoy;
        connection.session->member = connection.member.value_or(0);
        if (decoy) return;
        if (server.is_crowded()) {
            connection.is_turned_away = true;
            reply(id, "-ERR max number of clients reached\r\n");
        } else if (!server.hangs_up_at_once()) {
            return;
        }
        post_to_client(id, {Piece::Kind::end});
        end_at_server(id);
    }

    /// Sets the member that the connection reaches, or returns what has its address instead.
    [[nodiscard]] std::optional<Wiring::Decoy> find_member(Connection& connection) {
        const Places::Occupant& occupant = servers_[connection.node].cluster->places().at(connection.dialled);
        if (const auto* member = std::get_if<std::uint32_t>(&occupant)) {
            connection.member = *member;
            return std::nullopt;
        }
        connection.place = 1;
        if (is_stranger(std::get<Wiring::Decoy>(occupant))) ++strangers_;
        return std::get<Wiring::Decoy>(occupant);
    }

    void take(Connection& connection, ConnectionId id, std::string_view bytes) {
        if (!connection.session) return;  // the server has closed this connection
        connection.session->input += bytes;
        std::string_view input = connection.session->input;
        while (connection.session && take_request(input, words_)) serve(connection, id);
        if (connection.session) {
            const std::size_t used = connection.session->input.size() - input.size();
            connection.session->input.erase(0, used);
        }
    }

    void serve(Connection& connection, ConnectionId id) {
        Answer answer = answer_to_words(connection);
        if (is_bundle(words_) && answer.bytes.starts_with('*')) {
            auto members = members_of(words_);
            answer.bytes = detail::joined({"*", members.size(), "\r\n"});
            for (auto& member : members) {
                words_ = std::move(member);
                answer.bytes += answer_to_words(connection).bytes;
            }
        }
        reply(id, answer.bytes);
        for (const ModelChannels::Notice& notice : node_at(connection).redis().channels().take_notices())
            call(notice);
        if (!answer.hangs_up || !connection.session) return;
        post_to_client(id, {Piece::Kind::end});
        end_at_server(id);
    }

    Answer answer_to_words(Connection& connection) {
        Session& session = *connection.session;
        Server& server = server_at(connection);
        const bool is_late = !connection.is_client_open;
        const bool had_served = session.has_served;
        const bool has_keys = words_[0] == "SET" || (words_[0].starts_with("EVAL") && words_[2] != "0");
        if (has_keys && session.decoy && is_stranger(*session.decoy))
            report(Property::only_ours, "a client wrote to a server outside the cluster");
        Blame blame = is_late ? blame_for_late(plan_) : Blame{};
        if (connection.server != connection.node) blame.longer = Excuse::wrong_server;
        Answer answer;
        nodes_[connection.server].record(blame, words_, [&] { answer = server.answer(session, words_); });
        if (session.has_served) check_request(connection, is_late);
        const bool is_refused = answer.bytes.starts_with('-');
        connection.traffic.on_served(nodes_[connection.server], words_, is_refused, plan_.options.backlog);
        if (connection.server != connection.node && !is_refused)
            nodes_[connection.node].miss_removal(removed_by(words_), Excuse::wrong_server);
        if (connection.is_former) note_former_request(connection.server);
        if (!had_served && session.has_served) connects_.forgive(connection.client, connection.node);
        if (answer.kills) answer.bytes = resp_of_number(kill(connection, *answer.kills));
        note(connection, is_late, answer.bytes);
        return answer;
    }

    /// The new server never hears of it.
    void note_former_request(std::uint32_t index) {
        SimNode& node = nodes_[index];
        node.miss_removal(removed_by(words_), Excuse::wrong_server);
        if (removed_by(words_).empty()) node.note_former_server(token_of(words_), plan_.longest_pause());
        for (const std::string_view key : words_) {
            if (!key.ends_with("fence")) continue;
            const std::int64_t theirs = formers_[index]->node.redis().store().counter_at(key).value_or(0);
            const std::int64_t ours = node.redis().store().counter_at(key).value_or(0);
            if (theirs != ours) node.lose_counter(key, {std::max(theirs, ours), std::min(theirs, ours)});
        }
    }

    void check_request(const Connection& connection, bool is_late) {
        const Session& session = *connection.session;
        if (session.db != plan_.wiring.db) {
            report(Property::only_ours, "a request ran in the wrong database: " + std::to_string(session.db));
        }
        if (is_late && !plan_.hides_run_ids && is_replaced(connection)) {
            report(Property::no_orphans, "a request ran on a connection that had been replaced");
        }
    }

    /// Returns true if this node and server process have served the client on a later connection. The later
    /// connection killed this one before its first request.
    [[nodiscard]] bool is_replaced(const Connection& connection) const {
        return std::any_of(connections_.begin(), connections_.end(), [&](const Connection& other) {
            return other.session && other.session->has_served && other.client == connection.client &&
                   other.node == connection.node && other.server == connection.server &&
                   other.member == connection.member && other.is_former == connection.is_former &&
                   other.session->generation == connection.session->generation &&
                   other.session->id > connection.session->id;
        });
    }

    /// Adds a request to the timeline. Routine login requests are left out, except for the first refusal.
    void note(Connection& connection, bool is_late, std::string_view answer) {
        const bool is_refused = answer.starts_with("-");
        if (!timeline_.is_on()) return;
        if (name_of(words_) == "mark" && std::ranges::count(answer, '\n') > 3)
            return timeline_.note(now_, "    node ", connection.server, ": client ", connection.client,
                                  " writes a new mark");
        if (is_routine() && !is_refused) return;
        if (is_routine() && connection.session && std::exchange(connection.session->has_refused, true))
            return;
        timeline_.note(now_, "    node ", connection.server, ": ", is_late ? "late: " : "",
                       connection.is_former ? "former server: " : "",
                       connection.place == 0 ? "" : "another server: ", what(), " -> ", printable(answer));
    }
    /// Returns true for the login commands and for those that are sent along with other requests.
    [[nodiscard]] bool is_routine() const {
        constexpr std::array routine{"AUTH",      "INFO", "SELECT",  "SCRIPT",
                                     "SUBSCRIBE", "TIME", "CLUSTER", "CONFIG"};
        const bool is_of_login =
            std::any_of(routine.begin(), routine.end(), [&](const char* name) { return words_[0] == name; });
        const bool ends_another = words_[0] == "CLIENT" && words_.size() > 2 && words_[1] == "KILL";
        const bool is_question = words_.size() > 2 && words_[0].starts_with("EVAL") && words_[2] == "0";
        const bool is_meta = is_about_mark(words_) || name_of(words_) == "announce";
        return is_of_login || is_question || is_meta || (words_[0] == "CLIENT" && !ends_another);
    }
    [[nodiscard]] std::string what() const {
        if (words_[0] == "CLIENT") return "CLIENT " + std::string{words_[1]};
        if (is_routine()) return std::string{words_[0]};
        return std::string{name_of(words_)}.append(" ").append(token_of(words_).substr(0, 6));
    }
    [[nodiscard]] static std::string printable(std::string_view bytes) {
        std::string text{bytes.substr(0, 50)};
        std::erase(text, '\r');
        std::replace(text.begin(), text.end(), '\n', ' ');
        while (text.ends_with(' ')) text.pop_back();
        return text;
    }

    /// Runs CLIENT KILL. A client may kill only its own connections.
    [[nodiscard]] std::int64_t kill(const Connection& by, std::int64_t session_id) {
        std::int64_t count = 0;
        for (ConnectionId id = 0; id < connections_.size(); ++id) {
            Connection& other = connections_[id];
            if (!other.session || other.server != by.server || other.place != by.place ||
                other.is_former != by.is_former)
                continue;
            if (other.session->id != session_id || other.session->generation != by.session->generation)
                continue;
            if (other.client != by.client) {
                report(Property::only_ours, "a client killed another client's connection");
            }
            post_to_client(id, {Piece::Kind::end});
            end_at_server(id);
            ++count;
        }
        return count;
    }

    void call(const ModelChannels::Notice& notice) {
        const Connection& connection = connections_[notice.subscriber];
        timeline_.note(now_, "    node ", connection.node, ": calls client ", connection.client);
        reply(notice.subscriber, resp_of_list({"message", connection.session->channel, notice.payload}));
    }

    void end_at_server(ConnectionId id) {
        Connection& connection = connections_[id];
        if (!connection.session) return;
        if (!connection.session->channel.empty()) node_at(connection).redis().channels().unsubscribe(id);
        connection.session.reset();
    }

    // ---- faults ------------------------------------------------------------------------------------

    /// Closes both ends and drops the data in flight.
    void end_both(ConnectionId id) {
        Connection& connection = connections_[id];
        connection.to_server.pieces.clear();
        connection.to_server.size = 0;
        connection.to_client.pieces.clear();
        end_at_server(id);
        if (connection.stage != Stage::ended) post_to_client(id, {Piece::Kind::reset});
    }

    void reset_latest(const Fault& fault, Cut cut) {
        for (const ConnectionId id : open_between(fault.client, fault.node)) {
            if (cut == Cut::both_ends) {
                end_both(id);
            } else {
                silence(connections_[id]);
            }
        }
    }

    static void silence(Connection& connection) {
        connection.is_dead = true;
        connection.to_client.pieces.clear();
        connection.to_server.pieces.clear();
    }

    void forget(const Fault& fault) {
        for (Connection& connection : connections_) {
            const bool is_hit =
                (fault.links >> (connection.client * Plan::nodes_max + connection.node) & 1U) != 0;
            if (!is_hit || !connection.is_client_open || !connection.session) continue;
            silence(connection);
            connection.resets_sender = fault.amount == 1;
        }
    }

    /// Returns the connections that are still open at the client: the one for requests and the subscription.
    [[nodiscard]] std::vector<ConnectionId> open_between(std::uint32_t client, std::uint32_t node) const {
        std::vector<ConnectionId> open;
        for (ConnectionId id = 0; id < connections_.size(); ++id) {
            const Connection& connection = connections_[id];
            if (connection.client == client && connection.node == node && connection.is_client_open &&
                connection.session) {
                open.push_back(id);
            }
        }
        return open;
    }

    /// Resets the client's end. Data that it had sent arrives late.
    std::optional<std::uint32_t> cut_at_client(const Fault& fault, Instant held_until) {
        for (const ConnectionId id : open_between(fault.client, fault.node)) {
            Connection& connection = connections_[id];
            if (!connection.session->channel.empty()) continue;
            connection.held_until = held_until;
            connection.to_client.pieces.clear();
            end_at_client(connection, Piece::Kind::reset);
            return fault.client;
        }
        return std::nullopt;
    }

    void end_subscriptions(const Fault& fault) {
        for (const ConnectionId id : open_between(fault.client, fault.node)) {
            if (!connections_[id].session->channel.empty()) end_both(id);
        }
    }

    void forbid(const Fault& fault, Instant until) {
        if (fault.amount != 0) return nodes_[fault.node].forbid_queues(until);
        nodes_[fault.node].forbid_channels(until);
        for (ConnectionId id = 0; id < connections_.size(); ++id) {
            const Connection& connection = connections_[id];
            const bool is_its = connection.server == fault.node && connection.session;
            if (is_its && !connection.session->channel.empty()) end_both(id);
        }
    }

    /// New connections need the new password. Depending on `fault.amount`, existing connections are
    /// unaffected (0), logged out (1) or closed (2).
    void change_password(const Fault& fault, Instant until) {
        servers_[fault.node].change_password(until);
        if (fault.amount == 1) servers_[fault.node].forget_logins();
        if (fault.amount != 2) return;
        for (ConnectionId id = 0; id < connections_.size(); ++id) {
            if (connections_[id].server == fault.node && connections_[id].session) end_both(id);
        }
    }

    /// Another server takes the node's place. The old server becomes a replica and keeps its connections.
    void fail_over(const Fault& fault) {
        if (std::optional<Cluster>& cluster = servers_[fault.node].cluster) {
            const Instant zombie = std::min<Instant>(fault.lasts, Cluster::longest_zombie);
            return cluster->fail_over(static_cast<std::size_t>(fault.amount),
                                      plan_.wiring.has_zombies ? now_ + zombie : now_);
        }
        SimNode& node = nodes_[fault.node];
        if (fault.amount > 0) node.redis().store().undo_last_writes(static_cast<std::size_t>(fault.amount));
        servers_[fault.node].replace_process();
        node.expect_promoted_process();
        node.be_replaced();
        for (ConnectionId id = 0; id < connections_.size(); ++id) {
            const Connection& connection = connections_[id];
            const bool is_its =
                connection.server == fault.node && connection.place == 0 && connection.session;
            if (is_its && !connection.session->channel.empty()) node.redis().channels().unsubscribe(id);
        }
    }

    /// A name moves only once. The former server keeps its data and its connections, and takes new ones.
    void move_name(std::uint32_t index) {
        if (formers_[index]) return;
        SimNode& node = nodes_[index];
        formers_[index] = std::make_unique<Former>(node, servers_[index]);
        for (ConnectionId id = 0; id < connections_.size(); ++id) {
            Connection& connection = connections_[id];
            if (connection.server != index || connection.place != 0) continue;
            connection.is_former = true;
            node.redis().channels().unsubscribe(id);
        }
        node.redis().store().forget_all();
        servers_[index].replace_process();
        node.expect_old_process();
        node.be_replaced();
    }

    /// `fault.amount` picks a member of a cluster, and who gets its address: nobody, a black hole, a
    /// stranger, another cluster or the next member. In the sixth case it keeps its address, but is cut off.
    void move_member(const Fault& fault) {
        using Decoy = Wiring::Decoy;
        Cluster& cluster = *servers_[fault.node].cluster;
        const auto member = static_cast<std::uint32_t>(fault.amount % Places::member_count);
        const std::uint32_t next = (member + 1) % Places::member_count;
        const std::array<Places::Occupant, 5> heirs{Decoy::refuses, Decoy::is_silent, Decoy::is_stranger,
                                                    Decoy::is_other_cluster, next};
        const auto how = static_cast<std::size_t>(fault.amount / Places::member_count);
        if (how >= heirs.size()) return cluster.cut_off(member);
        cluster.places().move(member, heirs[how],
                              now_ + std::min<Instant>(fault.lasts, std::chrono::seconds{2}));
        for (ConnectionId id = 0; id < connections_.size(); ++id) {
            const Connection& connection = connections_[id];
            const bool has_moved =
                connection.member == member || (how == heirs.size() - 1 && connection.member == next);
            if (connection.server == fault.node && has_moved) end_both(id);
        }
    }

    /// Makes the node a replica of an empty server or of the next node. The process, its scripts and its
    /// connections survive.
    void resync(const Fault& fault, Instant until) {
        SimNode& node = nodes_[fault.node];
        SimNode& master = nodes_[(fault.node + 1) % plan_.node_count];
        node.demote(until);
        servers_[fault.node].on_full_sync();
        node.redis().store().forget_all();
        if (fault.amount == 0) return;
        const std::int64_t ahead_ms = (node.wall_us() - master.wall_us()) / 1000;
        for (const auto& [key, entry] : master.redis().entries_at(master.wall_us())) {
            if (ModelStore::is_string(entry) && !is_meta_key(key))
                node.redis().store().put(entry.key, entry.value, entry.expires_ms + ahead_ms);
        }
    }

    const Plan& plan_;
    const Instant& now_;
    EventQueue& queue_;
    Timeline& timeline_;
    Links links_;
    Connects connects_;
    std::vector<SimNode> nodes_;
    std::deque<Server> servers_;
    std::array<std::unique_ptr<Former>, Plan::nodes_max> formers_{};
    std::deque<Connection> connections_;
    std::vector<std::shared_ptr<Lookup>> lookups_;
    std::array<bool, Plan::clients_max> has_looked_up_{};
    std::array<Instant, Plan::nodes_max> unknown_until_{};
    std::array<Instant, Plan::nodes_max> moved_until_{};
    std::array<Instant, std::size_t{Plan::clients_max} * Plan::nodes_max> turned_away_at_{};
    /// For each link, the newest connection on which a request has run.
    std::vector<std::string_view> words_;
    std::optional<std::pair<Property, std::string>> breach_;
    std::size_t strangers_ = 0;
};

}  // namespace redlock::sim::deep
