// SPDX-License-Identifier: Apache-2.0
// The channels of the Redis model, and the notices that go through them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/testing/model_store.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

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

    /// Notifies the first waiter that has a subscriber, and removes it. Returns false if there is none.
    bool notify_next(ModelStore& store, std::string_view queue, std::string_view resource) {
        if (store.pttl(queue) < 0) return false;
        for (int i = 0; i < calls_max; ++i) {
            const std::string first = store.first_member(queue);
            if (!ModelStore::is_waiter(first)) return false;
            store.erase_member(queue, first);
            if (!is_permitted_) return false;
            const std::size_t space_at = first.find(' ');
            const std::string payload = first.substr(space_at + 1).append(" ").append(resource);
            if (publish(std::string_view{first}.substr(0, space_at), payload) > 0) return true;
        }
        return false;
    }

   private:
    static constexpr int calls_max = 100;  // per script run

    struct Subscription {
        std::uint32_t subscriber;
        std::string channel;
    };

    /// Returns the number of receivers.
    std::size_t publish(std::string_view channel, const std::string& payload) {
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
