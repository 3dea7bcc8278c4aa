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

#include "redlock/endpoint.hpp"
#include "redlock/hiredis/backoff.hpp"
#include "redlock/hiredis/connect_attempt.hpp"
#include "redlock/hiredis/route.hpp"
#include "redlock/hiredis/sentinel/master_watch.hpp"
#include "redlock/hiredis/stream.hpp"
#include "redlock/hiredis/system.hpp"
#include "redlock/hiredis/wire.hpp"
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
    Connection(System& system, std::size_t node, Endpoint endpoint, const Options& options,
               const std::shared_ptr<typename System::WakeUp>& wake_up,
               std::shared_ptr<NodeMemory<System>> memory = std::make_shared<NodeMemory<System>>(),
               std::string channel = {})
        : node_{node},
          name_{endpoint.display()},
          route_{system, std::move(endpoint), options, wake_up, std::move(channel), std::move(memory)},
          backoff_{options.reconnect_min, options.reconnect_max, system.now()},
          is_wanted_{is_subscription()},
          silence_limit_{
              std::max<std::chrono::milliseconds>(std::chrono::seconds{2}, 10 * options.node_timeout)} {
        if (route_.sentinels) watch_.emplace(*route_.sentinels, options.connect_timeout);
    }

    [[nodiscard]] const std::string& name() const noexcept { return name_; }
    [[nodiscard]] const Route<System>& route() const noexcept { return route_; }
    [[nodiscard]] bool is_up() const noexcept { return stream_ != nullptr; }
    [[nodiscard]] detail::Fault fault() const noexcept { return fault_.view(); }
    [[nodiscard]] bool is_promising() const noexcept {
        return is_held_ || (attempt_ && !stream_ && backoff_.is_clear());
    }

    void drop(const detail::Fault& fault) {
        fault_.set(fault);
        attempt_.reset();
        close_stream();
        route_.on_useless();
        backoff_.grow(now());
    }

    void keep_trying(bool is_wanted) noexcept { is_wanted_ = is_wanted; }

    /// Begins to connect where there is no connection, unless the backoff forbids it.
    detail::Sent connect() {
        if (stream_ && (has_ended_idle() || needs_new_login())) end_stream();
        if (is_held_) return detail::Sent::connecting;
        if (stream_) return watch_ ? confirm_master() : detail::Sent::accepted;
        if (!attempt_ && now() >= next_try()) begin_attempt();
        return attempt_ ? detail::Sent::connecting : detail::Sent::down;
    }

    detail::Sent send(std::string_view request) {
        if (!stream_) return connect();
        stream_->out().append(request);
        if (unanswered_++ == 0) asked_at_ = now();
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
        watched.push_back(stream_ ? stream_->interest() : pollfd{-1, 0, 0});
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
    void advance(const pollfd* ready, detail::TransportEvents& events) {
        if (stream_ && watched_stream_ == stream_serial_ &&
            ((ready[0].revents & ~POLLOUT) != 0 || stream_->is_broken())) {
            receive(events);
        }
        if (!stream_ && !attempt_) return;
        const SteadyTime when = now();
        if (attempt_) {
            advance_attempt(watched_attempt_ == attempt_serial_ ? ready[1].revents : short{0}, when, events);
        } else {
            check_silence(when);
            if (is_watching())
                advance_watch(is_sentinel_watched_ ? ready[1].revents : short{0}, when, events);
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
    using Next = ReplyReader::Next;
    using Stage = typename ConnectAttempt<System>::Stage;

    [[nodiscard]] SteadyTime now() const { return route_.system.now(); }
    [[nodiscard]] bool is_subscription() const noexcept { return !route_.channel.empty(); }

    /// Nothing is begun before. A subscription that was refused is of no use for a while.
    [[nodiscard]] SteadyTime next_try() const noexcept {
        if (!is_subscription()) return backoff_.until();
        return std::max(backoff_.until(), route_.memory->refusals.until(Refusals::Question::subscribe));
    }

    // ---- idle --------------------------------------------------------------------------------------

    [[nodiscard]] bool has_requests() const noexcept { return unanswered_ > login_replies_; }
    [[nodiscard]] bool is_idle() const noexcept {
        return !is_subscription() && !has_requests() && !stream_->has_unwritten();
    }

    /// Detects an idle timeout or a restart of the server before it costs the next round a vote.
    [[nodiscard]] bool has_ended_idle() {
        constexpr auto recently = std::chrono::milliseconds{5};
        return is_idle() && now() - heard_at_ >= recently && stream_->has_news() && !drain_login_replies();
    }

    /// A node that refused to report its run ID may allow it by now. Only a new login can find out.
    [[nodiscard]] bool needs_new_login() const {
        return is_idle() && detail::needs_run_id(route_.options) && info_.run_id.empty() &&
               now() - up_since_ >= route_.options.reconnect_max;
    }

    /// Reads an idle stream. Returns false and sets the fault if it holds anything but replies to the login.
    [[nodiscard]] bool drain_login_replies() {
        Received::Kind received = stream_->receive();
        for (; received == Received::Kind::bytes; received = stream_->receive()) {
            heard_at_ = now();
            const redisReply* reply = nullptr;
            for (auto next = stream_->next(reply); next != Next::none; next = stream_->next(reply)) {
                if (next == Next::reply && take_login_reply()) continue;
                note_bad_reply(next, reply);
                return false;
            }
        }
        if (received == Received::Kind::end) fault_.set({Vote::unreachable, closed_by_node});
        return received == Received::Kind::nothing;
    }

    // ---- attempts ----------------------------------------------------------------------------------

    void begin_attempt() {
        ++attempt_serial_;
        if (watch_) watch_->suspend();
        attempt_.emplace(route_);
        if (attempt_->stage() == Stage::failed) end_attempt();
    }

    void end_attempt() {
        if (!stream_) fault_.set(attempt_->fault());
        attempt_.reset();
        backoff_.grow(now());
    }

    void advance_attempt(short ready, SteadyTime when, detail::TransportEvents& events) {
        attempt_->advance(ready, when);
        const bool is_replaced = stream_ && watch_ && attempt_->has_other_master(watch_->followed());
        if (is_replaced && !retire_stream(master_replaced, events)) return;
        if (attempt_->stage() == Stage::ready) return come_up(events);
        if (attempt_->stage() != Stage::failed) return;
        end_attempt();
        if (!stream_) report_down(events);
    }

    void come_up(detail::TransportEvents& events) {
        if (stream_) {  // it was silent, and the new one replaces it
            const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(now() - silent_since());
            if (!retire_stream({Vote::timeout, detail::joined({"no answer for ", seconds.count(), " s"})},
                               events))
                return;
        }
        info_ = attempt_->info();
        up_since_ = heard_at_ = asked_at_ = now();
        unanswered_ = login_replies_ = attempt_->login().trailing_replies();
        has_spoken_ = attempt_->login().was_answered();
        route_.former.add(attempt_->login().identity());
        route_.addresses.on_success();
        stream_ = attempt_->take_stream();
        attempt_.reset();
        const std::uint64_t serial = ++stream_serial_;
        if (watch_) watch_->begin(up_since_);
        if (!is_subscription()) events.on_up(node_, info_);
        if (stream_serial_ != serial || !take_replies(events)) return;
        stream_->flush();
    }

    // ---- sentinels ---------------------------------------------------------------------------------

    [[nodiscard]] bool is_watching() const noexcept { return watch_ && stream_ && !attempt_; }

    /// If no thread has run the I/O for a while, the server may have stopped being the master. Requests are
    /// then
    /// held back, as during a connect, until a sentinel answers or all have failed to. Callers must wait for
    /// that: if they only retried, no thread would read the answer.
    detail::Sent confirm_master() {
        if (is_subscription() || !watch_->is_stale(now())) return detail::Sent::accepted;
        is_held_ = is_watching();
        if (is_held_) {
            watch_->ask(now());
            return detail::Sent::connecting;
        }
        fault_.set(master_unconfirmed);
        return detail::Sent::down;
    }

    void advance_watch(short ready, SteadyTime when, detail::TransportEvents& events) {
        const MasterState state = watch_->advance(ready, when);
        if (state == MasterState::unknown) return;
        const bool was_held = std::exchange(is_held_, false);
        if (state == MasterState::same) {
            if (info_.promotion) info_.promotion->clear();  // the engine may know a later one
            if (was_held) events.on_up(node_, info_);
            if (stream_) stream_->flush();
            return;
        }
        if (!was_held || has_requests()) return static_cast<void>(retire_stream(master_replaced, events));
        close_stream();
        begin_attempt();
        if (!attempt_) report_down(events);
    }

    // ---- silence -----------------------------------------------------------------------------------

    [[nodiscard]] SteadyTime silent_since() const noexcept { return std::max(heard_at_, asked_at_); }

    /// Until when the silence of the stream needs no action (R19).
    [[nodiscard]] std::optional<SteadyTime> silent_until() const noexcept {
        if (unanswered_ > 0) return std::max(silent_since() + silence_limit_, backoff_.until());
        if (is_subscription()) return heard_at_ + silence_limit_;
        return std::nullopt;
    }

    /// Makes a second connection beside the stream, which stays in use: it may only be slow. On a
    /// subscription a request is sent first that every subscriber may send and the server is sure to answer.
    void check_silence(SteadyTime when) {
        const auto until = silent_until();
        if (!until || when < *until) return;
        if (unanswered_ > 0) return begin_attempt();
        stream_->out().append_command({"SUBSCRIBE", route_.channel});
        stream_->flush();
        unanswered_ = 1;
        asked_at_ = when;
    }

    void note_sign_of_life() {
        heard_at_ = now();
        // The attempt is not needed any more, unless it has ended the stream at the server already.
        if (attempt_ && !attempt_->has_ended_previous()) attempt_.reset();
        if (!is_subscription()) return;
        unanswered_ = login_replies_ = 0;
        note_answer();
    }

    void note_answer() {
        has_answered_ = true;
        backoff_.on_answer(up_since_, heard_at_);
    }

    // ---- reading -----------------------------------------------------------------------------------

    void receive(detail::TransportEvents& events) {
        do {
            const Received::Kind received = stream_->receive();
            if (received == Received::Kind::nothing) break;
            if (received == Received::Kind::end) return on_closed(stream_->error(), events);
            note_sign_of_life();
            if (!take_replies(events)) return;
        } while (stream_->may_hold_more());
        if (stream_->is_broken()) on_closed(closed_by_node, events);
    }

    /// A server that takes no more clients says so in the first reply, and nothing after it (R29). Requests
    /// that were sent may have run.
    void on_closed(std::string_view error, detail::TransportEvents& events) {
        fault_.set({Vote::unreachable, refusal_.empty() ? error : refusal_});
        end_stream();
        report_down(events);
    }

    /// False: the stream has ended meanwhile.
    bool take_replies(detail::TransportEvents& events) {
        const std::uint64_t serial = stream_serial_;
        const redisReply* reply = nullptr;
        while (stream_serial_ == serial) {
            const Next next = stream_->next(reply);
            if (next == Next::none) return true;
            if (next == Next::malformed || (!is_subscription() && unanswered_ == 0)) {
                note_bad_reply(next, reply);
                end_stream();
                report_down(events);
            } else if (is_subscription()) {
                // A notice is ["message", channel, payload].
                const bool is_message = reply->type == REDIS_REPLY_ARRAY && reply->elements == 3;
                if (is_message && reply->element[2]->str != nullptr)
                    events.on_message(node_, text_of(*reply->element[2]));
            } else if (!take_login_reply()) {
                take_answer(*reply, events);
            }
        }
        return false;
    }

    /// Returns true if the reply just read belongs to the login, and counts it.
    [[nodiscard]] bool take_login_reply() noexcept {
        if (login_replies_ == 0) return false;
        --login_replies_;
        --unanswered_;
        return true;
    }

    void take_answer(const redisReply& reply, detail::TransportEvents& events) {
        --unanswered_;
        detail::Reply plain = plain_of(reply, elements_);
        refusal_.clear();
        const bool is_first = !std::exchange(has_spoken_, true);
        if (plain.kind != detail::Reply::Kind::error) {
            if (!is_time_or_role(plain)) note_answer();
            return events.on_reply(node_, plain);
        }
        const auto secrets = route_.credentials.secrets();
        plain.secrets = secrets;
        if (is_first) refusal_ = route_.credentials.scrubbed(plain.text);
        events.on_reply(node_, plain);
    }

    /// Sets the fault for a reply that is malformed or answers no request.
    void note_bad_reply(Next next, const redisReply* reply) {
        if (next == Next::malformed) return fault_.set({Vote::refused, stream_->error()});
        if (reply->type != REDIS_REPLY_ERROR) return fault_.set({Vote::refused, unexpected_reply});
        fault_.set({Vote::refused, route_.credentials.scrubbed(text_of(*reply))});
    }

    // ---- ending ------------------------------------------------------------------------------------

    /// Closes the stream without a backoff and reports that. Returns true if the current attempt is still
    /// running.
    bool retire_stream(const detail::Fault& fault, detail::TransportEvents& events) {
        fault_.set(fault);
        close_stream();
        const std::uint64_t serial = attempt_serial_;
        report_down(events);
        return attempt_ && attempt_serial_ == serial;
    }

    void report_down(detail::TransportEvents& events) {
        if (is_subscription()) return;
        const StoredFault fault = fault_;  // the receiver may reconnect at once and overwrite fault_
        events.on_down(node_, fault.view());
    }

    void end_stream() {
        backoff_.on_end(up_since_, now(), has_answered_);
        close_stream();
    }

    void close_stream() noexcept {
        ++stream_serial_;
        stream_.reset();
        unanswered_ = login_replies_ = 0;
        has_answered_ = false;
        refusal_.clear();
        is_held_ = false;
    }

    std::size_t node_;
    std::string name_;
    Route<System> route_;
    Backoff backoff_;
    bool is_wanted_;  ///< poll() is to connect by itself

    std::optional<ConnectAttempt<System>> attempt_;
    std::uint64_t attempt_serial_ = 0;
    std::uint64_t watched_attempt_ = 0;  ///< the one that poll was asked about
    StoredFault fault_{Vote::unreachable, "not connected yet"};

    std::unique_ptr<Stream<typename System::ByteStream>> stream_;
    std::uint64_t stream_serial_ = 0;  ///< a new one with every beginning and end
    std::uint64_t watched_stream_ = 0;
    SteadyTime up_since_{};
    std::chrono::milliseconds silence_limit_;  ///< a stream that is silent for longer may be dead (R19)
    SteadyTime heard_at_{};                    ///< when the last bytes arrived
    SteadyTime asked_at_{};                    ///< when unanswered_ last rose from zero
    std::size_t unanswered_ = 0;               ///< requests in flight
    std::size_t login_replies_ = 0;            ///< how many of them are the login's; their replies come first
    bool has_answered_ = false;                ///< a request, on this stream
    bool has_spoken_ = false;                  ///< the node, on this stream or before it
    std::string refusal_;  ///< its first reply, where that is an error and the last one too
    std::vector<detail::Reply> elements_;

    detail::NodeInfo info_;  ///< of the stream

    std::optional<MasterWatch<System>> watch_;  ///< set if the node is found through sentinels
    bool is_sentinel_watched_ = false;          ///< poll was asked about it
    bool is_held_ = false;                      ///< the stream is used when a sentinel has confirmed it
};

}}}  // namespace redlock::hiredis
