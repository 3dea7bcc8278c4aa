// SPDX-License-Identifier: Apache-2.0
// The fast paths of the Lua scripts, for one resource in its usual state.
//
// A fast path precedes its general script. It either does what that script would do, or changes nothing and
// falls through (R73). It saves commands, closures, tables and conversions of numbers, which are most of
// what a lock costs a node. bench/node_cost.sh measures that.
#pragma once

#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail { namespace fast_path {

// An acquire's fast path has three parts. The second is shared as text, because a Lua function costs more.

/// Part 1 sets `proposal` if the request qualifies. A reader qualifies if nobody holds the resource or waits.
inline constexpr std::string_view writer_proposes = R"(
local try, keys, args = redis.pcall, KEYS, ARGV
local proposal, numbers = #keys == 2 and args[4], args[5] or 1)";
inline constexpr std::string_view reader_proposes = R"(
local try, keys, args = redis.pcall, KEYS, ARGV
local is_usual = #keys == 3 and args[2] == '1' and args[3] ~= '0'
local proposal, numbers = is_usual and try('EXISTS', keys[1], args[7] or keys[1]) == 0 and args[6], 1)";

/// Part 2 sets `left` to the counter's PTTL if the proposal is the counter's next value; see
/// lua::next_values. A counter with a leading zero is left to the general script.
inline constexpr std::string_view counter_agrees = R"(
local counter, left = proposal and try('GET', keys[2])
if counter then
  local step = #counter > 0 and string.find(counter, '^[1-9][0-9]*$') and proposal - counter
  left = step and step - numbers >= 0 and step <= 86400000000 and redis.call('PTTL', keys[2])
elseif proposal then
  local seconds, step = try('TIME')[1], proposal + 0
  left = seconds and step - numbers >= 0 and step <= (seconds + 86400) * 1000000 and -2
end)";

/// Part 3 takes the resource. Its reply to a grant is the fencing value as text, in place of {1, value}.
inline constexpr std::string_view acquire = R"(
if left then
  local set = try('SET', keys[1], args[1], 'NX', 'PX', args[2])
  if not set then return denial(1) end
  if not set.err then
    set_counter(keys[2], left, proposal, args[3])
    return proposal
  end
end)";
inline constexpr std::string_view read = R"(
local reading = left and 'redlock:readers ' .. (counter or '0') .. ' ' .. args[1]
if reading and redis.call('SET', keys[1], reading, 'NX', 'PX', args[3]) then
  set_counter(keys[2], left, proposal, args[4])
  return proposal
end)";

/// Applies if a writer's ttl grows and its counter equals the ceiling. GT and REDIS_VERSION_NUM need Redis 7.
inline constexpr std::string_view extend = R"(
if redis.REDIS_VERSION_NUM then
  local try, keys, args = redis.pcall, KEYS, ARGV
  local fenced = #keys == 2 and (#args == 4 or args[5] == 'exactly')
  if (fenced and try('GET', keys[2]) == args[4] or #keys == 1) and try('GET', keys[1]) == args[1]
      and try('PEXPIRE', keys[1], args[2], 'GT') == 1 then
    if fenced then redis.call('PEXPIRE', keys[2], args[3], 'GT') end
    return 1
  end
end)";

/// Applies if the sole reader's ttl grows and its counter equals the ceiling.
inline constexpr std::string_view reader_extend = R"(
if redis.REDIS_VERSION_NUM and #KEYS == 3 and ARGV[2] == '1' and (#ARGV == 5 or ARGV[6] == 'exactly') then
  local floor, sole = string.match(tostring(redis.pcall('GET', KEYS[1])), '^redlock:readers (%d+) (.*)$')
  if sole == ARGV[1] and floor - ARGV[5] <= 0 and redis.pcall('GET', KEYS[2]) == ARGV[5]
      and redis.pcall('PEXPIRE', KEYS[1], ARGV[3], 'GT') == 1 then
    redis.call('PEXPIRE', KEYS[2], ARGV[4], 'GT')
    return 1
  end
end)";

/// Applies if a writer releases a resource that nobody waits for.
inline constexpr std::string_view release = R"(
if #KEYS == 1 then
  local try, key, queue = redis.pcall, KEYS[1], ARGV[2]
  local owner = try('GET', key)
  if owner ~= ARGV[1] then
    if not owner or not owner.err then return 0 end
  elseif not queue or try('EXISTS', queue) == 0 then
    return redis.call('DEL', key)
  end
end)";

/// Applies if the sole reader releases a resource that nobody waits for.
inline constexpr std::string_view leave = R"(
if ARGV[2] == '1' and ARGV[3] == '0' and not (ARGV[4] and redis.pcall('EXISTS', ARGV[4]) == 1) then
  local value = redis.pcall('GET', KEYS[1])
  if type(value) == 'string' and string.match(value, '^redlock:readers %d+ (.*)$') == ARGV[1] then
    return redis.call('DEL', KEYS[1])
  end
end)";

}}}}  // namespace redlock::detail::fast_path
