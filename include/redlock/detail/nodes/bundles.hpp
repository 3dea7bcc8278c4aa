// SPDX-License-Identifier: Apache-2.0
// Collects the plain acquires and releases of one write to a node, and divides them into bundles (R84).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string_view>
#include <utility>

#include "redlock/detail/base/ring.hpp"
#include "redlock/detail/base/small_vector.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/protocol/bundle.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Driver only.
class Bundles {
   public:
    using Rounds = SmallVector<RoundPtr, bundle_max>;

    /// Counts the newest requests in flight that the transport does not have yet.
    std::size_t collected = 0;

    /// Returns false if these requests must go singly. Nobody may be left to resend a destructor's release
    /// after a refusal, unless the program is still taking locks (R23).
    [[nodiscard]] static bool may_share(std::span<const RoundPtr> rounds) noexcept {
        const auto may_go_unread = [](const RoundPtr& round) { return round->settings.may_go_unread; };
        return std::ranges::any_of(rounds, is_acquire) || std::ranges::none_of(rounds, may_go_unread);
    }

    /// Calls `write(part)` for parts of `rounds` in which the acquires come first, and no resource occurs
    /// twice. The requests for each resource keep their order.
    template <class Write>
    static void divide(std::span<const RoundPtr> rounds, const Write& write) {
        struct Seat {
            std::size_t hash;
            std::size_t part;
        };
        SmallVector<Seat, bundle_max> seats;
        std::size_t last_part = 0;
        for (const RoundPtr& round : rounds) {
            Seat seat{std::hash<std::string_view>{}(resource_of(round->command)), 0};
            for (const Seat& earlier : seats) seat.part += earlier.hash == seat.hash ? 1 : 0;
            last_part = std::max(last_part, seat.part);
            seats.push_back(seat);
        }
        for (std::size_t number = 0; number <= last_part; ++number) {
            Rounds part;
            for (const bool acquires : {true, false}) {
                for (std::size_t i = 0; i < rounds.size(); ++i) {
                    if (seats[i].part == number && is_acquire(rounds[i]) == acquires)
                        part.push_back(rounds[i]);
                }
            }
            write(part);
        }
    }

    /// Returns the request for the members, and remembers that they share one reply.
    [[nodiscard]] std::string_view bundle(std::span<const RoundPtr> members) {
        SmallVector<const Command*, bundle_max> commands;
        for (const RoundPtr& member : members) commands.push_back(&member->command);
        unanswered_.push_back({members.front().get(), members.size()});
        return writer_.write(commands);
    }

    [[nodiscard]] bool awaits_reply() const noexcept { return !unanswered_.empty(); }

    /// Call it for each reply, with the oldest unanswered request. If a bundle begins there, returns the
    /// number of its members, and otherwise 0.
    [[nodiscard]] std::size_t take_members(const Round& oldest) noexcept {
        return !unanswered_.empty() && unanswered_[0].first == &oldest ? unanswered_.pop_front().size : 0;
    }

   private:
    struct Unanswered {
        const Round* first = nullptr;
        std::size_t size = 0;
    };

    [[nodiscard]] static bool is_acquire(const RoundPtr& round) noexcept {
        return round->command.kind() == Command::Kind::acquire;
    }

    BundleWriter writer_;
    Ring<Unanswered> unanswered_;
};

}}}  // namespace redlock::detail
