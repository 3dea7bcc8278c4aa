// SPDX-License-Identifier: Apache-2.0
// The state of a resource on the nodes, for operators and tests.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/options.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

namespace detail {

inline constexpr std::size_t reader_owners_max = 10;

}  // namespace detail

/// The state of one resource when the nodes were asked. It may have changed since.
struct Inspection {
    enum class State : std::uint8_t {
        available,  ///< a quorum has no key and can vote, so an attempt would have succeeded
        held,       ///< one writer holds it on a quorum, or readers do
        undecided,  ///< too few nodes answered or can vote, or the votes are split
    };

    /// One node's answer.
    struct Node {
        /// The vote is `granted` if the node answered. If the node has no key but would not grant an attempt,
        /// this is the vote that it would cast: `quarantined`, or `refused` if fencing is on and its counter
        /// is unusable. The detail says why.
        NodeReport report;
        std::string holder;                ///< a short digest of the token; empty if there is no key
        std::string owner;                 ///< the holder's Options::owner, if it set one
        std::chrono::milliseconds ttl{0};  ///< the key's remaining ttl; negative if it never expires
        std::uint64_t fence = 0;           ///< the fencing counter; 0 if it is missing or holds other data
        std::size_t readers =
            0;  ///< the readers' leases, up to 1,000; if there are any, `holder` is "readers"
        /// Like Inspection::reader_owners, for this node.
        std::vector<std::string> reader_owners{};
    };

    State state = State::undecided;  ///< what a quorum agrees on
    std::string holder;              ///< the digest that a quorum agrees on; empty unless held
    std::string owner;               ///< the holder's Options::owner, if it set one
    /// How long a quorum will keep that token; 0 unless held. It is redlock::forever if the keys on a quorum
    /// have no ttl, in which case someone has to delete them.
    std::chrono::milliseconds remaining{0};
    std::vector<Node> nodes;  ///< in configuration order
    /// How many leases read the resource on a quorum, up to 1,000; 0 if a writer holds it. Readers of one
    /// Redlock may share a lease. If there are any, `holder` is "readers".
    std::size_t readers = 0;
    /// The Options::owner of those readers that set one: sorted, each once, and only the first 10. Control
    /// characters and invalid UTF-8 are escaped.
    std::vector<std::string> reader_owners{};
};

/// Returns the enumerator's name.
[[nodiscard]] constexpr std::string_view to_string(Inspection::State state) noexcept {
    switch (state) {
        case Inspection::State::available: return "available";
        case Inspection::State::held: return "held";
        case Inspection::State::undecided: return "undecided";
    }
    return "unspecified";
}

}}  // namespace redlock
