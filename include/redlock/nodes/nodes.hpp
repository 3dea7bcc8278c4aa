// SPDX-License-Identifier: Apache-2.0
// All nodes: how many are connected, which one leads, and which of them are one server.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/core/key_records.hpp"
#include "redlock/core/quorum.hpp"
#include "redlock/core/round.hpp"
#include "redlock/nodes/clock_watch.hpp"
#include "redlock/nodes/eligibility.hpp"
#include "redlock/nodes/pending_releases.hpp"
#include "redlock/nodes/request_queue.hpp"
#include "redlock/nodes/transport.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// A reply that waits for the reply to role_request.
struct HeldReply {
    Reply::Kind kind{};
    std::string text;
    Answer answer;
};

/// What the engine knows of one node.
template <class TimePoint>
struct Node {
    RequestQueue<TimePoint> in_flight;  ///< handed to the transport; replies come in this order
    RequestQueue<TimePoint> waiting;    ///< for the connection that is being made
    std::size_t in_flight_unsure = 0;   ///< how many are in flight whose reply may need more, see Round
    std::optional<HeldReply> held;      ///< to the first request in flight
    PendingReleases<TimePoint> pending_releases;
    Link<TimePoint> link;
    bool is_up = false;
    bool is_duplicate = false;  ///< of another: it gets no more requests, and is dropped when idle (R24)
    std::optional<std::size_t> same_server_as;  ///< of which other it was a duplicate, last
    Scripts scripts = Scripts::by_name;
    bool loads_scripts = true;       ///< see NodeInfo
    std::uint32_t sent_by_text = 0;  ///< a bit for each script, on this connection
    Eligibility<TimePoint> eligibility;
    ClockWatch<TimePoint> clock;
    std::optional<CertificateDates> certificate;  ///< see NodeInfo

    std::string last_fault{};  ///< why its last connection ended

    [[nodiscard]] bool checks_role(const Round<TimePoint>& round) const noexcept {
        return eligibility.reports_promotions() && round.traits().checks_role;
    }

    /// In quarantine, neither a grant nor "there is no such key" counts (R25).
    template <class Clock>
    void doubt(const Round<TimePoint>& round, Answer& answer, const Clock& our_clock) const {
        const bool has_no_key = round.command.kind() == Command::Kind::peek && answer.text.empty();
        if (answer.vote != Vote::granted || !(has_no_key || round.traits().obeys_quarantine)) return;
        const auto quarantine = eligibility.quarantine(our_clock);
        if (!quarantine) return;
        answer.vote = Vote::quarantined;
        answer.text = quarantine->text();
    }

    /// A yes of a node whose clock has jumped by more than the drift since it granted the lease does not
    /// count (R35). Its no does: the key is not there.
    void doubt_clock(std::size_t i, const Round<TimePoint>& round, Answer& answer) const {
        const auto& watch = clock;
        round.ballots[i].clock_jumped = watch.jumped();
        if (!round.granted_by || answer.vote != Vote::granted) return;
        if (watch.jumped() - round.granted_by->ballots[i].clock_jumped <= round.granted_by->drift) return;
        answer.vote = Vote::refused;
        answer.text = words_of_jump(watch.last_jump()->by, watch.last_jump()->is_of_another_server);
    }
};

template <class Transport, class TimePoint>
class Nodes {
   public:
    explicit Nodes(Transport& transport) : transport_{transport}, nodes_(transport.size()) {}

    [[nodiscard]] std::size_t size() const noexcept { return nodes_.size(); }
    [[nodiscard]] Node<TimePoint>& operator[](std::size_t i) noexcept { return nodes_[i]; }
    [[nodiscard]] const Node<TimePoint>& operator[](std::size_t i) const noexcept { return nodes_[i]; }
    [[nodiscard]] auto begin() const noexcept { return nodes_.begin(); }
    [[nodiscard]] auto end() const noexcept { return nodes_.end(); }

    /// The transport does not report the end of an idle connection: it is found here, and a new one is made.
    /// One that is in use has not ended; but its server may have to be confirmed, see IsTransport.
    Sent connect(std::size_t i) {
        const bool is_in_use = nodes_[i].is_up && !nodes_[i].in_flight.empty();
        if (is_in_use && !nodes_[i].eligibility.is_replaceable())
            return Sent::accepted;  // quick: often asked
        const Sent state = transport_.connect(i);
        if (state != Sent::accepted && !is_in_use) nodes_[i].is_up = false;
        return state;
    }

    /// Whether fewer than a quorum are connected, and a quorum soon may be.
    [[nodiscard]] bool lacks_connections() {
        std::size_t connected = 0;
        std::size_t promised = 0;
        for (std::size_t i = 0; i < nodes_.size(); ++i) {
            const Sent state = connect(i);
            if (state == Sent::accepted) ++connected;
            if (state == Sent::connecting && transport_.is_promising(i)) ++promised;
        }
        const std::size_t quorum = quorum_of(nodes_.size());
        return connected < quorum && connected + promised >= quorum;
    }

    /// The node that all contenders for a resource ask first: by a hash of the resource and the server, among
    /// the nodes that are connected and vote, without those to avoid.
    template <class Clock>
    [[nodiscard]] std::optional<std::size_t> arbiter_for(std::string_view resource,
                                                         const std::vector<bool>& avoid, const Clock& clock) {
        std::optional<std::size_t> lead;
        std::uint64_t highest = 0;
        for (std::size_t i = 0; i < nodes_.size(); ++i) {
            const auto& eligibility = nodes_[i].eligibility;
            if (avoid[i] || connect(i) != Sent::accepted) continue;
            if (eligibility.quarantine(clock)) continue;
            const std::string_view name =
                eligibility.run_id().empty() ? transport_.endpoint(i) : eligibility.run_id();
            const std::uint64_t rank = hash_of(name, hash_of(resource));
            if (lead && rank <= highest) continue;
            lead = i;
            highest = rank;
        }
        return lead;
    }

    /// Another node than `i` that is up, leads to this server and does not give way already. There is none
    /// for the server 0.
    [[nodiscard]] std::optional<std::size_t> other_at(std::uint64_t server, std::size_t i) const {
        for (std::size_t other = 0; other < nodes_.size(); ++other) {
            const auto& node = nodes_[other];
            const bool is_same = node.is_up && !node.is_duplicate && node.eligibility.server() == server;
            if (server != 0 && other != i && is_same) return other;
        }
        return std::nullopt;
    }

    /// Whether the round went to this node's server already, by way of another node. That one is down since:
    /// else this one would not be up.
    [[nodiscard]] bool has_asked_server(const Round<TimePoint>& round, std::size_t i) const {
        const std::uint64_t server = nodes_[i].eligibility.server();
        if (server == 0) return false;
        for (std::size_t other = 0; other < nodes_.size(); ++other) {
            if (other != i && round.ballots[other].server == server) return true;
        }
        return false;
    }

   private:
    Transport& transport_;
    std::vector<Node<TimePoint>> nodes_;
};

}}}  // namespace redlock::detail
