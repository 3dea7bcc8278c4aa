// SPDX-License-Identifier: Apache-2.0
// Checks that the seeds still regard the connected server as the master.
#pragma once

#include <poll.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/transport/discovery/discovery.hpp"
#include "redlock/detail/transport/system.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

enum class MasterState : std::uint8_t {
    unknown,  ///< no query has just ended
    same,     ///< the seeds name the same master, or none of them answered
    replaced,
};

/// Queries the seeds periodically while the master is connected. A master that is cut off from them keeps
/// answering, so nothing else reveals that it has been replaced.
template <class System>
class MasterWatch {
   public:
    MasterWatch(Discovery<System>& discovery, std::chrono::milliseconds connect_timeout)
        : discovery_{discovery},
          time_limit_{std::min<std::chrono::milliseconds>(connect_timeout, interval)} {}

    /// Call after connecting to the master that the seeds have just named.
    void begin(SteadyTime when, const NodeInfo& info) {
        run_id_ = discovery_.is_cluster() ? "" : info.run_id;  // the login has identified a member
        is_identified_ = info.is_identified;
        is_doubted_ = is_resting_ = false;
        began_ = when;
        followed_ = *discovery_.master();
        confirm(when);
    }

    [[nodiscard]] const Master& followed() const noexcept { return followed_; }

    /// replaced() says why the connection ends, and unconfirmed() why it cannot be used yet.
    [[nodiscard]] Fault replaced() const noexcept {
        return {Vote::unreachable, discovery_.is_cluster()
                                       ? "the slot has another master, or another epoch"
                                       : "the sentinels name another master, or there was a failover"};
    }
    [[nodiscard]] Fault unconfirmed() const noexcept {
        return {Vote::unreachable, discovery_.is_cluster()
                                       ? "waiting for a seed to confirm that it still has the slot"
                                       : "waiting for a sentinel to confirm that it is still the master"};
    }

    /// Returns true if the last answer is too old for the master to vote without a new query. If no seed
    /// answers, the master is held back only for the length of that query.
    [[nodiscard]] bool is_stale(SteadyTime when) const noexcept {
        REDLOCK_MARK("doubt_holds_requests", when <= fresh_until_ && is_doubted_ && when >= ask_at_);
        return when > fresh_until_ || ((is_doubted_ || !is_identified_) && when >= ask_at_);
    }

    /// Starts a query, unless one is in progress. If that one has timed out while no thread was polling, it
    /// says nothing about the seeds, and starts again.
    void ask(SteadyTime when) {
        if (!discovery_.is_asking() || when > asks_until_) {
            if (is_doubted_) discovery_.on_useless(followed_);
            asks_until_ = when + time_limit_;
            discovery_.ask(asks_until_, Discovery<System>::Purpose::watch);
        }
        is_asked_ = true;
    }

    /// Call if the master seems to be cut off. Requests then wait for the next query. That query may need new
    /// connections, so a thread that only makes short calls would not finish it otherwise.
    void doubt() noexcept { is_doubted_ = true; }

    /// Call when a connect starts, which queries the seeds itself.
    void suspend() noexcept { is_asked_ = false; }

    /// If a query is overdue, the client is idle. The query is then put off until a request needs it (R64).
    void rest(SteadyTime when) noexcept { is_resting_ = !is_asked_ && when >= ask_at_; }
    void end_rest() noexcept { is_resting_ = false; }
    [[nodiscard]] bool is_resting() const noexcept { return is_resting_; }

    // ---- for poll ----------------------------------------------------------------------------------

    void prepare(SteadyTime when) {
        if (!is_asked_ && !is_resting_ && when >= ask_at_) ask(when);
        discovery_.flush();
    }
    [[nodiscard]] SteadyTime deadline() const noexcept {
        return discovery_.is_asking() ? discovery_.deadline() : ask_at_;
    }

    [[nodiscard]] MasterState advance(short ready, SteadyTime when) {
        discovery_.advance(ready, when);
        if (!is_asked_ || discovery_.is_asking()) return MasterState::unknown;
        is_doubted_ = false;
        const auto& master = discovery_.master();
        if (master && followed_.is_replaced_by(*master)) return MasterState::replaced;
        if (master && master->excludes(run_id_) && when - began_ > Master::identity_lag)
            return MasterState::replaced;
        // The sentinels no longer exclude this process. Only a new login can give it its full vote.
        if (master && !is_identified_ && !master->excludes(run_id_)) return MasterState::replaced;
        if (master) {
            confirm(when);
        } else {
            is_asked_ = false;
            ask_at_ = when + interval;
            fresh_until_ = ask_at_ + freshness;
        }
        return MasterState::same;
    }

   private:
    static constexpr auto interval = std::chrono::seconds{1};
    static constexpr auto freshness = 2 * interval;  // the pause between queries, plus one query

    void confirm(SteadyTime when) {
        is_asked_ = false;
        ask_at_ = when + interval;
        fresh_until_ = discovery_.asked_at() + freshness;
    }

    Discovery<System>& discovery_;
    std::chrono::milliseconds time_limit_;  ///< per query, for all seeds together
    Master followed_;
    std::string run_id_;
    SteadyTime began_{};
    SteadyTime ask_at_{};
    SteadyTime asks_until_{};   ///< the deadline of the latest query
    SteadyTime fresh_until_{};  ///< see is_stale()
    bool is_asked_ = false;
    bool is_identified_ = true;
    bool is_doubted_ = false;
    bool is_resting_ = false;
};

}}}  // namespace redlock::detail
