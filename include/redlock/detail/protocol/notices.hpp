// SPDX-License-Identifier: Apache-2.0
// How a waiter is named in the queues, and what a notice and the reply to a release say about it.
#pragma once

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// A waiter's number is serial + serial_numbers * (the head start that it asks for, in ms). Versions 0.2 to
/// 0.4 write only the serial number, and treat the numbers of other waiters as text.
inline constexpr std::int64_t serial_numbers = 1'000'000'000'000;

[[nodiscard]] constexpr std::uint64_t waiter_number(std::int64_t serial,
                                                    std::chrono::milliseconds head_start) noexcept {
    return static_cast<std::uint64_t>(head_start.count() * serial_numbers + serial % serial_numbers);
}

/// Leading zeros encode the kind of waiter; see lua::waiters. A reader that `goes_alone` is notified without
/// the readers behind it, which could otherwise lock and unlock before its own request arrives.
[[nodiscard]] inline std::string waiter_name(std::string_view channel, const LockSpec& spec,
                                             std::uint64_t number, bool goes_alone) {
    const std::string_view zeros = spec.only_reads() && !goes_alone                 ? "0"
                                   : spec.only_reads() || spec.resources.size() > 1 ? "00"
                                                                                    : "";
    return joined({channel, " ", zeros, number});
}

/// Returns a channel's first 12 hex digits (its name in the reply to a release), or -1 without a channel.
[[nodiscard]] inline std::int64_t channel_digest(std::string_view channel) noexcept {
    const std::string_view digits = channel.substr(channel.find(':') + 1, 12);
    std::int64_t digest = -1;
    std::from_chars(digits.data(), digits.data() + digits.size(), digest, 16);
    return digest;
}

/// The waiters of other local queues, usually in other processes, that a release has notified.
struct Rivals {
    std::chrono::milliseconds head_start{0};  ///< the longest one requested; versions 0.2 to 0.4 ask for 0
    std::int64_t since_us = 0;                ///< when the youngest began to wait
    bool only_read = true;
    bool beside_local = false;  ///< a local waiter was notified too, perhaps by another node
};

/// Reads the replies to a release; see lua::notify_next. A writer that was called has had its head start.
/// `is_local(channel digest, number)` says if a waiter is in the releasing call's own local queue.
template <class IsLocal>
[[nodiscard]] std::optional<Rivals> rivals_in(const Ballots& ballots, const IsLocal& is_local) noexcept {
    constexpr std::int64_t called = 4'000'000'000'000'000;
    std::optional<Rivals> rivals;
    bool has_local = false;
    for (const Ballot& ballot : ballots) {
        for (std::size_t i = 0; i + 3 < ballot.values.size(); i += 4) {
            const bool is_own = is_local(ballot.values[i], ballot.values[i + 2]);
            has_local = has_local || is_own;
            if (is_own || ballot.values[i + 3] >= called) continue;
            const Rivals known = rivals.value_or(Rivals{});
            rivals = {
                std::max(known.head_start, std::chrono::milliseconds{ballot.values[i + 2] / serial_numbers}),
                std::max(known.since_us, ballot.values[i + 3]), known.only_read && ballot.values[i + 1] == 1};
        }
    }
    if (rivals) rivals->beside_local = has_local;
    return rivals;
}

/// Returns the waiter's number from a notice of the form "number resource", or 0 if it is malformed.
[[nodiscard]] inline std::uint64_t number_in_notice(std::string_view payload) noexcept {
    std::uint64_t number = 0;
    const char* end = payload.data() + payload.size();
    const auto [stop, error] = std::from_chars(payload.data(), end, number);
    return error != std::errc{} || stop == end || *stop != ' ' ? 0 : number;
}

/// Returns the number of the permit that a notice names, if it names one.
[[nodiscard]] inline std::optional<std::size_t> permit_in_notice(std::string_view payload) noexcept {
    std::uint16_t number = 0;
    const std::string_view digits = payload.substr(payload.rfind('/') + 1);
    const char* end = digits.data() + digits.size();
    const auto [stop, error] = std::from_chars(digits.data(), end, number);
    return error == std::errc{} && stop == end ? std::optional<std::size_t>{number} : std::nullopt;
}

}}}  // namespace redlock::detail
