// SPDX-License-Identifier: Apache-2.0
// Lists the scripts, and names them for EVALSHA.
#pragma once

#include <array>
#include <cstddef>
#include <span>
#include <string_view>

#include "redlock/detail/base/sha1.hpp"
#include "redlock/detail/protocol/queue_scripts.hpp"
#include "redlock/detail/protocol/reader_scripts.hpp"
#include "redlock/detail/protocol/scripts.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

inline constexpr std::array<const Script*, 18> every_script{
    &acquire_script,       &fenced_acquire_script, &adopt_script,  &commit_script,       &extend_script,
    &put_back_script,      &release_script,        &enlist_script, &delist_script,       &peek_script,
    &vacancies_script,     &permit_delist_script,  &read_script,   &reader_adopt_script, &share_script,
    &reader_commit_script, &reader_extend_script,  &leave_script};

static_assert(
    [] {
        for (std::size_t i = 0; i < every_script.size(); ++i) {
            if (every_script[i]->index != i) return false;
        }
        return true;
    }(),
    "number the scripts by their position");

/// A connection loads these before its first request. It loads any other before its first use.
inline constexpr std::span<const Script* const> loaded_scripts =
    std::span{every_script}.first<peek_script.index>();

/// Returns the script's SHA for EVALSHA, as 40 hex digits. The first call computes them all; doing so at
/// compile time would cost every user of the header a second. Thread-safe.
[[nodiscard]] inline std::string_view sha1_of(const Script& script) {
    static const auto names = [] {
        std::array<std::array<char, 40>, every_script.size()> all{};
        for (const Script* one : every_script) all[one->index] = sha1_hex(one->text);
        return all;
    }();
    return {names[script.index].data(), names[script.index].size()};
}

}}}  // namespace redlock::detail
