// SPDX-License-Identifier: Apache-2.0
// How long a replaced master may go on granting. Its successor's pause is longer by that much (R25).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>

#include "redlock/detail/protocol/info.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The time that clients may need to leave a replaced master. It is the whole margin behind sentinels.
inline constexpr std::chrono::milliseconds least_failover_margin = std::chrono::seconds{5};

/// Reads INFO replication. Returns true if min-replicas-to-write is set.
[[nodiscard]] inline bool has_min_replicas(std::string_view replication) noexcept {
    return !info_field(replication, "min_slaves_good_slaves").empty();
}

/// A setting is empty if we may not read it.
struct ClusterSettings {
    std::optional<std::int64_t> timeout_ms{};     ///< cluster-node-timeout
    std::optional<std::int64_t> replica_lag_s{};  ///< min-replicas-max-lag
    bool has_one_shard = false;
    bool needs_replicas = false;
};

/// A master that is cut off pings the others after half of cluster-node-timeout, and stops a whole timeout
/// later. A forced failover does not wait for that. The only master stops once it misses its replicas.
[[nodiscard]] inline std::chrono::milliseconds cluster_margin(const ClusterSettings& cluster) noexcept {
    using namespace std::chrono_literals;
    const std::chrono::milliseconds timeout{cluster.timeout_ms.value_or(15'000)};
    const bool goes_by_lag = cluster.has_one_shard && cluster.needs_replicas;
    const std::chrono::seconds lag{goes_by_lag ? cluster.replica_lag_s.value_or(10) : 0};
    return std::max(timeout * 3 / 2 + 1s, lag + least_failover_margin);
}

}}}  // namespace redlock::detail
