// SPDX-License-Identifier: Apache-2.0
// One command sent to all nodes, and its votes.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/core/command.hpp"
#include "redlock/core/key_records.hpp"
#include "redlock/core/numbers.hpp"
#include "redlock/core/quorum.hpp"
#include "redlock/core/reply.hpp"
#include "redlock/core/suspended.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/support/ref.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// What the engine has to know of a kind of command.
struct CommandTraits {
    Command::Kind kind{};
    /// It may make the keys of a lease: it is not sent any more once their release is on the way.
    bool makes_keys = false;
    /// A node that may have forgotten earlier locks must not run it (R25).
    bool obeys_quarantine = false;
    /// It deletes the keys of a lease: it stays pending until the node confirms it.
    bool is_release = false;
    /// It does no harm however late it runs.
    bool may_run_late = false;
    /// It may be sent to learn that it is refused, which says nothing new of the connection.
    bool may_be_refused = false;
    /// With a quarantine, role_request follows it (R25).
    bool checks_role = false;
};

/// One row per kind, in their order.
inline constexpr std::array<CommandTraits, 13> command_traits{{
    {.kind = Command::Kind::acquire, .makes_keys = true, .obeys_quarantine = true, .checks_role = true},
    {.kind = Command::Kind::adopt, .obeys_quarantine = true, .checks_role = true},
    {.kind = Command::Kind::commit},
    {.kind = Command::Kind::extend},
    {.kind = Command::Kind::put_back, .makes_keys = true},
    {.kind = Command::Kind::release, .is_release = true, .may_run_late = true},
    {.kind = Command::Kind::peek, .checks_role = true},
    {.kind = Command::Kind::enlist},
    {.kind = Command::Kind::delist, .may_run_late = true},
    {.kind = Command::Kind::load},
    {.kind = Command::Kind::time, .checks_role = true},
    {.kind = Command::Kind::question, .may_be_refused = true},
    {.kind = Command::Kind::probe, .obeys_quarantine = true},
}};

static_assert([] {
    for (std::size_t i = 0; i < command_traits.size(); ++i) {
        if (static_cast<std::size_t>(command_traits[i].kind) != i) return false;
    }
    return true;
}());

[[nodiscard]] constexpr const CommandTraits& traits_of(Command::Kind kind) noexcept {
    return command_traits[static_cast<std::size_t>(kind)];
}

/// What one node said in a round, and what it was sent.
struct Ballot {
    Vote vote = Vote::pending;
    bool knows_script = true;  ///< false once the script's text had to be sent
    std::uint64_t server = 0;  ///< the server that was asked, see server_of(); 0: none, or it is not known
    std::chrono::microseconds latency{0};
    /// See ClockWatch::jumped(): when the node was to be asked, and then when it answered (R35).
    std::chrono::microseconds clock_jumped{0};
    std::string text;
    Numbers values;

    /// A digest of the token that denied an acquire or a probe. The plain SET does not say.
    [[nodiscard]] std::optional<std::int64_t> holder() const noexcept {
        if (vote != Vote::denied || values.size() != 3) return std::nullopt;
        return values[2];
    }
};

/// The most denials in favour of one holder. Denials that name nobody count as one holder's.
[[nodiscard]] inline std::size_t denials_for_one(const std::vector<Ballot>& ballots) noexcept {
    std::size_t most = 0;
    for (const Ballot& one : ballots) {
        std::size_t same = 0;
        for (const Ballot& other : ballots) {
            if (other.vote == Vote::denied && other.holder() == one.holder()) ++same;
        }
        most = std::max(most, same);
    }
    return most;
}

/// Whether a quorum names one holder.
[[nodiscard]] inline bool names_holder(const std::vector<Ballot>& ballots) noexcept {
    for (const Ballot& ballot : ballots) {
        if (ballot.holder()) return denials_for_one(ballots) >= quorum_of(ballots.size());
    }
    return false;
}

/// What the nodes said, apart from the round: a lease keeps this and nothing else of it.
struct Votes final : Counted {
    explicit Votes(std::size_t node_count) : ballots(node_count) {}
    std::vector<Ballot> ballots;
    std::chrono::nanoseconds drift{0};  ///< of the lease: what clocks may differ by until it ends
    std::chrono::nanoseconds took{0};   ///< to acquire it
};

/// What becomes of a round that begins before a quorum is connected, where one soon may be (R22).
enum class IfUnconnected : std::uint8_t {
    send,   ///< it is sent to the nodes that are connected, and its deadline stands
    defer,  ///< Verdict::deferred: the caller begins anew with a fresh clock when a quorum is connected
    extend_deadline,  ///< its deadline moves back by as long as a connection may take
};

/// Votes are noted after the decision too, for the lease and for reports; the verdict stays.
template <class TimePoint>
struct Round final : Suspended<TimePoint> {
    Round(Command what, std::size_t node_count, TimePoint start, TimePoint until)
        : Suspended<TimePoint>{until, SuspendedBase::Kind::round},
          command{std::move(what)},
          started{start},
          tally{node_count},
          votes{make_ref<Votes>(node_count)} {}

    Command command;
    TimePoint started;
    Tally tally;
    const Ref<Votes> votes;
    std::vector<Ballot>& ballots = votes->ballots;
    IfUnconnected if_unconnected = IfUnconnected::send;
    std::optional<std::size_t> arbiter;  ///< the node to ask before the others; none: all at once
    bool wants_all = false;              ///< decided only when every node has voted, or by the deadline
    bool wants_no = false;               ///< where no quorum can say yes, it waits for a quorum's no (R11)
    bool wants_holder = false;  ///< if it is denied, it waits until it can tell a holder from a split (R39)
    Ref<KeyRecords<TimePoint>> keys;  ///< the keys that it makes, prolongs or deletes
    /// What the lease was granted by, where this prolongs it: a yes does not count of a node whose clock has
    /// jumped since by more than the drift (R35).
    Ref<const Votes> granted_by;
    std::chrono::nanoseconds lasts{0};  ///< how long they last at least, from when it runs

    /// Counts the vote of a node that need not be asked, before the round is sent.
    void settle(std::size_t node, Vote vote) {
        ballots[node].vote = vote;
        tally.count(vote);
    }

    /// For a lease, which keeps the votes and has no use for the values.
    void forget_values() noexcept {
        for (Ballot& ballot : ballots) ballot.values = {};
    }

    /// How long the keys may last from this answer on: an extension may find more left than it asked for.
    [[nodiscard]] std::chrono::nanoseconds lasting(const Answer& answer, const Options& options) const {
        std::chrono::nanoseconds longest = lasts;
        if (command.kind() != Command::Kind::extend) return longest;
        for (const std::int64_t left_ms : answer.values) {
            const std::chrono::milliseconds left{std::min<std::int64_t>(left_ms, longest_ttl.count())};
            longest = std::max<std::chrono::nanoseconds>(longest, left + drift_of(left, options));
        }
        return longest;
    }

    [[nodiscard]] const CommandTraits& traits() const noexcept { return traits_of(command.kind()); }

    /// Whether it would make keys whose release is on the way, or that are another's to release.
    [[nodiscard]] bool is_unwanted() const noexcept {
        return traits().makes_keys && (!keys || keys->is_unwanted);
    }

    /// Whether a reply may have something else sent though the round is decided: the script's text, or the
    /// release once more.
    [[nodiscard]] bool may_need_more() const noexcept {
        return command.script() != nullptr && (traits().may_run_late || traits().makes_keys);
    }
};

}}}  // namespace redlock::detail
