// SPDX-License-Identifier: Apache-2.0
// What the seeds say about a node's master: who it is, and where to reach it.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/small_vector.hpp"
#include "redlock/detail/base/uri.hpp"
#include "redlock/detail/transport/system.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

using Members = std::vector<std::uint64_t>;  ///< see members_of()

[[nodiscard]] inline std::string name_of(const HostPort& server) {
    return host_and_port(server.host, server.port);
}

/// Appends `word` unless it is empty or already there.
inline void add_once(std::vector<std::string>& words, std::string_view word) {
    if (!word.empty() && !std::ranges::contains(words, word)) words.emplace_back(word);
}

/// One place at which the master may be reached.
struct MasterAddress {
    enum class Rank : std::uint8_t {
        preferred,  ///< by cluster-preferred-endpoint-type
        other,      ///< the IP address or the host name, whichever is not preferred
        own,        ///< the seed's address in the URI, if the seed is the master
    };

    HostPort server;
    Rank rank = Rank::preferred;
    std::string_view origin{};  ///< one of address_origin; empty for a sentinel
    std::string seed{};         ///< the first seed that named it
    /// Each seed that names the address adds 2. If that seed is the master itself, it adds only 1, because a
    /// master still reports its old IP address after a move.
    int weight = 2;
};

/// One seed's description of the master, or that of all seeds that agree.
struct Master {
    /// A sentinel reads the master's run ID every 10 s, so for this long it may name that of a dead process.
    static constexpr std::chrono::seconds identity_lag{15};

    HostPort server;                     ///< only for comparing answers; connect to `addresses`
    std::int64_t epoch = -1;             ///< grows with each failover or move of the slot; -1 if unknown
    std::chrono::milliseconds since{0};  ///< minimum time as master, by a sentinel's clock
    std::string run_id{};                ///< in a cluster, the member's ID; empty if unknown
    std::string seed;                    ///< the seed that gave this answer
    Members members{};                   ///< the seed's cluster; empty for a sentinel
    SmallVector<MasterAddress, 1> addresses{};  ///< sorted by rank, then by weight
    std::string hostname{};                     ///< in a cluster, the master's announced host name
    std::vector<std::string> run_ids{};         ///< every run ID that a seed reports for the master

    /// Returns true if `other` is a different server, or the same one after a failover. Two seeds may know
    /// one server process by different names.
    [[nodiscard]] bool is_replaced_by(const Master& other) const noexcept {
        const bool has_epochs = epoch >= 0 && other.epoch >= 0;
        if (has_epochs && epoch != other.epoch) return true;
        return server != other.server && (!has_epochs || run_id.empty() || run_id != other.run_id);
    }

    /// Returns true if the seeds have reported run IDs for the master, and `id` is a different one (R58).
    [[nodiscard]] bool excludes(std::string_view id) const noexcept {
        return !id.empty() && !run_ids.empty() && !std::ranges::contains(run_ids, id);
    }

    /// Adds an address, or another seed's vote for it, and keeps the order.
    void add(const MasterAddress& address) {
        std::size_t at = 0;
        while (at < addresses.size() && addresses[at].server != address.server) ++at;
        if (at == addresses.size()) {
            addresses.push_back(address);
        } else if (address.rank < addresses[at].rank) {
            addresses[at] = address;
        } else if (address.rank == addresses[at].rank) {
            addresses[at].weight += address.weight;
        }
        const auto order = [this](std::size_t i) {
            return std::pair{addresses[i].rank, -addresses[i].weight};
        };
        for (; at > 0 && order(at) < order(at - 1); --at) std::swap(addresses[at], addresses[at - 1]);
    }

    /// Adds what another seed knows about the same master.
    void merge(const Master& other) {
        epoch = std::max(epoch, other.epoch);
        since = std::max(since, other.since);  // a restarted seed knows less
        if (run_id.empty()) run_id = other.run_id;
        if (hostname.empty()) hostname = other.hostname;
        for (const MasterAddress& address : other.addresses) add(address);
        add_once(run_ids, other.run_id);
    }
};

}}}  // namespace redlock::detail
