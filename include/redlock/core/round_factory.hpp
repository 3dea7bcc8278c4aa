// SPDX-License-Identifier: Apache-2.0
// The rounds of the algorithm: for each of its steps the command, the deadline, and what the round needs.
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
#include "redlock/core/fences.hpp"
#include "redlock/core/lease.hpp"
#include "redlock/core/owner.hpp"
#include "redlock/core/quorum.hpp"
#include "redlock/engine/engine.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// What an attempt asks for.
struct Attempt {
    std::chrono::milliseconds ttl;
    std::optional<std::size_t>
        arbiter{};  ///< the node that is asked first, and the others when it has granted
    /// Fencing numbers: one for the holder, and one for each to whom the lease may be passed on.
    std::int64_t numbers = 1;
    bool is_last = false;    ///< no attempt follows, so this one resolves a split vote itself
    bool by_script = false;  ///< see acquire_command()
};

/// When an attempt must be over, and how long it took.
template <class TimePoint>
struct AttemptTiming {
    TimePoint latest;      ///< by then it is decided, unless connections had to be made first
    TimePoint connect_by;  ///< until then it waits for connections; the time to `latest` begins after that
    std::chrono::nanoseconds took{0};
};

/// Whether a node has no key of the lease: it said so to the extension or, too late for it, to the one
/// before.
[[nodiscard]] inline bool lacks_key(const std::vector<Ballot>& extension, const Votes* before,
                                    std::size_t node) noexcept {
    const Vote vote = extension[node].vote;
    if (vote == Vote::pending) return before != nullptr && before->ballots[node].vote == Vote::absent;
    return vote == Vote::absent;
}

/// Thread-safe, but for reports().
template <class Transport, class Clock>
class RoundFactory {
   public:
    using EngineType = Engine<Transport, Clock>;
    using TimePoint = typename Clock::time_point;
    using RoundPtr = typename EngineType::RoundPtr;
    using LeaseType = Lease<TimePoint>;
    using KeyRecordsPtr = Ref<KeyRecords<TimePoint>>;

    explicit RoundFactory(EngineType& engine) : engine_{engine} {}

    [[nodiscard]] TimePoint end_of(TimePoint started) const {
        return started + engine_.options().node_timeout;
    }

    /// A new one for every attempt: the late release of one must not free another.
    [[nodiscard]] Token fresh_token() const {
        std::array<unsigned char, Token::byte_count> bytes{};  // [6]
        engine_.transport().random(bytes);
        return Token{bytes, owner_};
    }

    void note_fences(const Fences& fences) noexcept { highest_fence_.note(fences); }

    /// Put off where connections are worth waiting for.
    [[nodiscard]] RoundPtr acquire(const Claim& claim, const Token& token, const Attempt& attempt,
                                   const AttemptTiming<TimePoint>& timing) const {
        const Options& options = engine_.options();
        const std::chrono::milliseconds ttl = attempt.ttl;
        const TimePoint started = engine_.now();  // [8] before the first byte is sent
        const std::int64_t wall_us = engine_.wall_us();
        const std::int64_t proposal = highest_fence_.proposal(wall_us, attempt.numbers);
        const Fences proposals(claim.counters.size(), proposal);
        const FenceRequest fence{counter_ttl(), proposals, attempt.numbers,
                                 proposal == wall_us ? renewed_since(wall_us) : FenceRequest::never};
        const auto limit =
            std::min<std::chrono::nanoseconds>(options.node_timeout, validity_of(ttl, {}, options));
        RoundPtr round = engine_.make_round(acquire_command(claim, token, ttl, fence, attempt.by_script),
                                            started, first_of(started + limit, timing.latest));
        round->arbiter = attempt.arbiter;
        round->wants_holder = attempt.is_last;
        ask_to_keep(*round, ttl);
        round->keys = new_records();
        if (started < timing.connect_by) round->if_unconnected = IfUnconnected::defer;
        return round;
    }

    [[nodiscard]] RoundPtr probe(const Claim& claim, TimePoint deadline) const {
        RoundPtr round = engine_.make_round(probe_command(claim), engine_.now(), deadline);
        round->wants_holder = true;
        return round;
    }

    /// Writes values that no counter is above back to the nodes that granted smaller ones. It is part of the
    /// attempt, and has the same deadline.
    [[nodiscard]] RoundPtr commit(const Claim& claim, const Token& token, const Round<TimePoint>& granted,
                                  const Fences& fences, bool above = false) const {
        Command command = commit_command(claim, token, counter_ttl(), fences, above);
        RoundPtr commit = engine_.make_round(std::move(command), granted.started, granted.deadline);
        for (std::size_t i = 0; i < granted.ballots.size(); ++i) {
            Ballot known = known_commit_vote(granted.ballots[i], fences);
            if (known.vote == Vote::pending) continue;
            commit->settle(i, known.vote);
            commit->ballots[i] = std::move(known);
        }
        return commit;
    }

    [[nodiscard]] RoundPtr extend(const LeaseType& lease, const Extension<TimePoint>& extension) const {
        RoundPtr round = hold(Command::Kind::extend, lease, extension.ttl, extension.is_sooner);
        round->deadline = first_of(extension.latest, extension.until);
        round->wants_no = true;
        return round;
    }

    /// For the nodes that lack the key while a quorum holds it, as that quorum has just said. `before`: the
    /// votes on the extension before, if there was one. Null: no node lacks it.
    [[nodiscard]] RoundPtr put_back(const LeaseType& lease, const Round<TimePoint>& extension,
                                    const Votes* before, std::chrono::milliseconds ttl) const {
        RoundPtr round;
        for (std::size_t i = 0; i < engine_.size(); ++i) {
            if (round || !lacks_key(extension.ballots, before, i)) continue;
            round = hold(Command::Kind::put_back, lease, ttl, false);
        }
        for (std::size_t i = 0; round && i < engine_.size(); ++i) {
            if (!lacks_key(extension.ballots, before, i)) round->settle(i, Vote::denied);
        }
        return round;
    }

    [[nodiscard]] RoundPtr release(const Claim& claim, const Token& token, KeyRecordsPtr keys,
                                   TimePoint started) const {
        RoundPtr round = engine_.make_round(release_command(claim, token), started, end_of(started));
        round->keys = std::move(keys);
        return round;
    }

    /// Of a token that another held: new fencing tokens for it.
    [[nodiscard]] RoundPtr adopt(const Claim& claim, const Token& token) const {
        const TimePoint started = engine_.now();
        const Fences proposals(claim.counters.size(), highest_fence_.proposal(engine_.wall_us(), 1));
        return engine_.make_round(adopt_command(claim, token, counter_ttl(), proposals), started,
                                  end_of(started));
    }

    /// Of a token that another held: its first extension here.
    [[nodiscard]] RoundPtr extend_adopted(const Claim& claim, const Token& token,
                                          std::chrono::milliseconds ttl, const Fences& fences) const {
        const TimePoint started = engine_.now();
        RoundPtr round =
            engine_.make_round(hold_command(Command::Kind::extend, claim, token, ttl, counter_ttl(), fences),
                               started, end_of(started));
        round->wants_no = true;
        ask_to_keep(*round, ttl);
        round->keys = new_records();
        return round;
    }

    [[nodiscard]] RoundPtr peek(const std::string& resource) const {
        const std::string counter = fence_key(resource, engine_.options().fence_suffix);
        const TimePoint started = engine_.now();
        RoundPtr round =
            engine_.make_round(peek_command({&resource, 1}, {&counter, 1}), started, end_of(started));
        round->wants_all = true;
        return round;
    }

    /// What each node said in a round, as of now. In the driver's turn only.
    [[nodiscard]] std::vector<NodeReport> reports(const std::vector<Ballot>& ballots) const {
        std::vector<NodeReport> list(engine_.size());
        for (std::size_t i = 0; i < list.size(); ++i) {
            const Ballot& ballot = ballots[i];
            list[i] = {std::string{engine_.transport().endpoint(i)}, ballot.vote, ballot.text,
                       ballot.latency};
        }
        return list;
    }

   private:
    /// The counters' ttl is not renewed with each use, but by the first acquire of each such period.
    [[nodiscard]] std::chrono::milliseconds renewal_period() const {
        return std::min<std::chrono::milliseconds>(engine_.options().fence_ttl / 16, std::chrono::hours{1});
    }
    [[nodiscard]] std::chrono::milliseconds counter_ttl() const {
        return engine_.options().fence_ttl + renewal_period();
    }
    /// A counter from there on was used in this period.
    [[nodiscard]] std::int64_t renewed_since(std::int64_t wall_us) const {
        return wall_us - wall_us % std::chrono::microseconds{renewal_period()}.count();
    }

    [[nodiscard]] RoundPtr hold(Command::Kind kind, const LeaseType& lease, std::chrono::milliseconds ttl,
                                bool exactly) const {
        Command command =
            hold_command(kind, *lease.claim, lease.token, ttl, counter_ttl(), lease.fences, exactly);
        RoundPtr round = engine_.make_round(std::move(command), engine_.now(), TimePoint{});
        round->keys = lease.keys;
        round->granted_by = lease.votes;
        ask_to_keep(*round, ttl);
        return round;
    }

    void ask_to_keep(Round<TimePoint>& round, std::chrono::milliseconds ttl) const {
        round.votes->drift = drift_of(ttl, engine_.options());
        round.lasts = ttl + round.votes->drift;
    }

    [[nodiscard]] KeyRecordsPtr new_records() const {
        return make_ref<KeyRecords<TimePoint>>(engine_.size());
    }

    EngineType& engine_;
    const std::string owner_ = owner_in_token(engine_.options().owner);
    HighestFence highest_fence_;
};

}}}  // namespace redlock::detail
