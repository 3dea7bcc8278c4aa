// SPDX-License-Identifier: Apache-2.0
// The channels of the Redis model, and the notices that go through them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/protocol/notices.hpp"
#include "redlock/detail/testing/model_store.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class ModelChannels {
   public:
    /// A published message, for one subscriber of its channel.
    struct Notice {
        std::uint32_t subscriber;
        std::string payload;
    };

    /// Allows or forbids PUBLISH and SUBSCRIBE.
    void permit(bool is_permitted) noexcept { is_permitted_ = is_permitted; }

    /// Returns false if subscribing is not permitted.
    bool subscribe(std::uint32_t subscriber, std::string_view channel) {
        if (is_permitted_) subscriptions_.push_back({subscriber, std::string{channel}});
        return is_permitted_;
    }
    void unsubscribe(std::uint32_t subscriber) {
        std::erase_if(subscriptions_, [=](const Subscription& s) { return s.subscriber == subscriber; });
    }
    /// Returns the messages published since the last call, in order.
    [[nodiscard]] std::vector<Notice> take_notices() { return std::exchange(notices_, {}); }

    /// Does what lua::notify_next does. With `calls`, it also puts a notified writer back into the queue with
    /// the score `called`, as lua::wake does. Returns the numbers that the script adds to `notified`,
    /// without the index of the resource.
    std::vector<std::int64_t> notify_next(ModelStore& store, std::string_view queue,
                                          std::string_view resource, bool is_read = false, bool calls = false,
                                          std::size_t skipped = 0) {
        const std::int64_t life = store.pttl(queue);
        std::vector<std::int64_t> notified;
        if (life < 0) return notified;
        const auto waiters = store.members_of(queue);
        for (std::size_t i = skipped, tries = 0; i < waiters.size() && tries < calls_max; ++i) {
            const std::string& waiter = waiters[i].name;
            if (!ModelStore::is_waiter(waiter)) break;
            const std::size_t zeros = zeros_of(waiter);
            if (is_read && zeros == 0) break;
            if (i < 1024 && is_beyond_pool(waiter, resource)) continue;
            ++tries;
            if (is_read && zeros > 1) continue;
            store.erase_member(queue, waiter);
            if (!is_permitted_) break;
            if (publish(waiter, notice_for(waiter, resource)) == 0) continue;
            if (calls && zeros == 0) {
                store.add_member(queue, called + store.now_us(), waiter);
                store.expire(queue, store.now_ms() + std::max(life, call_ms));
            }
            notified.insert(notified.end(),
                            {channel_digest(waiter), static_cast<std::int64_t>(zeros),
                             ModelStore::number(waiter.substr(waiter.find(' ') + 1)), waiters[i].score});
            if (zeros != 1) break;
            is_read = true;
        }
        return notified;
    }

    /// Does what lua::writer_ahead does. If `resource` is empty, only a writer that was `called` counts.
    std::optional<std::int64_t> writer_ahead(ModelStore& store, std::string_view queue,
                                             std::string_view resource = {}, std::int64_t since = 0) {
        constexpr std::size_t tail = 8;
        constexpr std::size_t head = 128;
        const std::int64_t life = store.pttl(queue);
        for (const bool is_tail : {true, false}) {
            if (life < 0 || (!is_tail && resource.empty())) break;
            auto waiters = store.members_of(queue);
            if (!is_tail) waiters.resize(std::min(waiters.size(), head));
            for (std::size_t i = is_tail ? waiters.size() - std::min(waiters.size(), tail) : 0;
                 i < waiters.size(); ++i) {
                auto [score, name] = waiters[i];
                if (!ModelStore::is_waiter(name) || zeros_of(name) != 0) continue;
                if (score < called && (is_tail || score >= since)) continue;
                const bool calls = score < called && !store.exists(resource);
                if (calls) score = called + store.now_us();
                const std::int64_t left =
                    score < called ? life
                                   : std::min(life, (score - called) / 1000 + call_ms - store.now_ms());
                if (left > 0 &&
                    (!is_permitted_ || publish(name, calls ? notice_for(name, resource) : "0") > 0)) {
                    if (calls) store.add_member(queue, score, name);
                    return left;
                }
                store.erase_member(queue, name);
            }
        }
        return std::nullopt;
    }

    /// A writer that the last reader has notified stays in the queue, with this score plus the time in µs.
    static constexpr std::int64_t called = 4'000'000'000'000'000;

   private:
    [[nodiscard]] static bool is_beyond_pool(std::string_view waiter, std::string_view resource) {
        const std::int64_t number = ModelStore::number(waiter.substr(waiter.find(' ') + 1));
        const std::int64_t pool = number % serial_numbers / pool_size_unit - pool_size_base;
        return pool > 0 && resource.contains('/') &&
               permit_in_notice(resource) >= static_cast<std::size_t>(pool);
    }

    static constexpr std::int64_t call_ms = 100;
    static constexpr std::size_t calls_max = 100;  // per script run

    struct Subscription {
        std::uint32_t subscriber;
        std::string channel;
    };

    [[nodiscard]] static std::size_t zeros_of(std::string_view waiter) noexcept {
        const std::string_view number = waiter.substr(waiter.find(' ') + 1);
        return std::min(number.find_first_not_of('0'), number.size());
    }

    [[nodiscard]] static std::string notice_for(const std::string& waiter, std::string_view resource) {
        return waiter.substr(waiter.find(' ') + 1).append(" ").append(resource);
    }

    /// Publishes on a waiter's channel, and returns the number of receivers.
    std::size_t publish(std::string_view waiter, const std::string& payload) {
        const std::string_view channel = waiter.substr(0, waiter.find(' '));
        std::size_t receivers = 0;
        for (const Subscription& subscription : subscriptions_) {
            if (subscription.channel != channel) continue;
            notices_.push_back({subscription.subscriber, payload});
            ++receivers;
        }
        return receivers;
    }

    std::vector<Subscription> subscriptions_;
    std::vector<Notice> notices_;
    bool is_permitted_ = true;
};

}}}  // namespace redlock::detail
