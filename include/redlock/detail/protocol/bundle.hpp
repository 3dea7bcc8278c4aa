// SPDX-License-Identifier: Apache-2.0
// Encodes the request of a bundle, and reads its reply; see bundle_script.hpp.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/small_vector.hpp"
#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/errors.hpp"
#include "redlock/detail/protocol/reply.hpp"
#include "redlock/detail/protocol/request_writer.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A smaller bundle saves nothing, and a larger one would keep the node's other clients waiting.
inline constexpr std::size_t bundle_min = 3;
inline constexpr std::size_t bundle_max = 32;

inline constexpr char message_pack_false = '\xC2';
inline constexpr char message_pack_text = '\xDB';  ///< its size follows in four bytes, the highest first

/// Returns the resource of a command that may be a member.
[[nodiscard]] inline std::string_view resource_of(const Command& member) noexcept {
    return member.first_arguments<4>()[3];
}

/// Reuses its memory for each bundle.
class BundleWriter {
   public:
    /// Returns the request for these members, whose acquires must come first. It lasts until the next call.
    [[nodiscard]] std::string_view write(std::span<const Command* const> members) {
        const auto is_acquire = [](const Command* member) {
            return member->kind() == Command::Kind::acquire;
        };
        const auto acquires = std::ranges::count_if(members, is_acquire);
        request_.clear();
        request_.arg("EVALSHA").arg(sha1_of(bundle_script)).arg(std::ssize(members) + acquires);
        packed_.assign(1, static_cast<char>(acquires));
        SmallVector<std::string_view, bundle_max> counters;
        std::string_view largest = "0";
        for (const Command* const member : members) {
            const auto words = member->first_arguments<9>();  // see acquire_command() and release_command()
            request_.arg(words[3]);
            if (is_acquire(member)) {
                counters.push_back(words[4]);
                for (const std::string_view word : std::span{words}.subspan<5>()) pack(word);
                if (std::pair{largest.size(), largest} < std::pair{words[8].size(), words[8]})
                    largest = words[8];
            } else {
                pack(words[4]);
                words[5].empty() ? packed_.push_back(message_pack_false) : pack(words[5]);
            }
        }
        pack(largest);
        for (const std::string_view counter : counters) request_.arg(counter);
        return request_.arg(packed_).finish();
    }

   private:
    void pack(std::string_view text) {
        const auto byte = [&](unsigned shift) { return static_cast<char>(text.size() >> shift); };
        const std::array head{message_pack_text, byte(24), byte(16), byte(8), byte(0)};
        packed_.append(head.data(), head.size()).append(text);
    }

    RequestWriter request_;
    std::string packed_;
};

/// Returns true if the node may answer the members although it has not answered their bundle. It may forbid
/// one of the keys, keep them in different slots, or lack cmsgpack. The errors below would meet each member.
[[nodiscard]] inline bool is_bundle_refused(const Reply& reply, std::size_t members) noexcept {
    if (reply.kind != Reply::Kind::error) return reply.elements.size() != members;
    return !is_cluster_error(reply.text) &&
           !begins_with_any(reply.text, {"NOSCRIPT", "BUSY", "LOADING", "MASTERDOWN", "NOAUTH", "OOM",
                                         "MISCONF", "READONLY", "NOREPLICAS"});
}

/// Returns what the bundle's reply means for member `i`. After a refusal that is NOSCRIPT, so the member is
/// sent again, alone. If we cannot read the reply, the member gets one that it cannot read either.
[[nodiscard]] inline Reply reply_to_member(const Reply& reply, std::size_t i, std::size_t members) noexcept {
    Reply own = reply;
    if (reply.kind == Reply::Kind::error) {
        if (is_bundle_refused(reply, members)) own.text = "NOSCRIPT";
    } else {
        own = is_bundle_refused(reply, members) ? Reply{.kind = Reply::Kind::array} : reply.elements[i];
    }
    own.secrets = reply.secrets;
    return own;
}

}}}  // namespace redlock::detail
