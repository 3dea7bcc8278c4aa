// SPDX-License-Identifier: Apache-2.0
// Describes a list of nodes to other clients, and compares their descriptions with ours (R44).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "redlock/detail/base/fields.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/times.hpp"
#include "redlock/detail/protocol/quorum.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A connected node. Clients may spell its URI differently, and a restart changes its run ID, so two nodes
/// count as the same if either hash matches.
struct ListedNode {
    std::uint64_t uri = 0;
    std::uint64_t server = 0;
    std::chrono::nanoseconds present_for{0};  ///< at least how long this server has been the node
};

/// A list of nodes that differs from ours by more than the spelling of its URIs.
struct OtherList {
    std::uint64_t digest = 0;
    std::size_t size = 0;
    std::string client{};               ///< the client that announced the list last
    std::chrono::milliseconds left{0};  ///< how long locks of its clients may last
    bool allows_two_holders = false;    ///< enough servers run for a quorum of each list

    [[nodiscard]] std::string text() const {
        return joined({"the client ", in_quotes(client), " uses another list of ", size,
                       size == 1 ? " node" : " nodes", ", whose locks may last ", in_seconds(left), " more"});
    }
    [[nodiscard]] std::string_view consequence() const noexcept {
        return allows_two_holders ? "both lists can grant the same lock now"
                                  : "both lists can grant the same lock if more of their servers run";
    }
};

/// Returns "size uri/server,uri/server,… client". Older versions parse this, so add fields only at the end.
[[nodiscard]] inline std::string describe_list(std::size_t size, std::span<const ListedNode> connected,
                                               std::string_view client) {
    std::string text = joined({size, " "});
    for (const ListedNode& node : connected) text += joined({node.uri, "/", node.server, ","});
    return text.append(" ").append(client);
}

/// Counts the servers that run in either list. `age` is the age of their description. A server of ours that
/// is younger may have replaced one of theirs, so such a pair counts once.
[[nodiscard]] inline std::size_t count_servers(std::span<const ListedNode> ours, PerNode<ListedNode> theirs,
                                               std::chrono::milliseconds age) {
    std::size_t newer = 0;
    for (const ListedNode& our : ours) {
        const std::size_t shared = drop_if(theirs, [&](const ListedNode& their) {
            return their.uri == our.uri || their.server == our.server;
        });
        if (shared == 0 && our.present_for <= age) ++newer;
    }
    return ours.size() + theirs.size() - std::min(newer, theirs.size());
}

/// Reads one line of the reply to lists_text. Returns nothing if it is malformed, or may describe our list.
[[nodiscard]] inline std::optional<OtherList> other_list_in(std::string_view line, std::size_t our_size,
                                                            std::span<const ListedNode> ours) {
    constexpr std::uint64_t most = std::uint64_t{1} << 40U;  // 34 years in ms
    const auto take_number = [](std::string_view& text, char separator, std::uint64_t& number) {
        return read_number(take_field(text, separator), number) && number < most;
    };
    std::uint64_t digest = 0;
    std::uint64_t age_ms = 0;
    std::uint64_t left_ms = 0;
    std::uint64_t size = 0;
    for (std::uint64_t* number : {&digest, &age_ms, &left_ms, &size}) {
        if (!take_number(line, ' ', *number)) return std::nullopt;
    }
    PerNode<ListedNode> theirs;
    for (std::string_view nodes = take_field(line, ' '); !nodes.empty();) {
        ListedNode node;
        if (!take_number(nodes, '/', node.uri) || !take_number(nodes, ',', node.server)) return std::nullopt;
        theirs.push_back(node);
    }
    const auto in_ms = [](std::uint64_t ms) {
        return std::chrono::milliseconds{static_cast<std::int64_t>(ms)};
    };
    OtherList other{digest, static_cast<std::uint32_t>(size), printable(cut_to(take_field(line, ' '), 200)),
                    in_ms(left_ms)};
    const std::size_t servers = count_servers(ours, theirs, in_ms(age_ms));
    if (other.size == our_size && servers <= our_size) return std::nullopt;
    other.allows_two_holders = ours.size() >= quorum_of(our_size) && theirs.size() >= quorum_of(other.size) &&
                               servers >= quorum_of(our_size) + quorum_of(other.size);
    return other;
}

}}}  // namespace redlock::detail
