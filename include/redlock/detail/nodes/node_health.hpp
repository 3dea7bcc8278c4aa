// SPDX-License-Identifier: Apache-2.0
// Decides when a node's fault begins and ends, for the operator's log (R78).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/growing_delay.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/nodes/context.hpp"
#include "redlock/detail/nodes/eligibility.hpp"
#include "redlock/detail/nodes/node_owner.hpp"
#include "redlock/detail/nodes/patience.hpp"
#include "redlock/detail/nodes/remedies.hpp"
#include "redlock/detail/nodes/request_queue.hpp"
#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/protocol/errors.hpp"
#include "redlock/events.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// Posts one node's NodeHealthEvents. A fault ends when the node does what it had failed to do. No request
/// or vote depends on this class. Driver only.
class NodeHealth {
   public:
    NodeHealth(const Context& context, const NodeOwner& owner, const Eligibility& eligibility,
               std::size_t index)
        : context_{context}, owner_{owner}, eligibility_{eligibility}, index_{index} {}

    void on_login() {
        silent_since_.reset();
        if (std::exchange(server_, eligibility_.server()) != eligibility_.server()) {
            if (state_ == State::healthy) report(State::healthy);
            needed_ = Proof::none;
            calm_at_.reset();
        }
        if (context_.options().ask_nodes) prove(Proof::reply);  // otherwise a login may send nothing
        settle();
    }

    void on_connect_failed(const Fault& fault) {
        State state = state_for(fault);
        if (fault.vote == Vote::timeout) {
            if (!silent_since_) silent_since_ = context_.now() + -context_.options().connect_timeout;
            if (is_absent() || !has_passed(*silent_since_ + silence_limit(), context_.now())) return;
            if (fault.cause == Cause::silent_login) state = State::hung;
        }
        calm_at_.reset();
        fail(state, Proof::reply, fault);
    }

    /// Proxies, failovers and R19 end the connections of healthy nodes. So the next connect decides, unless
    /// this is the second connection in a row that has ended with a lock's request in flight.
    void on_connection_lost(const Fault& fault, const RequestQueue& in_flight) {
        silent_since_.reset();
        if (fault.vote == Vote::refused) return fail(State::refusing, Proof::extension, fault);
        if (!in_flight.has_waited({}, context_.now()) || std::exchange(has_voted_, false)) return;
        fail(fault.vote == Vote::timeout ? State::hung : State::down, Proof::vote, fault);
    }

    void on_answer(const Command& command, const Ballot& answer) {
        silent_since_.reset();
        const Proof at_best = proof_in_yes(command);
        if (at_best >= Proof::vote) has_voted_ = true;
        prove(answer.vote == Vote::granted ? at_best : std::min(at_best, Proof::vote));
        if (answer.vote == Vote::refused && at_best > Proof::vote && is_about_node(answer.text))
            on_refusal(at_best, answer.text);
    }

    /// Call it after each poll while the node is connected. The replies up to `read_until` have been read,
    /// so a pause of this process does not count as silence.
    void on_polled(const RequestQueue& in_flight, std::chrono::nanoseconds round_trip, TimePoint read_until) {
        round_trip_ = round_trip;
        if (in_flight.empty()) silent_since_.reset();
        if (!in_flight.empty() && !silent_since_) on_asked();
        // Only now is the request certainly written, so the node gets at least one more round time.
        if (silent_since_ && !std::exchange(is_written_, true)) {
            const auto round_time = Patience{}.round_time(round_trip, context_.options());
            silent_since_ = last_of(*silent_since_, context_.now() + (round_time - silence_limit()));
        }
        if (const auto due = hangs_at(); due && has_passed(*due, read_until)) {
            const auto limit = std::chrono::floor<std::chrono::milliseconds>(silence_limit());
            calm_at_.reset();
            fail(State::hung, Proof::reply,
                 {Vote::timeout, joined({"no answer for ", limit.count(), " ms"})});
        }
        settle();
    }

    /// Call it if the node gets a request while it owes no answer.
    void on_asked() {
        silent_since_ = context_.now();
        is_written_ = false;
    }

    /// Returns when a connected node needs on_polled(), if it stays silent.
    [[nodiscard]] std::optional<TimePoint> hangs_at() const noexcept {
        if (!silent_since_ || is_absent()) return std::nullopt;
        return *silent_since_ + silence_limit();
    }

   private:
    using State = NodeHealthEvent::State;

    /// What a node has shown that it can do. Each includes those before it: a proxy without its server may
    /// reply, a replica denies, and a full node extends.
    enum class Proof : std::uint8_t { none, reply, vote, extension, grant };

    /// A nearly full node grants and refuses by turns, so its fault lasts this long after the last refusal.
    static constexpr GrowingDelay calm_time{std::chrono::seconds{2}, std::chrono::minutes{1}, 4};

    [[nodiscard]] static Proof proof_in_yes(const Command& command) noexcept {
        switch (command.kind()) {
            case Command::Kind::acquire:
            case Command::Kind::restore: return Proof::grant;
            case Command::Kind::extend: return Proof::extension;
            default: return command.script() != nullptr ? Proof::vote : Proof::reply;
        }
    }

    /// A server that loads its data is still restarting.
    [[nodiscard]] static State state_for(const Fault& fault) {
        return fault.vote == Vote::refused && !has_code(fault.text, "LOADING") ? State::refusing
                                                                               : State::down;
    }

    [[nodiscard]] bool is_absent() const noexcept { return state_ == State::down || state_ == State::hung; }

    [[nodiscard]] std::chrono::nanoseconds silence_limit() const noexcept {
        return std::max(Patience{.uses_long_timeout = true}.for_quorum({}, context_.options()),
                        2 * round_trip_);
    }

    void on_refusal(Proof refused, std::string_view error) {
        const TimePoint now = context_.now();
        if (state_ != State::refusing) {
            refusals_.on_failure(now);
            report(State::refusing, error, request_remedy(error, endpoint()));
        }
        const bool may_spare_extensions = has_code(error, "OOM") || is_lasting_refusal(error);
        needed_ = std::max(needed_, may_spare_extensions ? refused : Proof::extension);
        calm_at_ = now + calm_time.after(refusals_.flaps(now));
        refusals_.steady_from(*calm_at_);
    }

    /// Connects may fail in different ways by turns, so each state is reported once until the fault ends.
    void fail(State state, Proof needed, const Fault& fault) {
        needed_ = needed;
        silent_since_.reset();
        const unsigned bit = 1U << static_cast<unsigned>(state);
        if ((std::exchange(reported_, reported_ | bit) & bit) != 0) return;
        report(state, fault.text, connection_remedy(fault, endpoint()));
    }

    void prove(Proof proof) noexcept {
        if (proof >= needed_) needed_ = Proof::none;
    }

    /// Ends a fault that is over, and follows the quarantine.
    void settle() {
        if (needed_ != Proof::none || (calm_at_ && !has_passed(*calm_at_, context_.now()))) return;
        calm_at_.reset();
        reported_ = 0;
        const auto quarantine = eligibility_.quarantine(context_.clock());
        if (!quarantine || (quarantine->is_for_mark && !owner_.knows_quorum())) {
            if (state_ != State::healthy) report(State::healthy);
        } else if (state_ != State::quarantined) {
            report(State::quarantined, quarantine->text(),
                   quarantine->left.count() > 0 ? "wait, and keep the other nodes running" : "");
        }
    }

    void report(State state, std::string_view detail = {}, std::string_view remedy = {}) {
        const State before = std::exchange(state_, state);
        context_.events()->post(&Observer::on_node_health, [&] {
            NodeHealthEvent event;
            event.node = index_;
            event.endpoint = endpoint();
            event.detail = detail;
            event.state = state;
            event.before = before;
            event.remedy = remedy;
            return event;
        });
    }

    [[nodiscard]] std::string_view endpoint() const { return context_.transport().endpoint(index_); }

    const Context& context_;
    const NodeOwner& owner_;
    const Eligibility& eligibility_;
    const std::size_t index_;

    State state_ = State::healthy;  ///< as last reported
    unsigned reported_ = 0;         ///< a bit for each state that fail() has reported in this fault
    Proof needed_ = Proof::none;    ///< what ends the fault
    std::optional<TimePoint> calm_at_;
    FlapDamper refusals_{calm_time.longest};
    std::optional<TimePoint> silent_since_;
    bool is_written_ = false;  ///< a poll has ended since on_asked()
    std::chrono::nanoseconds round_trip_{0};
    std::optional<std::uint64_t> server_;  ///< of the last login
    bool has_voted_ = true;                ///< since a connection last ended with a request in flight
};

}}}  // namespace redlock::detail
