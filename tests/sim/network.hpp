// SPDX-License-Identifier: Apache-2.0
// Connections between clients and nodes. Each keeps its messages in order and guarantees nothing else.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/events.hpp"
#include "sim/hooks.hpp"
#include "sim/links.hpp"
#include "sim/node.hpp"
#include "sim/outcome.hpp"
#include "sim/plan.hpp"
#include "sim/random.hpp"
#include "sim/timeline.hpp"
#include "sim/traffic.hpp"
#include "sim/work_queue.hpp"

namespace redlock::sim {

using ConnectionId = std::uint32_t;
inline constexpr ConnectionId no_connection = UINT32_MAX;

struct Message {
    enum class Kind : std::uint8_t {
        hello,    ///< to the node: connect, log in, and subscribe if a channel is given
        kill,     ///< CLIENT KILL ID for the previous connection
        request,  ///< commands, in `bytes`
        bye,      ///< a subscriber has disconnected
        welcome,  ///< to the client: logged in or subscribed
        killed,
        reply,
        notice,  ///< something was published
        reset,   ///< the connection was closed or refused
    };
    Kind kind{};
    ConnectionId previous = no_connection;
    std::string bytes{};  ///< the request, the notice, or a hello's channel
    ModelReply reply{};
    detail::NodeInfo info{};
    Instant posted_at{0};
    bool comes_with_previous = false;  ///< in one packet, and so in one event
};

/// A message that has reached a client but that its transport has not read yet.
struct Arrival {
    ConnectionId connection;
    Message message;
};

class Network {
   public:
    Network(const Plan& plan, const Instant& now, EventQueue& queue, Timeline& timeline)
        : plan_{plan},
          now_{now},
          queue_{queue},
          timeline_{timeline},
          links_{plan, now},
          inboxes_(Plan::clients_max) {
        for (std::uint32_t n = 0; n < plan.node_count; ++n)
            nodes_.emplace_back(n, Pace{plan.node_ppm[n]}, now, plan.native_deletes[n]);
        for (SimNode& node : nodes_) node.set_up(plan);
    }

    [[nodiscard]] const Plan& plan() const noexcept { return plan_; }
    [[nodiscard]] const Instant& now() const noexcept { return now_; }
    [[nodiscard]] Timeline& timeline() noexcept { return timeline_; }
    [[nodiscard]] std::vector<SimNode>& nodes() noexcept { return nodes_; }

    // ---- for transports ----------------------------------------------------------------------------

    [[nodiscard]] ConnectionId open(std::uint32_t client, std::uint32_t node, std::string_view channel) {
        const auto id = static_cast<ConnectionId>(connections_.size());
        connections_.push_back({client, node, !channel.empty()});
        Latest& way = latest(client, node);
        (channel.empty() ? way.for_requests : way.subscribed) = id;
        send_to_node(id, {Message::Kind::hello, no_connection, std::string{channel}});
        return id;
    }

    void send_to_node(ConnectionId id, Message message) {
        if (plan_.hooks != nullptr) plan_.hooks->on_sent(ends_of(id), message);
        Connection& connection = connections_[id];
        if (connection.to_node.messages.empty() && connection.to_client.messages.empty() &&
            inboxes_[connection.client].empty())
            connection.traffic.on_idle();
        post(connection.to_node, std::move(message), Event::Kind::to_node, id);
    }

    /// Closes the client's end. Messages that it had sent still arrive.
    void hang_up(ConnectionId id, Farewell farewell = Farewell::spoken) {
        connections_[id].is_client_open = false;
        connections_[id].to_client.messages.clear();
        if (connections_[id].is_subscriber && farewell == Farewell::spoken) {
            send_to_node(id, {Message::Kind::bye});
        }
    }

    [[nodiscard]] std::vector<Arrival>& inbox(std::uint32_t client) { return inboxes_[client]; }

    // ---- for the world -----------------------------------------------------------------------------

    /// Processes a network event. Returns the client that received a message, if any.
    std::optional<std::uint32_t> happen(const Event& event) {
        switch (event.kind) {
            case Event::Kind::to_node: deliver_to_node(event.subject); break;
            case Event::Kind::to_client: return deliver_to_client(event.subject);
            case Event::Kind::turn: end_turn(event.subject); break;
            case Event::Kind::ghost: execute_ghost(event.subject); break;
            case Event::Kind::echo: return deliver_echo(event.subject);
            default: break;
        }
        return std::nullopt;
    }

    /// Starts a connection fault. Returns the client that received a message, if any.
    std::optional<std::uint32_t> begin(const Fault& fault, Instant until) {
        using Kind = Fault::Kind;
        switch (fault.kind) {
            case Kind::partition: links_.block(fault.links, until); break;
            case Kind::slow: links_.slow_down(fault.links, until); break;
            case Kind::notice_lost: links_.lose_notices(fault.links, until); break;
            case Kind::notice_late: links_.repeat_notices(fault.links, until); break;
            case Kind::duplicate: link(fault.client, fault.node).duplicates_next = true; break;
            case Kind::reset: reset(latest(fault.client, fault.node).for_requests); break;
            case Kind::half_reset: return reset_at_client(fault.client, fault.node, until);
            case Kind::unsubscribe:
                if (fault.amount != 0) return reset_subscriber_at_client(fault.client, fault.node);
                reset(latest(fault.client, fault.node).subscribed);
                break;
            case Kind::refuse:
                fault.is_full_node() ? nodes_[fault.node].fill(until) : nodes_[fault.node].refuse(until);
                break;
            case Kind::stale_keys: nodes_[fault.node].take_stale_keys(fault.lasts); break;
            case Kind::detour: links_.lengthen(fault.node, std::chrono::microseconds{fault.amount}); break;
            case Kind::low_rate:
                work_[fault.node].limit(std::chrono::microseconds{fault.amount}, until);
                break;
            case Kind::forbid:
                if (fault.amount == 0) forbid_channels(fault.node, until);
                if (fault.amount != 0) nodes_[fault.node].forbid_queues(until);
                break;
            default: break;
        }
        return std::nullopt;
    }

    /// Ends all faults.
    void calm_down() noexcept { links_.calm_down(); }
    /// Always false, because each node has only one address.
    [[nodiscard]] static bool went_astray(std::uint32_t /*client*/, std::size_t /*node*/) noexcept {
        return false;
    }

    void report(Property property, std::string what) {
        if (!breach_) breach_.emplace(property, std::move(what));
    }
    /// Returns the first violation that a transport has reported.
    [[nodiscard]] const std::optional<std::pair<Property, std::string>>& breach() const noexcept {
        return breach_;
    }

    /// Asks the connection on which the waiter last wrote to this node.
    [[nodiscard]] std::optional<Excuse> excuse_for(const std::string& waiter, std::size_t node) const {
        std::optional<Excuse> excuse;
        for (const Connection& each : connections_) {
            if (each.node == node && each.traffic.has_named(waiter))
                excuse = each.traffic.excuse_for(waiter, each.is_client_open && each.is_at_node);
        }
        return excuse;
    }

    void crash(std::uint32_t node) {
        nodes_[node].go_down();
        end_all_at(node, false);
    }
    [[nodiscard]] Links& links() noexcept { return links_; }

   private:
    struct Pipe {
        std::deque<Message> messages;
        Instant last_arrival{0};
        Message take() {
            Message message = std::move(messages.front());
            messages.pop_front();
            return message;
        }
    };
    struct Connection {
        std::uint32_t client;
        std::uint32_t node;
        bool is_subscriber = false;
        bool is_client_open = true;
        bool is_at_node = false;  ///< the node has accepted it and not closed it
        Instant held_until{0};
        Pipe to_node{};
        Pipe to_client{};
        Traffic traffic{};
    };
    /// A client's most recent connections to a node.
    struct Latest {
        ConnectionId for_requests = no_connection;
        ConnectionId subscribed = no_connection;
    };
    struct Ghost {
        std::uint32_t node;
        std::string bytes;
    };
    struct Echo {
        ConnectionId connection;
        std::string payload;
    };

    [[nodiscard]] Link& link(std::uint32_t client, std::uint32_t node) {
        return links_.between(client, node);
    }
    [[nodiscard]] Latest& latest(std::uint32_t client, std::uint32_t node) {
        return latest_[client * Plan::nodes_max + node];
    }

    [[nodiscard]] Ends ends_of(ConnectionId id) const {
        return {connections_[id].client, connections_[id].node, id};
    }

    [[nodiscard]] Instant delay_of(ConnectionId id, const Message& message) {
        if (plan_.hooks != nullptr) return plan_.hooks->delay_of(ends_of(id), message);
        return links_.draw_delay(link(connections_[id].client, connections_[id].node));
    }

    // ---- deliveries --------------------------------------------------------------------------------

    void deliver_to_node(ConnectionId id) {
        Connection& connection = connections_[id];
        const Instant free_at = std::max({nodes_[connection.node].free_at(), connection.held_until,
                                          link(connection.client, connection.node).blocked_until});
        if (free_at > now_) return queue_.add(free_at, Event::Kind::to_node, id);
        if (connection.to_node.messages.empty()) return;
        const Message message = connection.to_node.take();
        switch (message.kind) {
            case Message::Kind::hello: return welcome(connection, id, message.bytes);
            case Message::Kind::bye: return end_at_node(id);
            case Message::Kind::kill:
                end_at_node(message.previous);
                return post_to_client(id, {Message::Kind::killed});
            default: return execute(connection, id, message);
        }
    }

    /// Returns the client that received a message, if any.
    std::optional<std::uint32_t> deliver_to_client(ConnectionId id) {
        Connection& connection = connections_[id];
        const Link& way = link(connection.client, connection.node);
        Instant free_at = way.blocked_until;
        if (const auto& messages = connection.to_client.messages; !messages.empty()) {
            const Disk& disk = nodes_[connection.node].disk();
            free_at =
                std::max(free_at, disk.arrival_of(messages.front().posted_at, way.distance + plan_.delay));
        }
        if (free_at > now_) {
            queue_.add(free_at, Event::Kind::to_client, id);
            return std::nullopt;
        }
        if (connection.to_client.messages.empty() || !connection.is_client_open) return std::nullopt;
        do {
            Message message = connection.to_client.take();
            if (plan_.hooks != nullptr) plan_.hooks->on_arrived(ends_of(id), message);
            inboxes_[connection.client].push_back({id, std::move(message)});
        } while (!connection.to_client.messages.empty() &&
                 connection.to_client.messages.front().comes_with_previous);
        return connection.client;
    }

    void execute_ghost(std::uint32_t index) {
        auto& [node, bytes] = ghosts_[index];
        if (nodes_[node].is_up()) execute_all(node, bytes, "again: ", no_connection);
    }

    /// Returns the client that received a message, if any.
    std::optional<std::uint32_t> deliver_echo(std::uint32_t index) {
        const Echo& echo = echoes_[index];
        const Connection& connection = connections_[echo.connection];
        if (!connection.is_client_open) return std::nullopt;
        inboxes_[connection.client].push_back(
            {echo.connection, {Message::Kind::notice, no_connection, echo.payload}});
        return connection.client;
    }

    // ---- faults ------------------------------------------------------------------------------------

    std::optional<std::uint32_t> reset_at_client(std::uint32_t client, std::uint32_t node,
                                                 Instant requests_held_until) {
        const ConnectionId id = latest(client, node).for_requests;
        if (id == no_connection || !connections_[id].is_client_open) return std::nullopt;
        hang_up(id);
        connections_[id].held_until = requests_held_until;
        inboxes_[client].push_back({id, {Message::Kind::reset}});
        return client;
    }

    /// Resets the client's end of the subscription. The node does not notice and keeps sending notices.
    std::optional<std::uint32_t> reset_subscriber_at_client(std::uint32_t client, std::uint32_t node) {
        const ConnectionId id = latest(client, node).subscribed;
        if (id == no_connection || !connections_[id].is_client_open) return std::nullopt;
        hang_up(id, Farewell::none);
        inboxes_[client].push_back({id, {Message::Kind::reset}});
        return client;
    }

    /// Ends all subscriptions, and forbids SUBSCRIBE and PUBLISH for a while.
    void forbid_channels(std::uint32_t node, Instant until) {
        nodes_[node].forbid_channels(until);
        end_all_at(node, true);
    }

    void post(Pipe& pipe, Message message, Event::Kind kind, ConnectionId id) {
        const Instant arrival = now_ + delay_of(id, message);
        pipe.last_arrival = std::max(pipe.last_arrival, arrival);
        message.posted_at = now_;
        pipe.messages.push_back(std::move(message));
        queue_.add(pipe.last_arrival, kind, id);
    }

    void post_to_client(ConnectionId id, Message message) {
        Connection& connection = connections_[id];
        if (!connection.is_client_open) return;
        if (message.comes_with_previous) return connection.to_client.messages.push_back(std::move(message));
        post(connection.to_client, std::move(message), Event::Kind::to_client, id);
    }

    void end_at_node(ConnectionId id) {
        Connection& connection = connections_[id];
        connection.is_at_node = false;
        connection.to_node.messages.clear();
        if (connection.is_subscriber) nodes_[connection.node].redis().channels().unsubscribe(id);
    }

    void end_all_at(std::uint32_t node, bool only_subscribers) {
        for (ConnectionId id = 0; id < connections_.size(); ++id) {
            const Connection& connection = connections_[id];
            if (connection.node != node || (only_subscribers && !connection.is_subscriber)) continue;
            reset(id);
            end_at_node(id);
        }
    }

    void reset(ConnectionId id) {
        if (id == no_connection || !connections_[id].is_at_node) return;
        end_at_node(id);
        Connection& connection = connections_[id];
        connection.to_client.messages.clear();
        Link& way = link(connection.client, connection.node);
        // If locks must be kept, a fault ends when the plan says so.
        const bool is_late = plan_.hooks == nullptr && plan_.outages.empty() && way.random.one_in(4);
        const Instant late =
            is_late ? way.random.spread(Instant{1'000'000}, Instant{2'000'000'000}) : Instant{0};
        connection.to_client.last_arrival = std::max(connection.to_client.last_arrival, now_ + late);
        post_to_client(id, {Message::Kind::reset});
    }

    void welcome(Connection& connection, ConnectionId id, std::string_view channel) {
        SimNode& node = nodes_[connection.node];
        const bool is_welcome = node.is_up() && (channel.empty() || node.subscribe(id, channel));
        if (!is_welcome) return post_to_client(id, {Message::Kind::reset});
        connection.is_at_node = true;
        if (plan_.loads_scripts && channel.empty()) node.redis().learn_scripts();
        Message message{Message::Kind::welcome};
        message.info = node.info_for(plan_);
        post_to_client(id, std::move(message));
    }

    void execute(Connection& connection, ConnectionId id, const Message& request) {
        if (!connection.is_at_node) return post_to_client(id, {Message::Kind::reset});
        if (work_[connection.node].is_in_use(now_)) return enqueue(connection.node, id, request.bytes);
        execute_all(connection.node, request.bytes, connection.is_client_open ? "" : "late: ", id);
        Link& way = link(connection.client, connection.node);
        if (!std::exchange(way.duplicates_next, false)) return;
        ghosts_.push_back({connection.node, request.bytes});
        queue_.add(now_ + way.random.spread(Instant{10'000}, Instant{plan_.ttl_max}), Event::Kind::ghost,
                   static_cast<std::uint32_t>(ghosts_.size() - 1));
    }

    void enqueue(std::uint32_t node, ConnectionId id, std::string_view stream) {
        WorkQueue& work = work_[node];
        for (std::string_view rest = stream; take_request(rest, words_); stream = rest) {
            // What asks about the mark is cheap, and takes no turn of its own.
            for (std::string_view next = rest; take_request(next, words_) && is_about_mark(words_);)
                rest = next;
            if (work.empty()) queue_.add(work.end_of_turn(now_), Event::Kind::turn, node);
            work.add({id, std::string{stream.substr(0, stream.size() - rest.size())}});
        }
    }

    void end_turn(std::uint32_t node) {
        WorkQueue& work = work_[node];
        const auto [id, bytes] = work.take();
        const Connection& connection = connections_[id];
        if (connection.is_at_node) execute_all(node, bytes, connection.is_client_open ? "" : "late: ", id);
        if (!work.empty()) queue_.add(work.end_of_turn(now_), Event::Kind::turn, node);
    }

    void execute_all(std::uint32_t node, std::string_view stream, std::string_view how, ConnectionId id) {
        for (bool is_first = true; take_request(stream, words_); is_first = false) {
            ModelReply reply = execute_one(node, words_, how, id);
            if (is_bundle(words_) && reply.kind != ModelReply::Kind::error) {
                for (const auto& member : members_of(words_))
                    reply.members.push_back(execute_one(node, member, how, id));
            }
            if (id == no_connection) continue;
            Message message{Message::Kind::reply};
            message.reply = std::move(reply);
            // Most replies about the mark share an event with the one before, or schedules would take twice
            // as long.
            message.comes_with_previous = !is_first && is_about_mark(words_) && plan_.seed % 23 != 0;
            if (plan_.service_time.count() > 0 && !is_about_mark(words_)) queue_behind_work(connections_[id]);
            post_to_client(id, std::move(message));
        }
    }

    ModelReply execute_one(std::uint32_t node, ModelRedis::Words words, std::string_view how,
                           ConnectionId id) {
        ModelReply reply;
        nodes_[node].record(blame_for(id), words, [&] { reply = nodes_[node].execute(words); });
        if (timeline_.is_on() && !is_routine(words, reply)) {
            timeline_.note(now_, "    node ", node, ": ", how, name_of(words), " ",
                           token_of(words).substr(0, 6), " -> ", text_of(reply));
        }
        for (const ModelChannels::Notice& notice : nodes_[node].redis().channels().take_notices())
            call(notice);
        if (id == no_connection) return reply;
        if (plan_.hooks != nullptr) plan_.hooks->on_executed(ends_of(id), nodes_[node], words, reply);
        connections_[id].traffic.on_served(nodes_[node], words, reply.kind == ModelReply::Kind::error,
                                           plan_.options.backlog);
        return reply;
    }

    /// Returns true for an answer about the mark that has changed nothing.
    [[nodiscard]] static bool is_routine(ModelRedis::Words words, const ModelReply& reply) {
        return is_about_mark(words) && reply.kind == ModelReply::Kind::text &&
               (words[0] != "EVAL" || std::ranges::count(reply.text, '\n') < 2);
    }

    [[nodiscard]] Blame blame_for(ConnectionId id) const {
        if (id == no_connection) return {Excuse::repeated_request};
        return connections_[id].is_client_open ? Blame{} : blame_for_late(plan_);
    }

    /// A node serves one request at a time, so the next reply waits until this request is done.
    void queue_behind_work(Connection& connection) {
        const std::int64_t keys = words_[0].starts_with("EVAL") ? ModelStore::number(words_[2]) : 1;
        const std::int64_t work = is_bundle(words_) ? std::ssize(members_of(words_))
                                                    : std::min<std::int64_t>(keys, plan_.lock_width);
        Instant& done = busy_until_[connection.node];
        done = std::max(done, now_) + work * plan_.service_time;
        Instant& arrival = connection.to_client.last_arrival;
        arrival = std::max(arrival, done + link(connection.client, connection.node).distance);
    }

    /// Sends a notice to a subscriber.
    void call(const ModelChannels::Notice& notice) {
        const Connection& connection = connections_[notice.subscriber];
        Link& way = link(connection.client, connection.node);
        const bool is_lost = now_ < way.mute_until;
        const bool has_echo = !is_lost && now_ < way.echo_until;
        const bool is_late = has_echo && way.random.chance(50);
        timeline_.note(now_, "    node ", connection.node, ": calls client ", connection.client,
                       is_lost    ? ", in vain"
                       : is_late  ? ", late"
                       : has_echo ? ", twice"
                                  : "");
        if (has_echo) {
            echoes_.push_back({notice.subscriber, notice.payload});
            queue_.add(now_ + way.random.spread(Instant{10'000}, Instant{plan_.ttl_max}), Event::Kind::echo,
                       static_cast<std::uint32_t>(echoes_.size() - 1));
        }
        if (is_lost || is_late) return;
        post_to_client(notice.subscriber, {Message::Kind::notice, no_connection, notice.payload});
    }

    const Plan& plan_;
    const Instant& now_;
    EventQueue& queue_;
    Timeline& timeline_;
    std::vector<SimNode> nodes_;
    std::array<Instant, Plan::nodes_max> busy_until_{};
    std::vector<WorkQueue> work_ = std::vector<WorkQueue>(plan_.node_count);
    Links links_;
    std::vector<Latest> latest_ = std::vector<Latest>(std::size_t{Plan::clients_max} * Plan::nodes_max);
    std::deque<Connection> connections_;
    std::vector<std::vector<Arrival>> inboxes_;
    std::vector<Ghost> ghosts_;
    std::vector<Echo> echoes_;
    std::vector<std::string_view> words_;
    std::optional<std::pair<Property, std::string>> breach_;
};

}  // namespace redlock::sim
