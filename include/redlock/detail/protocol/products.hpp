// SPDX-License-Identifier: Apache-2.0
// Identifies the server product (Redis, Valkey, …), and reads from INFO how it can lose a lock.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "redlock/detail/base/fields.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/protocol/info.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

struct Product {
    enum class Kind : std::uint8_t { redis, valkey, dragonfly, garnet, kvrocks };

    Kind kind = Kind::redis;
    std::string_view name = "Redis";
    std::string_view version_field = "redis_version";
    std::string_view against_eviction = "maxmemory-policy noeviction";  ///< only the setting
    std::string_view against_forgetting =
        "back up its data, then CONFIG SET appendonly yes and the other steps of docs/operate/nodes.md; "
        "editing redis.conf first erases the data, and syncing slows every client's writes; or "
        "leave the server as it is, and do not turn the quarantine off";
};

/// Reads INFO server. Each product also reports a redis_version, so an unknown one counts as Redis.
[[nodiscard]] inline Product product_of(std::string_view server) noexcept {
    using Kind = Product::Kind;
    constexpr std::array others{
        Product{Kind::valkey, "Valkey", "valkey_version"},
        Product{Kind::dragonfly, "Dragonfly", "dragonfly_version", "--cache_mode=false",
                "another server for the locks; or do not turn the quarantine off"},
        Product{Kind::garnet, "Garnet", "garnet_version", "--storage-tier",
                "back up its data, then restart it with --aof, --aof-commit-wait and --recover, which slows "
                "every client's writes; or leave the server as it is, and do not turn the quarantine off"},
        Product{Kind::kvrocks, "Kvrocks", "kvrocks_version", "",
                "rocksdb.write_options.sync yes, which slows every client's writes"}};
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

/// Reads INFO persistence. While a server loads its append-only file, it says that it has none.
[[nodiscard]] inline bool is_loading(std::string_view persistence) noexcept {
    return info_field(persistence, "loading") == "1";
}
inline constexpr std::string_view loading_error = "LOADING it is loading its data";

/// Reads INFO persistence. A backup of Redis 8.10 shows as an append-only file, but without its size.
[[nodiscard]] inline bool shows_append_only_file(std::string_view persistence) noexcept {
    return info_field(persistence, "aof_enabled") == "1" &&
           (info_field(persistence, "backup_in_progress") != "1" ||
            !info_field(persistence, "aof_current_size").empty());
}

/// Reads INFO persistence. Other products never have that field.
[[nodiscard]] inline bool hides_append_only_file(const Product& product,
                                                 std::string_view persistence) noexcept {
    return (product.kind == Product::Kind::redis || product.kind == Product::Kind::valkey) &&
           info_field(persistence, "aof_enabled").empty();
}

/// Reads INFO persistence. Dragonfly has only snapshots. Garnet leaves the section empty if it has no AOF.
[[nodiscard]] inline bool lacks_append_only_file(const Product& product,
                                                 std::string_view persistence) noexcept {
    if (product.kind == Product::Kind::garnet) return persistence.empty();
    if (info_field(persistence, "aof_enabled").empty()) return product.kind == Product::Kind::dragonfly;
    return !shows_append_only_file(persistence);
}

/// Reads INFO persistence. Returns the line that shows a pending or failed rewrite of the append-only file,
/// or nothing. The first rewrite creates the file, and a restart before its end loses the data.
[[nodiscard]] inline std::string_view unfinished_rewrite(std::string_view persistence) noexcept {
    if (!shows_append_only_file(persistence)) return {};
    if (info_field(persistence, "aof_last_bgrewrite_status") == "err") return "aof_last_bgrewrite_status:err";
    if (info_field(persistence, "aof_rewrite_scheduled") == "1") return "aof_rewrite_scheduled:1";
    return info_field(persistence, "aof_rewrite_in_progress") == "1" ? "aof_rewrite_in_progress:1" : "";
}

/// Reads INFO persistence. Returns true if a rewrite is running for a backup, or because the file has grown
/// so much. INFO does not say whether a rewrite is the first since appendonly was turned on.
[[nodiscard]] inline bool is_routine_rewrite(std::string_view persistence) noexcept {
    std::uint64_t base = 0;
    std::uint64_t size = 0;
    if (unfinished_rewrite(persistence) != "aof_rewrite_in_progress:1" ||
        !read_number(info_field(persistence, "aof_base_size"), base) || base == 0)
        return false;
    return info_field(persistence, "backup_in_progress") == "1" ||
           (read_number(info_field(persistence, "aof_current_size"), size) && size / 2 >= base &&
            size > (std::uint64_t{64} << 20U));
}

/// Reads INFO persistence.
[[nodiscard]] inline bool may_have_incomplete_file(std::string_view persistence) noexcept {
    return !unfinished_rewrite(persistence).empty() && !is_routine_rewrite(persistence);
}

/// Reads INFO server. Returns true if scripts go on writing although min-replicas-to-write is not met.
[[nodiscard]] inline bool scripts_ignore_min_replicas(std::string_view server) noexcept {
    if (product_of(server).kind != Product::Kind::redis) return false;
    std::string_view version = info_field(server, "redis_version");
    std::array<std::uint64_t, 3> numbers{};
    for (std::uint64_t& number : numbers) {
        if (!read_number(take_field(version, '.'), number)) return false;
    }
    const auto [first, second, patch] = numbers;
    if (first != 6) return first < 6;
    return second == 0 ? patch < 17 : second == 1 || (second == 2 && patch < 7);
}

}}}  // namespace redlock::detail
