// SPDX-License-Identifier: Apache-2.0
// The Lua scripts of exclusive locks.
#pragma once

#include <cstdint>
#include <string_view>

#include "redlock/detail/protocol/fast_paths.hpp"
#include "redlock/detail/protocol/lua.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

// Each script runs atomically on its node. Unless noted, KEYS are the resources, followed (with fencing) by
// their counters in the same order; ARGV[1] is the token; and a script changes all its resources or none.

/// ARGV: token, ttl. Grants all the resources or names the first that is held. Without ARGV it is a probe,
/// which gives the same reply and sets nothing.
inline constexpr std::string_view acquire_text = R"(
for i = 1, #KEYS do
  if redis.call('EXISTS', KEYS[i]) == 1 then return denial(i) end
end
if #ARGV == 0 then return {1} end
return take(#KEYS, ARGV[2]) or {1})";
inline constexpr Script acquire_script{0, {lua::denial, lua::take, acquire_text}};

/// ARGV: token, ttl, fence_ttl, a proposal per resource, and how many fencing numbers to take from each
/// counter if that is not 1. A grant returns the last of those numbers for each resource. The counters are
/// written last, so that an acquire that loses in take() cannot lower the winner's.
inline constexpr std::string_view fenced_acquire_text = R"(
local k = #KEYS / 2
for i = 1, k do
  if redis.call('EXISTS', KEYS[i]) == 1 then return denial(i) end
end
local values, lefts = next_values(k, 3, tonumber(ARGV[4 + k] or 1))
if not values then return foreign(lefts) end
local denied = take(k, ARGV[2])
if denied then return denied end
for i = 1, k do
  set_counter(KEYS[k + i], lefts[i], string.format('%.0f', values[i]), ARGV[3])
end
return {1, unpack(values)})";
inline constexpr Script fenced_acquire_script{
    1,
    {lua::denial, lua::set_counter, fast_path::writer_proposes, fast_path::counter_agrees, fast_path::acquire,
     lua::ask, lua::counters, lua::next_values, lua::take, fenced_acquire_text}};

/// ARGV: token, fence_ttl, a proposal per resource. Works like an acquire, but for resources that this token
/// already holds. The adopter gets its own fencing value, above the previous holder's.
inline constexpr std::string_view adopt_text = R"(
local k = #KEYS / 2
for i = 1, k do
  if ask('GET', KEYS[i]) ~= ARGV[1] then return {0, i, redis.call('PTTL', KEYS[i])} end
end
local values, lefts = next_values(k, 2, 1)
if not values then return foreign(lefts) end
for i = 1, k do
  set_counter(KEYS[k + i], lefts[i], string.format('%.0f', values[i]), ARGV[2], redis.call('PTTL', KEYS[i]))
end
return {1, unpack(values)})";
inline constexpr Script adopt_script{
    2, {lua::ask, lua::counters, lua::set_counter, lua::next_values, adopt_text}};

/// ARGV: token, fence_ttl, the agreed fencing value per resource, and optionally 'above'. Raises the counters
/// to those values if the resources are still ours and nothing larger was given out.
///
/// With 'above', the counters must be strictly lower. Usually a counter that equals the value comes from the
/// client's own grant. But if several clients adopt one token, it may come from another client's grant.
inline constexpr std::string_view commit_text = R"(
local k = #KEYS / 2
local above = ARGV[#ARGV] == 'above' and 1 or 0
local lefts = {}
for i = 1, k do
  if ask('GET', KEYS[i]) ~= ARGV[1] then return 0 end
  local counter, left = counter_at(KEYS[k + i])
  if not counter or tonumber(ARGV[2 + i]) > largest then return foreign(i) end
  if counter + above > tonumber(ARGV[2 + i]) then return 0 end
  lefts[i] = left
end
for i = 1, k do set_counter(KEYS[k + i], lefts[i], ARGV[2 + i], ARGV[2], redis.call('PTTL', KEYS[i])) end
return 1)";
inline constexpr Script commit_script{3, {lua::ask, lua::counters, lua::set_counter, commit_text}};

/// ARGV: token, ttl, with fencing also fence_ttl, our ceiling per resource and perhaps the number to raise it
/// to (R52), and optionally 'exactly'. Only 'exactly' may shorten the ttl, because a request may arrive after
/// an adopter has extended the lease further. PEXPIRE comes first, because a node that is out of memory
/// lets a script finish if its first write takes no memory. Returns:
///   - 1 if it extended the keys;
///   - {1, PTTL} if a key already had at least the ttl left, and keeps that time;
///   - 0 if a key is not ours, or a larger fencing value was given out since;
///   - -1 if a key is missing.
///
/// A raise writes its number with a leading zero, which no other request does. A repeated raise accepts only
/// that exact text, because another request with our token may have drawn the same number.
inline constexpr std::string_view extend_text = R"(
local exactly = ARGV[#ARGV] == 'exactly'
local fenced = #ARGV > (exactly and 3 or 2)
local k = fenced and #KEYS / 2 or #KEYS
local raised = fenced and tonumber(ARGV[4 + k]) and '0' .. ARGV[4 + k]
local absent = false
local lefts = {}
for i = 1, k do
  local owner = ask('GET', KEYS[i])
  if owner ~= false and owner ~= ARGV[1] then return 0 end
  if fenced then
    local counter, left = counter_at(KEYS[k + i])
    if not counter or tonumber(ARGV[3 + i]) > largest then return foreign(i) end
    if counter > tonumber(ARGV[3 + i]) and ask('GET', KEYS[k + i]) ~= raised then return 0 end
    lefts[i] = left
  end
  absent = absent or not owner
end
if absent then return -1 end
local longest = 0
for i = 1, k do
  local left = redis.call('PTTL', KEYS[i])
  if exactly or left < tonumber(ARGV[2]) then
    redis.call('PEXPIRE', KEYS[i], ARGV[2])
  else
    redis.call('PEXPIRE', KEYS[i], string.format('%.0f', left))
    longest = math.max(longest, left)
  end
  if fenced then set_counter(KEYS[k + i], lefts[i], raised or ARGV[3 + i], ARGV[3], left) end
end
if longest > 0 then return {1, longest} end
return 1)";
inline constexpr Script extend_script{
    4, {fast_path::extend, lua::ask, lua::counters, lua::set_counter, extend_text}};

/// ARGV as for extend, but never a raise or 'exactly'. Restores a lease's keys on a node that lacks them
/// while a quorum has them, and prolongs a key that has missed an extension. It takes each resource that it
/// can, because rivals may never leave all of them free at once. Returns:
///   - 1 if the node has all keys now;
///   - {-1, counter} if a counter is above our ceiling;
///   - otherwise {0, i, its PTTL} if someone else has resource `i`.
inline constexpr std::string_view restore_text = R"(
local fenced = #ARGV > 2
local k = fenced and #KEYS / 2 or #KEYS
local lefts, free, above, rival = {}, {}, 0, nil
for i = 1, k do
  local owner, counter, left = ask('GET', KEYS[i]), 0, -2
  if fenced then counter, left = counter_at(KEYS[k + i]) end
  local ceiling = fenced and tonumber(ARGV[3 + i]) or 0
  if owner ~= false and owner ~= ARGV[1] then
    rival = rival or {0, i, redis.call('PTTL', KEYS[i])}
  elseif not counter or ceiling > largest then
    return foreign(i)
  elseif counter > ceiling then
    above = math.max(above, counter)
  else
    lefts[i], free[i] = left, not owner
  end
end
for i = 1, k do
  if free[i] and not redis.call('SET', KEYS[i], ARGV[1], 'NX', 'PX', ARGV[2]) then
    lefts[i], rival = nil, rival or {0, i, math.max(redis.call('PTTL', KEYS[i]), 0)}
  end
  local held = lefts[i] and not free[i] and redis.call('PTTL', KEYS[i])
  if lefts[i] and fenced then set_counter(KEYS[k + i], lefts[i], ARGV[3 + i], ARGV[3], held) end
  if held and held < tonumber(ARGV[2]) then redis.call('SET', KEYS[i], ARGV[1], 'PX', ARGV[2]) end
end
if above > 0 then return {-1, above} end
return rival or 1)";
inline constexpr Script restore_script{5, {lua::ask, lua::counters, lua::set_counter, restore_text}};

/// ARGV: token, then the resources' queues if waiters are to be notified. The queues are not KEYS, because a
/// client without permission for them must still be able to release. Deletes only the keys that are ours, and
/// notifies the first waiter for each. Returns 1 if all were ours, `notified` if it also notified a waiter,
/// and 0 otherwise.
inline constexpr std::string_view release_text = R"(
local freed = 0
for i = 1, #KEYS do
  if ask('GET', KEYS[i]) == ARGV[1] then
    freed = freed + redis.call('DEL', KEYS[i])
    if ARGV[1 + i] then notify_next(ARGV[1 + i], KEYS[i]) end
  end
end
if freed < #KEYS then return 0 end
return notified[2] and notified or 1)";
inline constexpr Script release_script{
    6, {fast_path::release, lua::ask, lua::waiters, lua::notify_next, release_text}};

/// What will_text reports about a dead holder's key.
enum class KeyFate : std::uint8_t {
    deleted,  ///< the node has deleted the key, and notified the first waiter
    kept,     ///< the key stays, because the counter does not rule out an adoption (R63)
    gone,     ///< the node lacks the key, but its counter still equals the holder's ceiling
    unknown,  ///< the node has no trace of the key
};

/// KEYS: a resource and its counter. ARGV: a dead holder's token and ceiling, and optionally the queue.
/// Returns {1, a KeyFate}.
inline constexpr std::string_view will_text = R"(
local counter, left = counter_at(KEYS[2])
local ceiling = tonumber(ARGV[2])
if ask('GET', KEYS[1]) ~= ARGV[1] then return {1, counter == ceiling and 2 or 3} end
if not counter or left == -2 or counter > ceiling then return {1, 1} end
redis.call('DEL', KEYS[1])
if ARGV[3] then notify_next(ARGV[3], KEYS[1]) end
return {1, 0})";
inline constexpr Script will_script{18, {lua::ask, lua::counters, lua::waiters, lua::notify_next, will_text}};

/// KEYS: a resource and its counter. ARGV: its set of readers. Changes nothing, and returns:
///   - a digest of the holder's token ('' if free), then a space and the owner if the token names one; or
///     'readers', a space and their number, up to 1,000, then a space and the owner of each that has one;
///   - the PTTL;
///   - the counter, or -1 if it is not in our format.
inline constexpr std::string_view peek_text = R"(
local token = redis.call('GET', KEYS[1])
token = token and string.sub(token, 1, 1024)
local holder = token and string.sub(redis.sha1hex(token), 1, 8) .. owner_in(token) or ''
local floor, sole = reading_in(token)
if floor then
  local readers, list = {sole}, sole and {} or redis.pcall('ZRANGE', ARGV[1], -1000, -1, 'WITHSCORES')
  for i = 2, #list, 2 do
    if list[i] * 1000 > now_us() then readers[#readers + 1] = list[i - 1] end
  end
  for i, reader in ipairs(readers) do readers[i] = #reader <= 128 and owner_in(reader) or '' end
  holder = 'readers ' .. math.max(#readers, 1) .. table.concat(readers)
end
return {holder, redis.call('PTTL', KEYS[1]), counter_at(KEYS[2]) or -1})";
inline constexpr Script peek_script{
    9, {lua::ask, lua::counters, lua::clock, lua::reading_in, lua::owner_in, peek_text}};

}}}  // namespace redlock::detail
