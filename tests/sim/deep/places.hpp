// SPDX-License-Identifier: Apache-2.0
// Where the members of a cluster are, what each believes about that, and who has their old addresses.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/testing/resp.hpp"
#include "sim/clock.hpp"
#include "sim/plan.hpp"

namespace redlock::sim::deep {

/// A *place* is the last number of an IP address, counted from 0.
class Places {
   public:
    static constexpr std::uint32_t member_count = 4;
    /// A member, or something else.
    using Occupant = std::variant<std::uint32_t, Wiring::Decoy>;

    Places(std::uint32_t node, const Wiring::Node& wiring, const Instant& now)
        : node_{node}, wiring_{wiring}, now_{now} {
        for (std::uint32_t member = 0; member < member_count; ++member) {
            occupants_.emplace_back(member);
            stays_[member].push_back({member, Instant{0}});
        }
    }

    [[nodiscard]] static std::string address_of(std::uint32_t node, std::size_t place) {
        return detail::joined({"10.1.", node, ".", place + 1});
    }
    [[nodiscard]] static std::string name_of(std::uint32_t node, std::uint32_t member) {
        return detail::joined({"node", node, "-", member, ".test"});
    }

    [[nodiscard]] const Occupant& at(std::size_t place) const { return occupants_.at(place); }
    [[nodiscard]] std::string ip_of(std::uint32_t member) const {
        return address_of(node_, stays_[member].back().place);
    }
    /// Returns the addresses of a configuration endpoint: those of the members that are not cut off.
    [[nodiscard]] std::vector<std::string> ready() const {
        std::vector<std::string> addresses;
        for (std::uint32_t member = 0; member < member_count; ++member) {
            if (!is_cut_off(member)) addresses.push_back(ip_of(member));
        }
        return addresses;
    }

    // ---- what the members say ------------------------------------------------------------------------

    [[nodiscard]] std::string hostname_of(std::uint32_t member) const {
        return wiring_.announces_names ? name_of(node_, member) : "";
    }

    /// A member's own line keeps its first address. The others hear of a move by gossip.
    [[nodiscard]] std::string ip_seen_by(std::uint32_t viewer, std::uint32_t member) const {
        const Instant heard = viewer == member ? Instant{0} : last_news(viewer);
        const auto is_known = [&](const Stay& stay) { return stay.known_at <= heard; };
        return address_of(node_,
                          std::find_if(stays_[member].rbegin(), stays_[member].rend(), is_known)->place);
    }

    [[nodiscard]] bool tells_endpoint() const noexcept { return wiring_.prefers != Wiring::Prefers::untold; }

    /// Returns the host in CLUSTER SLOTS, in RESP.
    [[nodiscard]] std::string endpoint_seen_by(std::uint32_t viewer, std::uint32_t member) const {
        if (wiring_.prefers == Wiring::Prefers::unknown_endpoint) return "$-1\r\n";
        if (wiring_.prefers == Wiring::Prefers::ip) return detail::resp_of_bulk(ip_seen_by(viewer, member));
        return detail::resp_of_bulk(wiring_.announces_names ? hostname_of(member) : "?");
    }

    [[nodiscard]] bool is_cut_off(std::uint32_t member) const { return cut_off_at_[member].has_value(); }
    /// Returns when the member last heard from the others.
    [[nodiscard]] Instant last_news(std::uint32_t member) const { return cut_off_at_[member].value_or(now_); }

    // ---- faults --------------------------------------------------------------------------------------

    /// Gives the member a new address. `heir` gets the old one; if that is a member, they swap.
    void move(std::uint32_t member, const Occupant& heir, Instant known_at) {
        const std::size_t from = stays_[member].back().place;
        const auto* other = std::get_if<std::uint32_t>(&heir);
        const std::size_t to = other != nullptr ? stays_[*other].back().place : occupants_.size();
        if (other != nullptr) stays_[*other].push_back({from, known_at});
        stays_[member].push_back({to, known_at});
        occupants_.resize(std::max(occupants_.size(), to + 1));
        occupants_[from] = heir;
        occupants_[to] = member;
    }

    /// At most one member is cut off, so that a majority of the seeds is not.
    void cut_off(std::uint32_t member) {
        if (ready().size() == member_count) cut_off_at_[member] = now_;
    }
    void rejoin(std::uint32_t member) noexcept { cut_off_at_[member].reset(); }

   private:
    struct Stay {
        std::size_t place;
        Instant known_at;
    };

    std::uint32_t node_;
    const Wiring::Node& wiring_;
    const Instant& now_;
    std::vector<Occupant> occupants_;
    std::array<std::vector<Stay>, member_count> stays_{};
    std::array<std::optional<Instant>, member_count> cut_off_at_{};
};

}  // namespace redlock::sim::deep
