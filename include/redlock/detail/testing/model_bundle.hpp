// SPDX-License-Identifier: Apache-2.0
// Takes a bundle apart, so that a model can run its members one after another.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "redlock/detail/protocol/bundle.hpp"
#include "redlock/detail/protocol/every_script.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A member is an EVALSHA under this name, which runs whether or not the node has loaded its script.
inline constexpr std::string_view member_command = "EVALSHA in a bundle";

[[nodiscard]] inline bool is_bundle(std::span<const std::string_view> words) noexcept {
    return words.size() > 3 && words[0] == "EVALSHA" && words[1] == sha1_of(bundle_script);
}

/// Returns the request of each member, or nothing if the bundle is malformed.
[[nodiscard]] inline std::vector<std::vector<std::string_view>> members_of(
    std::span<const std::string_view> bundle) {
    std::string_view packed = bundle.back();
    if (packed.empty()) return {};
    const std::size_t acquires = static_cast<unsigned char>(packed.front());
    std::vector<std::string_view> arguments;  // false becomes an empty one
    for (packed.remove_prefix(1); !packed.empty();) {
        const std::size_t head = packed.front() == message_pack_text ? 5 : 1;
        std::size_t size = 0;
        for (const char byte : packed.substr(1, head - 1))
            size = size << 8U | static_cast<unsigned char>(byte);
        if (packed.size() < head || packed.size() - head < size) return {};
        arguments.push_back(packed.substr(head, size));
        packed.remove_prefix(head + size);
    }
    const auto keys = bundle.subspan(3, bundle.size() - 4);
    if (keys.size() < 2 * acquires || arguments.size() != 1 + 2 * keys.size()) return {};

    std::vector<std::vector<std::string_view>> members(keys.size() - acquires);
    auto next = arguments.begin();
    for (std::size_t i = 0; i < members.size(); ++i) {
        if (i < acquires) {
            members[i] = {member_command, sha1_of(fenced_acquire_script), "2", keys[i],
                          keys[members.size() + i]};
        } else {
            members[i] = {member_command, sha1_of(release_script), "1", keys[i]};
        }
        for (const auto end = next + (i < acquires ? 4 : 2); next != end; ++next) {
            if (!next->empty()) members[i].push_back(*next);
        }
    }
    return members;
}

}}}  // namespace redlock::detail
