// SPDX-License-Identifier: Apache-2.0
// Announces our list of nodes on each node, and notices clients with another list (R44).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/fields.hpp"
#include "redlock/detail/base/hash.hpp"
#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/nodes/context.hpp"
#include "redlock/detail/nodes/node.hpp"
#include "redlock/detail/nodes/node_lists.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/errors.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// An announcement outlasts every key that we asked the node to set. It follows the request that would
/// outlast the previous one, in the same write, so a client that takes no locks announces nothing. Driver
/// only.
class ListWatch {
   public:
    ListWatch(const Context& context, std::vector<Node>& nodes)
        : context_{context}, nodes_{nodes}, posts_(context.size()) {}

    /// Returns the key of node `i`, or an empty string if it has none.
    [[nodiscard]] const std::string& key(std::size_t i) const noexcept { return posts_[i].key; }

    [[nodiscard]] bool awaits_answer(std::size_t i) const noexcept { return posts_[i].unanswered > 0; }

    /// Returns a hash of our URIs, in decimal.
    [[nodiscard]] std::string digest() const {
        std::uint64_t hash = 0;
        for (std::size_t i = 0; i < posts_.size(); ++i) hash += hash_of(context_.transport().endpoint(i));
        return joined({shortened(hash)});
    }

    /// Returns the lists in a reply to lists_text that differ from ours.
    [[nodiscard]] std::vector<OtherList> others_in(std::string_view reply) const {
        std::vector<OtherList> others;
        const std::vector<ListedNode> ours = connected();
        while (!reply.empty()) {
            auto other = other_list_in(take_field(reply, '\n'), posts_.size(), ours);
            if (other) others.push_back(*std::move(other));
        }
        return others;
    }

    void on_login(std::size_t i, const NodeInfo& info) {
        Post& post = posts_[i];
        post.key = info.lists_key;
        if (std::exchange(post.unanswered, 0) > 0) post.description.clear();  // it may be lost
        const std::uint64_t server = nodes_[i].eligibility.server();
        if (std::exchange(post.server, server) == server) return;
        post.refused_at.reset();
        post.description.clear();
    }

    /// Call after sending a round to node `i`.
    void on_sent(std::size_t i, const Round& round) {
        Post& post = posts_[i];
        if (post.key.empty() || round.key_lifetime.count() == 0) return;
        const TimePoint ends = round.started + round.key_lifetime;
        if (post.until && is_no_later(ends, *post.until)) return;
        post.until = ends + interval;
        announce(i, describe());
    }

    /// Corrects the announcements that are in force, because the holder of a lock may send nothing more.
    void on_connection_changed() {
        std::string description;
        for (std::size_t i = 0; i < posts_.size(); ++i) {
            const Post& post = posts_[i];
            if (!post.until || !nodes_[i].is_up || has_passed(*post.until, context_.now())) continue;
            if (description.empty()) description = describe();
            if (description != post.description) announce(i, description);
        }
    }

    void on_answer(std::size_t i, const Ballot& answer) {
        --posts_[i].unanswered;
        if (answer.vote != Vote::granted) {
            if (refuses_announcements(answer.text)) posts_[i].refused_at = context_.now();
        } else if (const auto& reporter = nodes_[i].reporter; reporter && !answer.text.empty()) {
            for (const OtherList& other : others_in(answer.text)) {
                if (is_news(other)) reporter->on_other_list(other);
            }
        }
        if (std::exchange(posts_[i].is_postponed, false)) announce(i, describe());
    }

   private:
    static constexpr std::chrono::seconds interval{5};      ///< between announcements, for one ttl
    static constexpr std::chrono::minutes retry_after{10};  ///< a refusal
    /// A node that flaps must not fill the backlog of one that hangs.
    static constexpr int most_unanswered = 4;

    /// Our announcement on one node.
    struct Post {
        std::string key{};
        std::uint64_t server = 0;
        std::string description{};
        std::optional<TimePoint> until{};
        std::optional<TimePoint> refused_at{};
        int unanswered = 0;
        bool is_postponed = false;  ///< until the next answer
    };
    struct Reported {
        std::uint64_t digest;
        bool allows_two_holders;
        TimePoint at;
    };

    [[nodiscard]] static std::uint64_t shortened(std::uint64_t hash) noexcept {
        return (hash ^ (hash >> 32U)) & 0xFFFF'FFFFU;
    }

    [[nodiscard]] std::vector<ListedNode> connected() const {
        std::vector<ListedNode> nodes;
        const TimePoint now = context_.now();
        for (std::size_t i = 0; i < posts_.size(); ++i) {
            const Node& node = nodes_[i];
            if (!node.is_up || node.is_duplicate || posts_[i].server == 0 || node.was_hung_at(now)) continue;
            nodes.push_back({shortened(hash_of(context_.transport().endpoint(i))),
                             shortened(posts_[i].server), now - node.eligibility.present_since()});
        }
        return nodes;
    }

    [[nodiscard]] std::string describe() const {
        constexpr std::size_t longest = 80;
        const Options& options = context_.options();
        const std::string client = joined({cut_to(options.client_name, longest),
                                           options.owner.empty() ? "" : "@", cut_to(options.owner, longest)});
        return describe_list(posts_.size(), connected(), client);
    }

    void announce(std::size_t i, const std::string& description) {
        Post& post = posts_[i];
        const TimePoint now = context_.now();
        if (post.key.empty() || (post.refused_at && now - *post.refused_at < retry_after)) return;
        post.is_postponed = post.unanswered >= most_unanswered;
        REDLOCK_MARK("announcement_postponed", post.is_postponed);
        const auto time = std::chrono::ceil<std::chrono::milliseconds>(*post.until - now);
        if (post.is_postponed || time.count() <= 0) return;
        if (!nodes_[i].send_own(announce_command(post.key, digest(), time, description))) return;
        post.description = description;
        ++post.unanswered;
    }

    /// Each list is reported once a minute, and again if it becomes dangerous.
    [[nodiscard]] bool is_news(const OtherList& other) {
        const TimePoint now = context_.now();
        drop_if(reported_, [&](const Reported& old) { return now - old.at >= std::chrono::minutes{1}; });
        const bool is_known = any_of(reported_, [&](const Reported& old) {
            return old.digest == other.digest && (old.allows_two_holders || !other.allows_two_holders);
        });
        if (!is_known) reported_.push_back({other.digest, other.allows_two_holders, now});
        return !is_known;
    }

    const Context& context_;
    std::vector<Node>& nodes_;
    std::vector<Post> posts_;
    std::vector<Reported> reported_;
};

}}}  // namespace redlock::detail
