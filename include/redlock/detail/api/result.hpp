// SPDX-License-Identifier: Apache-2.0
// Formats a Failure. Included at the end of result.hpp.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/inline.hpp"
#include "redlock/detail/base/times.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

namespace detail {

/// Returns what each node said, in brackets and after a space. Returns nothing if there is no report.
[[nodiscard]] inline std::string votes_in_words(const std::vector<NodeReport>& nodes) {
    std::string text;
    for (const NodeReport& node : nodes) {
        text.append(joined({text.empty() ? " [" : "; ", node.endpoint, " ", to_string(node.vote)}));
        if (!node.detail.empty()) text.append(joined({" (", node.detail, ")"}));
    }
    return nodes.empty() ? text : text + "]";
}

[[nodiscard]] inline std::string held_in_words(std::optional<std::chrono::milliseconds> left) {
    constexpr std::chrono::hours century{876'000};  // only a key without a ttl is held for longer
    if (!left || left->count() <= 0 || *left > century) return {};
    return joined({", held for another ", in_seconds(*left)});
}

[[nodiscard]] inline const std::error_category& own_category() noexcept {
    static const ErrorCategory category;
    return category;
}

/// A visible weak function is never inlined, so all shared libraries call the same copy. A visible static
/// object would do that too, but with g++ it would keep a plugin from being unloaded.
[[nodiscard, gnu::weak, gnu::visibility("default")]] const std::error_category& shared_category() noexcept;
// NOLINTNEXTLINE(misc-definitions-in-headers)
const std::error_category& shared_category() noexcept { return own_category(); }

}  // namespace detail

REDLOCK_INLINE const std::error_category& error_category() noexcept { return detail::shared_category(); }

REDLOCK_INLINE void Failure::add_details(const std::vector<std::string>& words) {
    for (std::size_t i = 0; i < nodes_.size() && i < words.size(); ++i) {
        if (nodes_[i].detail.empty()) nodes_[i].detail = detail::printable(words[i]);
    }
}

REDLOCK_INLINE std::string Failure::message() const {
    std::string text{to_string(code_)};
    if (!what_.empty()) text.append(": ").append(what_);
    if (is_split_)
        text.append(nodes_.size() == 1 ? ", but it has just been freed"
                                       : ", split vote: no holder has a quorum");
    if (code_ == errc::contended && !is_split_) text.append(detail::held_in_words(holder_remaining_));
    if (attempts_ > 1) text.append(detail::joined({", after ", attempts_, " attempts"}));
    if (!advice_.empty()) text.append("; ").append(advice_);
    return detail::printable(text + detail::votes_in_words(nodes_));
}

REDLOCK_INLINE Error::Error(Failure failure)
    : std::system_error{failure.code()}, failure_{std::move(failure)}, text_{failure_.message()} {}

}}  // namespace redlock
