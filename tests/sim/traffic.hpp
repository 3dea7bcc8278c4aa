// SPDX-License-Identifier: Apache-2.0
// Watches the requests of one connection. A waiter sends its delist only once, and only if there is room.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "sim/excuse.hpp"
#include "sim/node.hpp"

namespace redlock::sim {

class Traffic {
   public:
    /// The client has read the replies to all its requests.
    void on_idle() noexcept { idle_at_ = served_; }

    void on_served(SimNode& node, ModelRedis::Words words, bool is_refused, std::size_t backlog) {
        if (is_about_mark(words) && words[0] == "GET") return;  // a witness takes no room
        // The backlog also counts requests that wait for the login, and are never sent.
        if (++served_ - idle_at_ >= backlog / 2) crowded_at_ = served_;
        const std::string_view waiter = waiter_of(words);
        if (waiter.empty()) return;
        named_at_[std::string{waiter}] = served_;
        if (is_refused) node.miss_removal(removed_by(words), Excuse::delist_refused);
    }

    [[nodiscard]] bool has_named(const std::string& waiter) const { return named_at_.contains(waiter); }

    /// Returns why a waiter that it has named may still be in a queue.
    [[nodiscard]] std::optional<Excuse> excuse_for(const std::string& waiter, bool is_open) const {
        return is_open ? given(crowded_at_ >= named_at_.at(waiter), Excuse::delist_dropped)
                       : Excuse::delist_lost;
    }

   private:
    std::size_t served_ = 0;  ///< the number of requests; the other members are its earlier values
    std::size_t idle_at_ = 0;
    std::size_t crowded_at_ = 0;
    std::map<std::string, std::size_t> named_at_;
};

}  // namespace redlock::sim
