// SPDX-License-Identifier: Apache-2.0
// Lists the scripts, and computes their SHAs for EVALSHA.
#pragma once

#include <array>
#include <cstddef>
#include <span>
#include <string_view>

#include "redlock/detail/base/sha1.hpp"
#include "redlock/detail/protocol/bundle_script.hpp"
#include "redlock/detail/protocol/queue_scripts.hpp"
#include "redlock/detail/protocol/reader_scripts.hpp"
#include "redlock/detail/protocol/scripts.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

inline constexpr std::array<const Script*, 21> every_script{
    &acquire_script,       &fenced_acquire_script, &adopt_script,  &commit_script,       &extend_script,
    &restore_script,       &release_script,        &enlist_script, &delist_script,       &peek_script,
    &vacancies_script,     &permit_delist_script,  &read_script,   &reader_adopt_script, &share_script,
    &reader_commit_script, &reader_extend_script,  &leave_script,  &will_script,         &watch_script,
    &bundle_script};

static_assert(
    [] {
        for (std::size_t i = 0; i < every_script.size(); ++i) {
            if (every_script[i]->index != i) return false;
        }
        return true;
    }(),
    "number the scripts by their position");

/// A connection loads these scripts before its first request, and each other script before its first use.
inline constexpr std::span<const Script* const> loaded_scripts =
    std::span{every_script}.first<peek_script.index>();

/// The text and SHA of every script. Computing them at compile time would add 2 s per translation unit.
class JoinedScripts {
   public:
    /// The first call joins and hashes them all, and allocates nothing. Thread-safe.
    [[nodiscard]] static const JoinedScripts& all() noexcept {
        static const JoinedScripts joined;
        return joined;
    }

    std::array<std::string_view, every_script.size()> texts{};
    std::array<std::array<char, 40>, every_script.size()> shas{};

   private:
    static constexpr std::size_t total_size = [] {
        std::size_t size = 0;
        for (const Script* script : every_script) {
            for (const std::string_view& part : script->parts) size += part.size();
        }
        return size;
    }();

    JoinedScripts() noexcept {
        char* end = characters_.data();
        for (const Script* script : every_script) {
            const char* const begin = end;
            for (const std::string_view part : script->parts) end += part.copy(end, part.size());
            texts[script->index] = {begin, static_cast<std::size_t>(end - begin)};
            shas[script->index] = sha1_hex(texts[script->index]);
        }
    }

    std::array<char, total_size> characters_{};
};

[[nodiscard]] inline std::string_view text_of(const Script& script) noexcept {
    return JoinedScripts::all().texts[script.index];
}

/// Returns the script's SHA for EVALSHA, as 40 hex digits.
[[nodiscard]] inline std::string_view sha1_of(const Script& script) noexcept {
    const auto& sha = JoinedScripts::all().shas[script.index];
    return {sha.data(), sha.size()};
}

}}}  // namespace redlock::detail
