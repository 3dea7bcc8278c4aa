// SPDX-License-Identifier: Apache-2.0
// Lists the addresses at which a member of a cluster may be reached (R59).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/transport/discovery/master.hpp"
#include "redlock/detail/transport/wire.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns nothing if the host or the port is invalid. The host may be empty.
[[nodiscard]] inline std::optional<HostPort> checked_address(std::string_view host, std::uint64_t port) {
    constexpr std::size_t longest = 255;
    if (port == 0 || port > 65535 || host.size() > longest) return std::nullopt;
    for (const char character : host) {
        if (character <= ' ' || character > '~') return std::nullopt;
    }
    return HostPort{std::string{host}, static_cast<std::uint16_t>(port)};
}

/// Finds the master of a slot in the reply to CLUSTER SLOTS, because CLUSTER NODES lacks the preferred
/// endpoint. A range is [first, last, [host, port, id, …], replicas…]. The host is empty if clients should
/// use the seed's host, and "?" if the cluster prefers host names but the master has none.
[[nodiscard]] inline std::optional<HostPort> preferred_endpoint(const redisReply& ranges, std::uint16_t slot,
                                                                std::string_view id) {
    for (std::size_t i = 0; i < ranges.elements; ++i) {
        const redisReply& range = *ranges.element[i];
        if (range.elements < 3 || slot < range.element[0]->integer || slot > range.element[1]->integer)
            continue;
        const redisReply& master = *range.element[2];
        if (master.elements < 2 || (master.elements > 2 && hiredis::text_of(*master.element[2]) != id)) break;
        return checked_address(hiredis::text_of(*master.element[0]),
                               static_cast<std::uint64_t>(master.element[1]->integer));
    }
    return std::nullopt;
}

/// One seed's view of the master's addresses.
struct MemberAddresses {
    HostPort seed;  ///< as in the URI
    HostPort ip;    ///< the host is empty if the master has not met another member
    std::string hostname;
    bool is_seed = false;                 ///< the seed is the master
    std::optional<HostPort> preferred{};  ///< see preferred_endpoint()

    /// If the cluster's preference is unknown, the host name comes first with TLS: more certificates have it.
    void add_to(Master& master, bool uses_tls) const {
        using Rank = MasterAddress::Rank;
        namespace origin = address_origin;
        const auto add = [&](const HostPort& server, Rank rank, std::string_view how) {
            for (const MasterAddress& known : master.addresses) {
                if (known.server == server) return;
            }
            if (!server.host.empty()) master.add({server, rank, how, name_of(seed), is_seed ? 1 : 2});
        };
        const HostPort by_name{hostname, ip.port};
        const HostPort& first = preferred ? *preferred : uses_tls && !hostname.empty() ? by_name : ip;
        if (first.host.empty()) {
            add({seed.host, first.port}, Rank::preferred, ip.host.empty() ? origin::ip : origin::seed_host);
        } else if (first.host == "?") {
            add(ip, Rank::preferred, origin::no_hostname);
        } else {
            add(first, Rank::preferred, first.host == hostname ? origin::hostname : origin::ip);
        }
        add(ip, Rank::other, origin::ip);
        add(by_name, Rank::other, origin::hostname);
        if (is_seed) add(seed, Rank::own, origin::seed_host);
    }
};

}}}  // namespace redlock::detail
