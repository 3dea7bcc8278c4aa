// SPDX-License-Identifier: Apache-2.0
// Identifies the server product (Redis, Valkey, …), and reads from INFO how it can lose a lock.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "redlock/detail/protocol/info.hpp"

namespace redlock { inline namespace v0_7 { namespace detail {

struct Product {
    enum class Kind : std::uint8_t { redis, valkey, dragonfly, garnet, kvrocks };

    Kind kind = Kind::redis;
    std::string_view name = "Redis";
    std::string_view version_field = "redis_version";
    std::string_view against_eviction = "maxmemory-policy noeviction";
    /// Dragonfly and Kvrocks have no run_id, so they would never leave a quarantine.
    std::string_view against_forgetting =
        "appendonly yes and appendfsync always; or Options::restart_quarantine, at least the longest ttl";
};

/// Reads INFO server. Each product also reports a redis_version, so an unknown one counts as Redis.
[[nodiscard]] inline Product product_of(std::string_view server) noexcept {
    using Kind = Product::Kind;
    constexpr std::array others{
        Product{Kind::valkey, "Valkey", "valkey_version"},
        Product{Kind::dragonfly, "Dragonfly", "dragonfly_version", "--cache_mode=false",
                "a delay before each restart, at least the longest ttl"},
        Product{Kind::garnet, "Garnet", "garnet_version", "--storage-tier",
                "--aof, --aof-commit-wait and --recover; or Options::restart_quarantine, at least the "
                "longest ttl"},
        Product{Kind::kvrocks, "Kvrocks", "kvrocks_version", "", "rocksdb.write_options.sync yes"}};
    for (const Product& product : others) {
        if (!info_field(server, product.version_field).empty()) return product;
    }
    return {};
}

/// Reads INFO memory. A maxmemory of 0 rules eviction out. A missing one does not: a service may hide it.
[[nodiscard]] inline bool may_evict(std::string_view memory) noexcept {
    const std::string_view policy = info_field(memory, "maxmemory_policy");
    return !policy.empty() && policy != "noeviction" && info_field(memory, "maxmemory") != "0";
}

/// Reads INFO persistence. Dragonfly has only snapshots. Garnet leaves the section empty if it has no AOF.
[[nodiscard]] inline bool lacks_append_only_file(const Product& product,
                                                 std::string_view persistence) noexcept {
    if (product.kind == Product::Kind::garnet) return persistence.empty();
    const std::string_view enabled = info_field(persistence, "aof_enabled");
    return enabled.empty() ? product.kind == Product::Kind::dragonfly : enabled == "0";
}

/// Reads INFO persistence. A service may hide the field, so this is not the opposite of the function above.
[[nodiscard]] inline bool shows_append_only_file(const Product& product,
                                                 std::string_view persistence) noexcept {
    if (product.kind == Product::Kind::garnet) return !persistence.empty();
    return info_field(persistence, "aof_enabled") == "1";
}

}}}  // namespace redlock::detail
