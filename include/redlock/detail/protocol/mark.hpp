// SPDX-License-Identifier: Apache-2.0
// The *mark*: a key that says since when a server has forgotten nothing (R43). Its text, script and commands.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/fields.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/meta_scripts.hpp"
#include "redlock/detail/protocol/request_writer.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A cluster's mark has another name, because a login of 0.7 fails if "since" has our text there.
[[nodiscard]] inline std::string mark_key(std::string_view tag, std::string_view prefix) {
    return meta_key(tag, prefix.empty() ? "redlock-" : prefix, tag.empty() ? "since" : "epoch");
}

/// KEYS: the mark, "since run_id evicted_keys promotion". ARGV: those last three as INFO has just shown them,
/// each '-' if unknown; the mark that this client last saw, and when; and '1' if the script may write.
/// Times are ms of the server's clock. Some services forbid INFO in scripts.
///
/// `since` becomes now if the mark is missing, differs from INFO, or lies in the future. It also does if the
/// client has seen another mark since then, because older data has come back. The reply has three lines: now,
/// the mark, and the one that it has replaced. If the script may not write, a mark that is due is left out.
inline constexpr std::string_view mark_text = R"(
local time = redis.call('TIME')
local now = string.format('%.0f', time[1] * 1000 + math.floor(time[2] / 1000))
local found = redis.call('GET', KEYS[1])
local since, id, evicted, promotion = string.match(found or ARGV[4], '^(%d+) (%S+) (%S+) (%S+)$')
if found and not since and not string.find(found, '^since %d+ in %w+$') then
  return redis.error_reply('FOREIGN the key ' .. KEYS[1] .. ' is not ours')
end
if ARGV[1] ~= '-' and ARGV[1] ~= id then evicted, promotion = '-', '-' end
local function newest(i, known) return ' ' .. (ARGV[i] == '-' and known or ARGV[i]) end
local rest = newest(1, id) .. newest(2, evicted) .. newest(3, promotion)
if since and found == since .. rest and since + 0 <= now + 0
    and (found == ARGV[4] or since + 0 >= ARGV[5] + 0) then
  return now .. '\n' .. found
end
if ARGV[6] ~= '1' then return now end
redis.call('SET', KEYS[1], now .. rest)
return now .. '\n' .. now .. rest .. '\n' .. (since and found or ''))";

/// The parts of a mark that come from INFO. An empty one is unknown.
struct ServerHistory {
    std::string run_id{};
    std::string evictions{};  ///< evicted_keys
    std::string promotion{};  ///< see promotion_of()

    friend bool operator==(const ServerHistory&, const ServerHistory&) = default;
};

struct Mark : ServerHistory {
    std::string text{};  ///< empty if there is no mark
    std::uint64_t since_ms = 0;
};

/// Returns an empty Mark if the text is none.
[[nodiscard]] inline Mark mark_in(std::string_view text) {
    Mark mark{{}, std::string{text}};
    if (!read_number(take_field(text, ' '), mark.since_ms)) return {};
    for (std::string* part : {&mark.run_id, &mark.evictions, &mark.promotion}) {
        const std::string_view field = take_field(text, ' ');
        if (field.empty()) return {};
        if (field != "-") *part = field;
    }
    return mark;
}

struct MarkReply {
    std::uint64_t now_ms = 0;
    Mark mark{};  ///< empty if it is due, and the script may not write
    Mark replaced{};
};

[[nodiscard]] inline std::optional<MarkReply> read_mark_reply(std::string_view text) {
    MarkReply reply;
    if (!read_number(take_field(text, '\n'), reply.now_ms)) return std::nullopt;
    if (text.empty()) return reply;
    reply.mark = mark_in(take_field(text, '\n'));
    reply.replaced = mark_in(text);
    if (reply.mark.text.empty() || reply.mark.since_ms > reply.now_ms) return std::nullopt;
    return reply;
}

[[nodiscard]] inline Command mark_command(std::string_view key, const ServerHistory& shown, const Mark& last,
                                          std::uint64_t last_seen_ms, bool writes) {
    RequestWriter writer;
    writer.arg("EVAL").arg(mark_text).arg("1").arg(key);
    for (const std::string* part : {&shown.run_id, &shown.evictions, &shown.promotion, &last.text})
        writer.arg(part->empty() ? std::string_view{"-"} : std::string_view{*part});
    writer.arg(joined({last_seen_ms})).arg(writes ? "1" : "0");
    return {Command::Kind::mark, std::move(writer)};
}

[[nodiscard]] inline Command info_command(std::string_view section) {
    RequestWriter writer;
    writer.arg("INFO").arg(section);
    return {Command::Kind::info, std::move(writer)};
}

/// Builds a *witness*: GET of the mark, or INFO stats. It follows requests, and shows what the server had
/// forgotten when they ran.
[[nodiscard]] inline Command witness_command(std::string_view name, std::string_view argument) {
    RequestWriter writer;
    writer.arg(name).arg(argument);
    return {Command::Kind::witness, std::move(writer)};
}

}}}  // namespace redlock::detail
