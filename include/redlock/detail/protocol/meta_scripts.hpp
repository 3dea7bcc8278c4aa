// SPDX-License-Identifier: Apache-2.0
// The keys that describe a node, and the script for its lists. mark.hpp has the other script.
#pragma once

#include <string>
#include <string_view>

#include "redlock/detail/base/format.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns the key `name`, such as "lists". In a cluster it is in the slot of the tag.
[[nodiscard]] inline std::string meta_key(std::string_view tag, std::string_view prefix,
                                          std::string_view name) {
    if (tag.empty()) return joined({prefix, name});
    return joined({"{", tag, "}:", prefix.empty() ? "redlock-" : prefix, name});
}

/// Keeps a line "list written ends description" for each of up to 16 lists of nodes that are in use (R44).
/// ARGV: the digest of our list and, to announce that list, a lifetime in ms and a description. Returns a
/// line "list age left description" for each other list, with times in ms.
inline constexpr std::string_view lists_text = R"(
local head = 'redlock lists\n'
local text = redis.call('GET', KEYS[1]) or head
if string.sub(text, 1, #head) ~= head then
  return redis.error_reply('FOREIGN the key ' .. KEYS[1] .. ' is not ours')
end
local function line_of(list, one, other, description)
  return list .. string.format(' %.0f %.0f ', one, other) .. description .. '\n'
end
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local ours, last, kept, reply = now + (ARGV[2] or 0), 0, {}, {}
for list, written, ends, description in string.gmatch(text, '(%d+) (%d+) (%d+) ([^\n]*)\n') do
  written, ends = tonumber(written), tonumber(ends)
  local is_in_use = written <= now and now < ends
  if is_in_use and list == ARGV[1] then
    ours = math.max(ours, ends)
  elseif is_in_use and #kept < 15 then
    kept[#kept + 1] = line_of(list, written, ends, description)
    reply[#reply + 1] = line_of(list, now - written, ends - now, description)
    last = math.max(last, ends)
  end
end
if ARGV[3] then
  text = head .. line_of(ARGV[1], now, ours, ARGV[3]) .. table.concat(kept)
  redis.pcall('SET', KEYS[1], text, 'PX', string.format('%.0f', math.max(ours, last) - now))
end
return table.concat(reply))";

}}}  // namespace redlock::detail
