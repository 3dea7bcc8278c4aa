// SPDX-License-Identifier: Apache-2.0
// Handing a lock over to another thread or process.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/token.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// Carries a lock from Lock::detach() to Redlock::adopt(). It is a plain copyable value and owns nothing.
///
/// Anyone who has it can hold, extend and unlock the lock, so send it like a password and adopt it only once.
/// Two clients that adopt it both hold the lock, with the same fencing tokens. If that could happen, hand
/// over only the token: each client then gets its own fencing tokens.
struct Handoff {
    std::vector<std::string> resources;
    Token token;
    /// One per resource. Empty if fencing is off or the adopter must take new ones.
    std::vector<std::uint64_t> fencing_tokens;
    /// The validity that was left at detach(). Only the nodes know what is left now.
    std::chrono::milliseconds remaining{0};
    /// One per resource: true if the lock only reads it. Empty if it reads none.
    std::vector<bool> shared{};

    /// Returns true if it carries a lock, that is, if the detached Lock was still held.
    [[nodiscard]] explicit operator bool() const noexcept { return !resources.empty(); }

    /// Converts to the token, for the adopt() overloads that take resource names.
    // NOLINTNEXTLINE(google-explicit-constructor): the token is what is handed over
    [[nodiscard]] operator const Token&() const noexcept { return token; }

    /// Serializes to text, which is printable if the resource names are. The text of any non-empty result of
    /// Lock::detach() survives a round trip through parse() unchanged.
    [[nodiscard]] std::string str() const;

    /// Parses the output of str(), which a line end may follow. Throws std::invalid_argument for any other
    /// text, or an empty Handoff's.
    [[nodiscard]] static Handoff parse(std::string_view text);
};

}}  // namespace redlock

#ifndef REDLOCK_COMPILED
#include "redlock/detail/api/handoff.hpp"
#endif
