// SPDX-License-Identifier: Apache-2.0
// A cluster as one node: which member has the tag's slot, what each member believes, and how it routes keys.
//
// The node's SimNode holds the slot's keys, whichever member has them. Every key counts as one of the tag.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/hash.hpp"
#include "sim/clock.hpp"
#include "sim/deep/places.hpp"
#include "sim/node.hpp"
#include "sim/outcome.hpp"
#include "sim/random.hpp"

namespace redlock::sim::deep {

class Cluster {
   public:
    using Words = ModelRedis::Words;

    /// The URI lists all members but the last.
    static constexpr std::uint32_t member_count = Places::member_count;
    static constexpr std::string_view tag = "sim";
    /// A replaced master notices within this time that it is cut off, as with a cluster-node-timeout of 2 s.
    static constexpr std::chrono::seconds longest_zombie{4};

    /// How a move of the slot ends. The first two lose the keys that have moved.
    enum class MoveEnd : std::uint8_t { source_fails_over, target_fails_over, complete };

    Cluster(std::uint32_t index, const Wiring::Node& wiring, SimNode& node, const Instant& now, Random random)
        : index_{index}, node_{node}, now_{now}, random_{random}, places_{index, wiring, now} {
        owners_.push_back({static_cast<std::uint32_t>(random_.below(member_count)), 1});
        on_restart();
    }

    [[nodiscard]] std::uint32_t master() const noexcept { return owners_.back().member; }
    [[nodiscard]] std::string history() const { return detail::joined({histories_}); }
    /// Returns the replication ID that a member drew at its last promotion, or an empty string.
    [[nodiscard]] const std::string& promotion_of(std::uint32_t member) const {
        return members_[member].promotion;
    }
    [[nodiscard]] const Redirections& redirections() const noexcept { return redirections_; }

    /// Returns the member's replication ID. That of the slot's master changes with each hand-over.
    [[nodiscard]] std::string history_of(std::uint32_t member) {
        advance();
        if (zombie_ && zombie_->member == member) return zombie_->history;
        if (member == owners_.back().member) return history();
        return promotion_of(member).empty() ? detail::joined({"a", histories_, "f", member})
                                            : promotion_of(member);
    }

    [[nodiscard]] Places& places() noexcept { return places_; }

    /// Returns the reply to CLUSTER NODES. A member that lags behind still names a former master.
    [[nodiscard]] std::string nodes_seen_by(std::uint32_t member) {
        advance();
        const Owner& owner = owner_seen_by(member);
        std::string text;
        for (std::uint32_t m = 0; m < member_count; ++m) {
            const std::string hostname = places_.hostname_of(m);
            text += detail::joined({id_of(m), " ", places_.ip_seen_by(member, m), ":6379@16379",
                                    hostname.empty() ? "" : ",", hostname, " ", m == member ? "myself," : "",
                                    "master - 0 0 ", m == owner.member ? owner.epoch : 0, " connected",
                                    m == owner.member ? " 0-16383" : "", "\n"});
        }
        return text;
    }

    /// Returns the reply to CLUSTER SLOTS, in RESP.
    [[nodiscard]] std::string slots_seen_by(std::uint32_t member) {
        advance();
        const std::uint32_t master = owner_seen_by(member).member;
        return detail::joined({"*1\r\n*3\r\n:0\r\n:16383\r\n*3\r\n", places_.endpoint_seen_by(member, master),
                               ":6379\r\n", detail::resp_of_bulk(id_of(master))});
    }

    /// Returns the member's reply, unless the slot's own data serves the request.
    [[nodiscard]] std::optional<ModelReply> route(std::uint32_t member, Words words) {
        advance();
        const Words keys = keys_of(words);
        if (keys.empty()) return std::nullopt;
        if (zombie_ && zombie_->member == member) {
            if (is_bundle(words)) return ModelReply{ModelReply::Kind::array};  // its members follow
            ++redirections_.zombie_replies;
            compare_counters(keys);
            ModelReply reply = zombie_->redis.execute(words, node_.wall_us());
            compare_counters(keys);
            node_.miss_removal(removed_by(words), Excuse::wrong_server);
            static_cast<void>(zombie_->redis.channels().take_notices());
            return reply;
        }
        if (places_.is_cut_off(member)) return ModelReply::error("CLUSTERDOWN The cluster is down");
        if (member != owners_.back().member)
            return ++redirections_.moved, redirect("MOVED", owner_seen_by(member).member);
        if (!move_) return std::nullopt;
        store().set_time(node_.wall_us());
        const auto present = std::count_if(keys.begin(), keys.end(), [&](std::string_view key) {
            return store().exists(key) && !has_moved(key);
        });
        if (present == std::ssize(keys)) return std::nullopt;
        if (present == 0) return ++redirections_.asked, redirect("ASK", move_->target);
        ++redirections_.try_again;
        return ModelReply::error("TRYAGAIN Multiple keys request during rehashing of slot");
    }

    // ---- faults ------------------------------------------------------------------------------------

    /// Moves the keys one by one, and then the slot.
    void move_slot(Instant until, MoveEnd end) {
        advance();
        if (!move_ && !zombie_) move_ = Move{another_member(), now_, until, end, random_.next()};
    }

    /// A replica without the last writes takes over. The old master serves its own data until `zombie_until`.
    void fail_over(std::size_t lost_writes, Instant zombie_until) {
        advance();
        if (move_) return end_move(MoveEnd::source_fails_over);
        zombie_.reset();
        if (zombie_until > now_)
            zombie_ = Zombie{owners_.back().member, node_.redis(), zombie_until, history()};
        if (lost_writes > 0) store().undo_last_writes(lost_writes);
        hand_over(another_member(), /*is_failover=*/true);
    }

    /// Cuts a member off for good, unless it is the master. It goes on telling what it knew.
    void cut_off(std::uint32_t member) {
        advance();
        if (member != owners_.back().member) places_.cut_off(member);
    }

    /// Every process gets a new replication ID.
    void on_restart() {
        zombie_.reset();
        for (Member& member : members_) member.promotion.clear();
        if (move_) return end_move(MoveEnd::source_fails_over);
        ++histories_;
    }

    /// Ends what is due.
    void advance() {
        if (zombie_ && now_ >= zombie_->until) zombie_.reset();
        if (move_ && now_ >= move_->until) end_move(move_->end);
    }

   private:
    struct Member {
        bool is_demoted = false;
        bool gave_slot_away = false;
        std::string promotion{};
    };
    struct Owner {
        std::uint32_t member;
        std::int64_t epoch;
        std::array<Instant, member_count> known_at{};  ///< when each member hears of it
    };
    struct Move {
        std::uint32_t target;
        Instant began;
        Instant until;
        MoveEnd end;
        std::uint64_t order;  ///< decides when each key moves
    };
    struct Zombie {
        std::uint32_t member;
        ModelRedis redis;
        Instant until;
        std::string history;
    };

    [[nodiscard]] ModelStore& store() { return node_.redis().store(); }

    /// What only the old master or only the new one has counted is lost to the other.
    void compare_counters(Words keys) {
        zombie_->redis.store().set_time(node_.wall_us());
        for (const std::string_view key : keys) {
            const std::int64_t theirs = zombie_->redis.store().counter_at(key).value_or(0);
            const std::int64_t ours = store().counter_at(key).value_or(0);
            if (theirs != ours) node_.lose_counter(key, {std::max(theirs, ours), std::min(theirs, ours)});
        }
    }

    [[nodiscard]] std::string id_of(std::uint32_t member) const {
        return detail::joined({"c", index_, "m", member});
    }

    [[nodiscard]] static Words keys_of(Words words) {
        if (words[0].starts_with("EVAL"))
            return words.subspan(3, static_cast<std::size_t>(ModelStore::number(words[2])));
        return words[0] == "SET" || words[0] == "GET" || is_native_delete(words[0]) ? words.subspan(1, 1)
                                                                                    : Words{};
    }

    [[nodiscard]] ModelReply redirect(std::string_view code, std::uint32_t member) const {
        return ModelReply::error(
            detail::joined({code, " ", detail::slot_of(tag), " ", places_.ip_of(member), ":6379"}));
    }

    [[nodiscard]] const Owner& owner_seen_by(std::uint32_t member) const {
        return *std::find_if(owners_.rbegin(), owners_.rend(), [&](const Owner& owner) {
            return owner.known_at[member] <= places_.last_news(member);
        });
    }

    /// A slot never returns to a member that gave it away in a move: docs/operate/clusters.md names that as a
    /// limit.
    [[nodiscard]] std::uint32_t another_member() {
        const std::uint32_t owner = owners_.back().member;
        auto next = static_cast<std::uint32_t>((owner + 1 + random_.below(member_count - 1)) % member_count);
        while (next == owner || members_[next].gave_slot_away) next = (next + 1) % member_count;
        return next;
    }

    [[nodiscard]] bool has_moved(std::string_view key) const {
        constexpr std::uint64_t steps = 16;
        const auto step = static_cast<std::int64_t>((detail::hash_of(key, move_->order) >> 20U) % steps);
        return now_ >= move_->began + (move_->until - move_->began) * step / std::int64_t{steps};
    }

    void end_move(MoveEnd end) {
        std::vector<std::string> lost;
        for (const auto& [key, entry] : store().entries()) {
            if (end != MoveEnd::complete && has_moved(key)) lost.push_back(key);
        }
        for (const std::string& key : lost) store().erase(key);
        const std::uint32_t next = end == MoveEnd::complete ? move_->target : another_member();
        move_.reset();
        hand_over(next, end != MoveEnd::complete);
    }

    /// The other members hear of it by gossip, up to two seconds later. A member that was demoted can get the
    /// slot only through a promotion.
    void hand_over(std::uint32_t member, bool is_failover) {
        Member& last = members_[owners_.back().member];
        (is_failover ? last.is_demoted : last.gave_slot_away) = true;
        Owner next{member, owners_.back().epoch + 1};
        for (Instant& known_at : next.known_at)
            known_at = now_ + random_.spread(Instant{1000}, Instant{std::chrono::seconds{2}});
        next.known_at[member] = now_;
        if (zombie_) next.known_at[zombie_->member] = zombie_->until;
        owners_.push_back(next);
        ++histories_;
        if (std::exchange(members_[member].is_demoted, false) || is_failover)
            members_[member].promotion = history();
        places_.rejoin(member);
    }

    std::uint32_t index_;
    SimNode& node_;
    const Instant& now_;
    Random random_;
    Places places_;
    std::vector<Owner> owners_;  ///< all that the slot has had
    std::array<Member, member_count> members_{};
    std::optional<Move> move_;
    std::optional<Zombie> zombie_;
    std::uint64_t histories_ = 0;
    Redirections redirections_;
};

}  // namespace redlock::sim::deep
