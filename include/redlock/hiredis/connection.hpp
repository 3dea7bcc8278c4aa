// SPDX-License-Identifier: Apache-2.0
// The connection to one node: makes it, uses it, makes it anew when it ends. Never blocks.
#pragma once

#include <poll.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/core/command.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/hiredis/backoff.hpp"
#include "redlock/hiredis/connect_attempt.hpp"
#include "redlock/hiredis/reason.hpp"
#include "redlock/hiredis/replies.hpp"
#include "redlock/hiredis/reply_reader.hpp"
#include "redlock/hiredis/sentinel/master_watch.hpp"
#include "redlock/hiredis/stream.hpp"
#include "redlock/hiredis/system.hpp"
#include "redlock/hiredis/traffic.hpp"
#include "redlock/nodes/eligibility.hpp"
#include "redlock/nodes/transport.hpp"
#include "redlock/options.hpp"
#include "redlock/text/printable.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

/// It has a stream that is in use, or an attempt to connect, or neither; or both, where the stream has been
/// silent for so long that it may be dead. See detail::IsTransport for what the functions promise.
template <class System>
class Connection {
   public:
    /// With a channel it subscribes to that, keeps it so, and takes no requests.
    Connection(System& system, Endpoint endpoint, const Options& options,
               const std::shared_ptr<typename System::WakeUp>& wake_up,
               std::shared_ptr<NodeMemory<System>> memory = std::make_shared<NodeMemory<System>>(),
               std::string channel = {})
        : name_{endpoint.display()},
          route_{system, std::move(endpoint), options, wake_up, std::move(channel), std::move(memory)},
          backoff_{options.reconnect_min, options.reconnect_max, system.now()},
          is_wanted_{is_subscription()},
          traffic_{std::max<std::chrono::milliseconds>(std::chrono::seconds{2}, 10 * options.node_timeout)} {
        if (route_.sentinels) watch_.emplace(*route_.sentinels, options.connect_timeout);
    }

    [[nodiscard]] const std::string& name() const noexcept { return name_; }
    [[nodiscard]] const Endpoint& endpoint() const noexcept { return route_.endpoint; }
    [[nodiscard]] const std::shared_ptr<NodeMemory<System>>& memory() const noexcept { return route_.memory; }
    [[nodiscard]] bool is_up() const noexcept { return stream_.has_value(); }
    [[nodiscard]] detail::Fault fault() const noexcept { return {fault_.vote, fault_.text, fault_.cause}; }
    [[nodiscard]] bool is_promising() const noexcept {
        return is_held_ || (attempt_ && !stream_ && backoff_.is_clear());
    }

    void drop(const detail::Fault& fault) {
        fault_ = {fault.vote, std::string{fault.text}, fault.cause};
        attempt_.reset();
        close_stream();
        route_.on_useless();
        backoff_.grow(now());
    }

    void keep_trying(bool is_wanted) noexcept { is_wanted_ = is_wanted; }

    /// Begins to connect where there is no connection, unless the backoff forbids it.
    detail::Sent connect() {
        if (stream_ && (has_ended_idle() || is_to_be_asked_again())) end_stream();
        if (is_held_) return detail::Sent::connecting;
        if (stream_) return is_confirmed() ? detail::Sent::accepted : ask_whether_confirmed();
        if (!attempt_ && now() >= next_try()) begin_attempt();
        return attempt_ ? detail::Sent::connecting : detail::Sent::down;
    }

    detail::Sent send(std::string_view request) {
        if (!stream_) return connect();
        stream_->out().append(request);
        traffic_.on_request(now());
        return detail::Sent::accepted;
    }

    /// Whether there are bytes to write, or a connection is being made.
    [[nodiscard]] bool unfinished() const noexcept {
        if (is_held_) return true;
        return stream_ ? stream_->has_unwritten() : attempt_.has_value();
    }

    void flush() {
        if (stream_) stream_->flush();
        if (attempt_) attempt_->flush();
    }

    // ---- for poll ----------------------------------------------------------------------------------

    /// Before poll() waits: does what needs no event, and adds the sockets to wait for.
    void prepare(std::vector<pollfd>& watched) {
        if (is_wanted_ && !stream_ && !attempt_) connect();
        if (is_watching()) watch_->prepare(now());
        flush();
        watched_stream_ = stream_serial_;
        watched_attempt_ = attempt_serial_;
        is_sentinel_watched_ = is_watching();
        watched.push_back(
            {stream_ ? stream_->fd() : -1,
             static_cast<short>(stream_ && stream_->has_unwritten() ? POLLIN | POLLOUT : POLLIN), 0});
        watched.push_back(attempt_               ? attempt_->interest()
                          : is_sentinel_watched_ ? route_.sentinels->interest()
                                                 : pollfd{-1, 0, 0});
    }
    static constexpr std::size_t sockets = 2;  ///< that prepare() adds

    /// When to look again though nothing happens.
    [[nodiscard]] std::optional<SteadyTime> deadline() const noexcept {
        if (stream_ && stream_->is_broken()) return SteadyTime{};
        if (attempt_) return attempt_->deadline();
        if (is_watching()) return std::min(watch_->deadline(), silent_until().value_or(SteadyTime::max()));
        if (stream_) return silent_until();
        if (is_wanted_) return next_try();
        return std::nullopt;
    }

    /// Goes as far as it can without waiting, and reports events. Their receiver may call drop(), connect()
    /// and send() at once: after each event this may be another stream or attempt than before, as the serial
    /// numbers tell.
    void advance(const pollfd* ready, std::size_t node, detail::TransportEvents& events) {
        if (stream_ && watched_stream_ == stream_serial_ &&
            ((ready[0].revents & ~POLLOUT) != 0 || stream_->is_broken())) {
            receive(node, events);
        }
        if (!stream_ && !attempt_) return;
        const SteadyTime when = now();
        if (attempt_) {
            advance_attempt(watched_attempt_ == attempt_serial_ ? ready[1].revents : short{0}, when, node,
                            events);
        } else {
            check_silence(when);
            if (is_watching())
                advance_watch(is_sentinel_watched_ ? ready[1].revents : short{0}, when, node, events);
        }
    }

    /// In a forked child: closes its copy of the sockets, and touches nothing that another thread may have
    /// been changing when the process was forked.
    void abandon() const noexcept {
        if (stream_) stream_->abandon();
        if (attempt_) attempt_->abandon();
        if (route_.sentinels) route_.sentinels->abandon();
    }

   private:
    using Attempt = ConnectAttempt<System>;
    using Stage = typename Attempt::Stage;

    [[nodiscard]] SteadyTime now() const { return route_.system.now(); }
    [[nodiscard]] bool is_subscription() const noexcept { return !route_.channel.empty(); }

    /// Nothing is begun before. A subscription that was refused is of no use for a while.
    [[nodiscard]] SteadyTime next_try() const noexcept {
        if (!is_subscription()) return backoff_.until();
        return std::max(backoff_.until(), route_.memory->refusals.until(Refusals::Question::subscribe));
    }

    // ---- idle --------------------------------------------------------------------------------------

    /// A server that closes idle connections, or was restarted, must not cost the next round its vote.
    [[nodiscard]] bool has_ended_idle() {
        constexpr auto recently = std::chrono::milliseconds{5};
        if (is_subscription() || traffic_.has_requests() || stream_->has_unwritten()) return false;
        return now() - traffic_.heard_at() >= recently && stream_->has_news() && !was_of_the_login();
    }

    /// One that did not say which process it is may be permitted to by now, which only a login finds out.
    [[nodiscard]] bool is_to_be_asked_again() const {
        if (is_subscription() || traffic_.has_requests() || stream_->has_unwritten()) return false;
        return detail::needs_run_id(route_.options) && info_.run_id.empty() &&
               now() - up_since_ >= route_.options.reconnect_max;
    }

    /// Reads what has arrived while no request is unanswered. Whether that was no more than replies that
    /// follow the login; else the reason is noted why the connection has to end.
    [[nodiscard]] bool was_of_the_login() {
        Received::Kind received = stream_->receive();
        for (; received == Received::Kind::bytes; received = stream_->receive()) {
            traffic_.on_heard(now());
            const redisReply* reply = nullptr;
            for (;;) {
                const ReplyReader::Next next = stream_->next(reply);
                if (next == ReplyReader::Next::none) break;
                if (next == ReplyReader::Next::rubbish) return note_end({Vote::refused, stream_->error()});
                if (!traffic_.take_following()) return note_end(unasked(*reply));
            }
        }
        if (received == Received::Kind::nothing) return true;
        return note_end({Vote::unreachable, "the node closed the connection"});
    }

    bool note_end(Reason reason) {
        fault_ = std::move(reason);
        return false;
    }

    [[nodiscard]] Reason unasked(const redisReply& reply) const {
        if (reply.type != REDIS_REPLY_ERROR) return {Vote::refused, "it sent a reply that nobody asked for"};
        return {Vote::refused, route_.credentials.known().scrubbed(text_of(reply))};
    }

    // ---- attempts ----------------------------------------------------------------------------------

    void begin_attempt() {
        ++attempt_serial_;
        if (watch_) watch_->suspend();
        attempt_.emplace(route_);
        if (attempt_->stage() == Stage::failed) end_attempt();
    }

    void end_attempt() {
        if (!stream_) fault_ = attempt_->reason();
        attempt_.reset();
        backoff_.grow(now());
    }

    void advance_attempt(short ready, SteadyTime when, std::size_t node, detail::TransportEvents& events) {
        attempt_->advance(ready, when);
        if (stream_ && watch_ && attempt_->has_other_master(watch_->followed())) {
            const std::uint64_t serial = attempt_serial_;
            end_replaced(node, events);
            if (!attempt_ || attempt_serial_ != serial) return;
        }
        if (attempt_->stage() == Stage::ready) return come_up(node, events);
        if (attempt_->stage() != Stage::failed) return;
        end_attempt();
        if (!stream_) tell_down(node, events);
    }

    void come_up(std::size_t node, detail::TransportEvents& events) {
        if (stream_ && !replace_stream(node, events)) return;
        info_ = attempt_->info();
        up_since_ = now();
        traffic_.begin(attempt_->login().following(), up_since_);
        has_spoken_ = attempt_->login().was_answered();
        route_.former.add(attempt_->login().identity());
        route_.addresses.on_success();
        stream_ = attempt_->take_stream();
        attempt_.reset();
        const std::uint64_t serial = ++stream_serial_;
        if (watch_) watch_->begin(up_since_);
        if (!is_subscription()) events.on_up(node, info_);
        if (stream_serial_ != serial || !take_replies(node, events)) return;
        stream_->flush();
    }

    /// The old stream has been silent and the new one is ready. There is none while the event is reported.
    /// False when its receiver has dropped the connection.
    bool replace_stream(std::size_t node, detail::TransportEvents& events) {
        const auto seconds =
            std::chrono::duration_cast<std::chrono::seconds>(now() - traffic_.silent_since());
        fault_ = {Vote::timeout, detail::joined({"no answer for ", seconds.count(), " s"})};
        close_stream();
        const std::uint64_t serial = attempt_serial_;
        tell_down(node, events);
        return attempt_ && attempt_serial_ == serial;
    }

    // ---- sentinels ---------------------------------------------------------------------------------

    [[nodiscard]] bool is_watching() const noexcept { return watch_ && stream_ && !attempt_; }

    /// Not after a while in which nobody drove: what is connected may not be the master any more.
    [[nodiscard]] bool is_confirmed() const {
        return !watch_ || is_subscription() || !watch_->is_stale(now());
    }

    /// Is held, as while a connection is being made, until a sentinel has answered or none of them does. Who
    /// calls again and again has to wait for that, or nobody would read the answer.
    detail::Sent ask_whether_confirmed() {
        is_held_ = is_watching();
        if (is_held_) {
            watch_->ask(now());
            return detail::Sent::connecting;
        }
        fault_ = {Vote::unreachable, "a sentinel has yet to say that it is still the master"};
        return detail::Sent::down;
    }

    void advance_watch(short ready, SteadyTime when, std::size_t node, detail::TransportEvents& events) {
        using Verdict = typename MasterWatch<System>::Verdict;
        const Verdict verdict = watch_->advance(ready, when);
        if (verdict == Verdict::none) return;
        const bool was_held = std::exchange(is_held_, false);
        if (verdict == Verdict::same) {
            if (info_.promotion) info_.promotion->clear();  // the engine may know a later one
            if (was_held) events.on_up(node, info_);
            if (stream_) stream_->flush();
            return;
        }
        if (!was_held || traffic_.has_requests()) return end_replaced(node, events);
        close_stream();
        begin_attempt();
        if (!attempt_) tell_down(node, events);
    }

    void end_replaced(std::size_t node, detail::TransportEvents& events) {
        fault_ = {Vote::unreachable, "the sentinels name another master, or there was a failover"};
        close_stream();
        tell_down(node, events);
    }

    // ---- silence -----------------------------------------------------------------------------------

    /// Until when the silence of the stream needs no action (R19).
    [[nodiscard]] std::optional<SteadyTime> silent_until() const noexcept {
        if (traffic_.has_unanswered()) return std::max(traffic_.silent_until(), backoff_.until());
        if (is_subscription()) return traffic_.silent_until();
        return std::nullopt;
    }

    /// Makes a second connection beside the stream, which stays in use: it may only be slow. On a
    /// subscription a request is sent first that every subscriber may send and the server is sure to answer.
    void check_silence(SteadyTime when) {
        const auto until = silent_until();
        if (!until || when < *until) return;
        if (traffic_.has_unanswered()) return begin_attempt();
        detail::RequestWriter writer{2};
        writer.arg("SUBSCRIBE").arg(route_.channel);
        stream_->out().append(std::move(writer).take());
        stream_->flush();
        traffic_.on_request(when);
    }

    void note_sign_of_life() {
        traffic_.on_heard(now());
        // The attempt is not needed any more, unless it has ended the stream at the server already.
        if (attempt_ && !attempt_->has_ended_previous()) attempt_.reset();
        if (!is_subscription()) return;
        traffic_.clear();
        note_answer();
    }

    void note_answer() {
        has_answered_ = true;
        backoff_.on_answer(up_since_, traffic_.heard_at());
    }

    // ---- reading -----------------------------------------------------------------------------------

    void receive(std::size_t node, detail::TransportEvents& events) {
        do {
            const Received::Kind received = stream_->receive();
            if (received == Received::Kind::nothing) break;
            if (received == Received::Kind::end) return fail(reason_of_end(stream_->error()), node, events);
            note_sign_of_life();
            if (!take_replies(node, events)) return;
        } while (stream_->may_hold_more());
        if (stream_->is_broken()) fail(reason_of_end("the node closed the connection"), node, events);
    }

    /// A server that takes no more clients says so in the first reply, and nothing after it (R29). Requests
    /// that were sent may have run.
    [[nodiscard]] Reason reason_of_end(std::string_view otherwise) const {
        return {Vote::unreachable, std::string{refusal_.empty() ? otherwise : refusal_}};
    }

    /// False: the stream has ended meanwhile.
    bool take_replies(std::size_t node, detail::TransportEvents& events) {
        const std::uint64_t serial = stream_serial_;
        const redisReply* reply = nullptr;
        while (stream_serial_ == serial) {
            const ReplyReader::Next next = stream_->next(reply);
            if (next == ReplyReader::Next::none) return true;
            if (next == ReplyReader::Next::rubbish) {
                fail({Vote::refused, stream_->error()}, node, events);
            } else if (is_subscription()) {
                take_message(*reply, node, events);
            } else if (!traffic_.has_unanswered()) {
                fail(unasked(*reply), node, events);
            } else if (!traffic_.take_following()) {
                traffic_.on_answer();
                detail::Reply plain = plain_of(*reply, elements_);
                const auto secrets = route_.credentials.known().secrets();
                plain.secrets = secrets;
                refusal_.clear();
                if (!std::exchange(has_spoken_, true) && plain.kind == detail::Reply::Kind::error)
                    refusal_ = route_.credentials.known().scrubbed(plain.text);
                if (plain.kind != detail::Reply::Kind::error && !is_time_or_role(plain)) note_answer();
                events.on_reply(node, plain);
            }
        }
        return false;
    }

    /// A node that refuses locks still answers these, so they must not end the backoff (R22).
    [[nodiscard]] static bool is_time_or_role(const detail::Reply& reply) noexcept {
        if (reply.text.starts_with("# Replication")) return true;
        const auto is_text = [](const detail::Reply& one) { return one.kind == detail::Reply::Kind::text; };
        return reply.elements.size() == 2 &&
               std::all_of(reply.elements.begin(), reply.elements.end(), is_text);
    }

    /// "message", channel, payload.
    static void take_message(const redisReply& reply, std::size_t node, detail::TransportEvents& events) {
        if (reply.type != REDIS_REPLY_ARRAY || reply.elements != 3 || reply.element[2]->str == nullptr)
            return;
        events.on_message(node, text_of(*reply.element[2]));
    }

    // ---- ending ------------------------------------------------------------------------------------

    void fail(Reason reason, std::size_t node, detail::TransportEvents& events) {
        fault_ = std::move(reason);
        end_stream();
        tell_down(node, events);
    }

    void tell_down(std::size_t node, detail::TransportEvents& events) {
        if (is_subscription()) return;
        const Reason reason = fault_;  // what this decides may connect anew at once, and note another fault
        events.on_down(node, {reason.vote, reason.text, reason.cause});
    }

    void end_stream() {
        backoff_.on_end(up_since_, now(), has_answered_);
        close_stream();
    }

    void close_stream() noexcept {
        ++stream_serial_;
        stream_.reset();
        traffic_.clear();
        has_answered_ = false;
        refusal_.clear();
        is_held_ = false;
    }

    std::string name_;
    Route<System> route_;
    Backoff backoff_;
    bool is_wanted_;  ///< poll() is to connect by itself

    std::optional<Attempt> attempt_;
    std::uint64_t attempt_serial_ = 0;
    std::uint64_t watched_attempt_ = 0;  ///< the one that poll was asked about
    Reason fault_{Vote::unreachable, "not connected yet"};

    std::optional<Stream<typename System::ByteStream>> stream_;
    std::uint64_t stream_serial_ = 0;  ///< a new one with every beginning and end
    std::uint64_t watched_stream_ = 0;
    SteadyTime up_since_{};
    Traffic traffic_;
    bool has_answered_ = false;  ///< a request, on this stream
    bool has_spoken_ = false;    ///< the node, on this stream or before it
    std::string refusal_;        ///< its first reply, where that is an error and the last one too
    std::vector<detail::Reply> elements_;

    detail::NodeInfo info_;  ///< of the stream

    // of a node that is found through sentinels
    std::optional<MasterWatch<System>> watch_;
    bool is_sentinel_watched_ = false;  ///< poll was asked about it
    bool is_held_ = false;              ///< the stream is used when a sentinel has confirmed it
};

}}}  // namespace redlock::hiredis
