// SPDX-License-Identifier: Apache-2.0
// The names of wills, and of the directories of shards. Later releases must find them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "redlock/detail/base/fields.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/hash.hpp"
#include "redlock/detail/will/format.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

inline constexpr std::string_view will_ending = ".will";

/// Returns BOOT-INODE-TIME.will. No later file gets that name, so it is safe to remove a will by its name.
[[nodiscard]] inline std::string will_name(const FileIdentity& file) {
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    return joined({file.boot, "-", file.inode, "-", now.count(), will_ending});
}

/// Returns the boot ID's hash from a will's name. The header has it too, but a power failure may garble that.
[[nodiscard]] inline std::optional<std::uint64_t> boot_in(std::string_view name) noexcept {
    constexpr std::size_t fewest_digits = 10;  // so that a date is not taken for a boot ID
    const std::string_view digits = take_field(name, '-');
    std::uint64_t boot = 0;
    std::uint64_t other = 0;
    const bool is_ours = digits.size() >= fewest_digits && read_number(digits, boot) &&
                         read_number(take_field(name, '-'), other) &&
                         read_number(take_field(name, '.'), other);
    return is_ours && name == will_ending.substr(1) ? std::optional{boot} : std::nullopt;
}

/// A shard's name may be any text, so all but letters, digits, '-' and '_' become %XX.
[[nodiscard]] inline std::string directory_name_of(std::string_view shard) {
    constexpr std::size_t longest = 200;
    std::string name;
    for (const char c : shard) {
        const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        if (is_letter || (c >= '0' && c <= '9') || c == '-' || c == '_') {
            name.push_back(c);
        } else {
            name += "%" + hex_of(static_cast<unsigned char>(c), 2, /*is_upper_case=*/true);
        }
    }
    return name.size() <= longest ? name : joined({name.substr(0, longest), "~", hash_of(shard)});
}

}}}  // namespace redlock::detail
