// SPDX-License-Identifier: Apache-2.0
// A *bundle*: several plain acquires and releases in one script, which costs a node about 40 % less (R84).
#pragma once

#include <array>
#include <cstddef>
#include <string_view>

#include "redlock/detail/protocol/lua.hpp"
#include "redlock/detail/protocol/scripts.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// KEYS: the resources to acquire, those to release, and the counters of the former. No resource occurs
/// twice. ARGV[1] has all arguments in MessagePack, because two arguments cost a node as much as a command:
///   - the number of acquires;
///   - the token, ttl, fence_ttl and proposal of each acquire;
///   - the token of each release, and its queue or false;
///   - the largest proposal.
///
/// Returns the reply of each member. Like a fast path, the bundle serves only resources in a usual state,
/// which includes another client's lock. For any other it calls that member's own script. Acquires come
/// first, because a node that is out of memory allows all writes after the first.
inline constexpr std::string_view bundle_text = R"(
local try, keys, args, replies = redis.pcall, KEYS, {cmsgpack.unpack(ARGV[1])}, {}
local acquires, find = args[1], string.find
local members = #keys - acquires
local function failure(why) return {err = tostring(type(why) == 'table' and why.err or why)} end
local function alone(script, ...)
  local ok, reply = pcall(script, ...)
  return ok and reply or failure(reply)
end
local seconds = acquires > 0 and try('TIME')[1]
local is_below_cap = seconds and args[#args] + 0 <= (seconds + 86400) * 1000000
for i = 1, acquires do
  local key, counter, at = keys[i], keys[members + i], 4 * i
  local token, ttl, fence_ttl, proposal = args[at - 2], args[at - 1], args[at], args[at + 1]
  local old = try('GET', counter)
  local left = not old and -2
      or #old == #proposal and old < proposal and find(old, '^%d+$') and tonumber(try('PTTL', counter))
  local holder = not (is_below_cap and left) or try('SET', key, token, 'NX', 'GET', 'PX', ttl)
  if not holder then
    local ok, why = pcall(set_counter, counter, left, proposal, fence_ttl)
    replies[i] = ok and proposal or failure(why)
  elseif type(holder) == 'string' then
    replies[i] = alone(denial, i)
    replies[i][2] = 1 -- the index among the member's own keys
  else
    replies[i] = alone(acquire, {key, counter}, {token, ttl, fence_ttl, proposal})
  end
end
local queues, ours, before = {}, {}, 2 * acquires + 1
for i = acquires + 1, members do queues[#queues + 1] = args[before + 2 * i] or nil end
local nobody_waits = not queues[1] or try('EXISTS', unpack(queues)) == 0
local function release_alone(i)
  return alone(release, {keys[i]}, {args[before + 2 * i - 1], args[before + 2 * i] or nil})
end
for i = acquires + 1, members do
  local owner = nobody_waits and try('GET', keys[i])
  if owner == args[before + 2 * i - 1] then
    ours[#ours + 1] = keys[i]
  else
    replies[i] = type(owner) == 'string' and 0 or release_alone(i)
  end
end
local are_freed = ours[1] and try('DEL', unpack(ours)) == #ours
for i = acquires + 1, members do replies[i] = replies[i] or are_freed and 1 or release_alone(i) end
return replies)";

inline constexpr Script bundle_script = [] {
    Script bundle{20, {lua::denial, lua::set_counter}};
    std::size_t count = 2;
    const auto define = [&](std::string_view head, const Script& body) {
        bundle.parts.at(count++) = head;
        for (const std::string_view part : body.parts) {
            if (!part.empty() && part != lua::set_counter) bundle.parts.at(count++) = part;
        }
    };
    define("\nlocal function acquire(KEYS, ARGV)", fenced_acquire_script);
    define("\nend\nlocal function release(KEYS, ARGV)", release_script);
    define("\nend", {0, {bundle_text}});
    return bundle;
}();

}}}  // namespace redlock::detail
