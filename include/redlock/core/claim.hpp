// SPDX-License-Identifier: Apache-2.0
// The resources that a call asks for, and the library's own keys for each.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/fwd.hpp"
#include "redlock/support/ref.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Returns a key in the resource's hash slot, which its first '{…}' decides if it has one. No two names share
/// a key.
///
/// The exception is a name with a '}' but no such tag, such as `a}b` or `{}x`. A tag ends at its first '}',
/// so no tag can cover the whole name, and a server in cluster mode answers CROSSSLOT.
[[nodiscard]] inline std::string companion_key(std::string_view resource, std::string_view suffix) {
    const std::size_t open = resource.find('{');
    const std::size_t close = open == std::string_view::npos ? open : resource.find('}', open);
    const bool is_tagged = close != std::string_view::npos && close > open + 1;
    std::string key;
    key.reserve(resource.size() + suffix.size() + 3);
    if (!is_tagged) key.push_back('{');
    key.append(resource).append(is_tagged ? "::" : "}:").append(suffix);  // "x" and "{x}" are two resources
    return key;
}

/// Returns the key of a resource's fencing counter.
[[nodiscard]] inline std::string fence_key(std::string_view resource,
                                           std::string_view suffix = "redlock-fence") {
    return companion_key(resource, suffix);
}

/// Returns the key of a resource's queue of waiters.
[[nodiscard]] inline std::string queue_key(std::string_view resource,
                                           std::string_view suffix = "redlock-queue") {
    return companion_key(resource, suffix);
}

/// The resources that one call locks, with the keys of their fencing counters and queues.
struct Claim final : Counted {
    Claim() = default;
    // NOLINTNEXTLINE(google-explicit-constructor): {{"a", "b"}} is a claim
    Claim(std::vector<std::string> names, std::vector<std::string> fence_keys = {},
          std::vector<std::string> queue_keys = {})
        : resources{std::move(names)}, counters{std::move(fence_keys)}, queues{std::move(queue_keys)} {}

    std::vector<std::string> resources{};
    std::vector<std::string> counters{};   ///< empty without fencing
    std::vector<std::string> queues{};     ///< empty if Options::notify is off
    std::shared_ptr<Observer> observer{};  ///< from Observer::observer_for_call(); may be null
    [[nodiscard]] bool is_fenced() const noexcept { return !counters.empty(); }
};

}}}  // namespace redlock::detail
