// SPDX-License-Identifier: Apache-2.0
// The Lua scripts of locks that read some of their resources (R45, R46).
//
// While a resource is read, its value is "redlock:readers <floor>". That is nobody's token, so every other
// Redlock client is refused. A *reading* lasts from the first reader's arrival until the last has left. Its
// *floor* is the fencing counter at its start. A sorted set has each reader's token, with its expiry in ms on
// the node's clock. Both keys expire with the last reader.
//
// As long as a reading has had only one reader, that reader's token follows the floor in the value, and there
// is no set. So an uncontended read costs about as much as an exclusive lock.
//
// KEYS are the resources, then (with fencing) their counters, then their sets. ARGV[1] is the token. ARGV[2]
// has the *modes*: one digit per resource, 1 if the lock reads it and 0 if it writes it.
#pragma once

#include <string_view>

#include "redlock/detail/protocol/fast_paths.hpp"
#include "redlock/detail/protocol/lua.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

namespace lua {

/// look() describes resource `i`. held_for() returns the resource's PTTL before this script, if it is held.
/// time_left() returns the ms that our token has left as a reader, or nothing if it is not a reader. An
/// expired reader does not count, although it may still be in the set.
///
/// A node that is out of memory lets a script finish if its first write takes no memory. So a holder's
/// scripts begin with go_on_if_full(), a write that changes nothing.
inline constexpr std::string_view resources = R"(
local token, k = ARGV[1], #ARGV[2]
local fenced = #KEYS == 3 * k
local function look(i)
  local value = ask('GET', KEYS[i])
  local floor, sole = reading_in(value)
  return {key = KEYS[i], set = KEYS[#KEYS - k + i], reads = string.byte(ARGV[2], i) == 49, value = value,
    floor = floor, sole = sole}
end
local function held_for(r)
  r.held = r.held or r.value and redis.call('PTTL', r.key)
  return r.held
end
local function time_left(r)
  if r.sole == token then return held_for(r) end
  local rank = r.floor and not r.sole and ask('ZRANK', r.set, token)
  local left = rank and redis.call('ZRANGE', r.set, rank, rank, 'WITHSCORES')[2] - now_ms()
  return left and left >= 0 and left or nil
end
local function go_on_if_full(r) redis.pcall('ZREM', r.set, '') end
local function holds(r)
  if r.reads then return time_left(r) ~= nil end
  return r.value == token
end
local function digits(number) return string.format('%.0f', number) end)";

/// set_end() lets our token read for `ms` from now, or removes it if `ms` is 0. It also removes one expired
/// reader, and returns false if the reading is over. enter() never shortens our time, and may begin a
/// reading. has_foreign_set() treats a set as ours if the set expires at the time of its highest score.
inline constexpr std::string_view readers = R"(
local function set_end(r, ms)
  if r.sole == token then
    redis.call(unpack(ms > 0 and {'PEXPIRE', r.key, digits(ms)} or {'DEL', r.key}))
    return ms > 0
  end
  if r.sole then
    local left = math.max(held_for(r), 0) + 1
    if r.set_left ~= -2 then redis.call('DEL', r.set) end
    redis.call('ZADD', r.set, digits(now_ms() + left), r.sole, digits(now_ms() + ms), token)
    left = digits(math.max(left, ms))
    redis.call('PEXPIRE', r.set, left)
    redis.call('SET', r.key, 'redlock:readers ' .. digits(r.floor), 'PX', left)
    return true
  end
  redis.call(unpack(ms > 0 and {'ZADD', r.set, digits(now_ms() + ms), token} or {'ZREM', r.set, token}))
  local first = redis.call('ZRANGE', r.set, '0', '0', 'WITHSCORES')
  if first[1] and tonumber(first[2]) < now_ms() then redis.call('ZREM', r.set, first[1]) end
  local left = (redis.call('ZRANGE', r.set, '-1', '-1', 'WITHSCORES')[2] or 0) - now_ms()
  if left <= 0 then
    redis.call('DEL', r.key, r.set)
    return false
  end
  redis.call('PEXPIRE', r.key, digits(left))
  redis.call('PEXPIRE', r.set, digits(left))
  return true
end
local function new_reading(floor) return 'redlock:readers ' .. digits(floor) .. ' ' .. token end
local function enter(r, floor, ms)
  if not r.floor then
    redis.call('SET', r.key, new_reading(floor), 'PX', digits(ms))
  elseif (time_left(r) or 0) < ms then
    set_end(r, ms)
  end
end
local function has_foreign_set(r)
  if not r.floor or r.sole == token then return false end
  local left = redis.call('PTTL', r.set)
  r.set_left = left
  if left < 0 then return left == -1 end
  local last = ask('ZRANGE', r.set, '-1', '-1', 'WITHSCORES')
  return not last or last[2] and math.abs(last[2] - now_ms() - left) > 1000
end
local function foreign_set(i)
  return redis.error_reply('FOREIGN the set of readers of resource ' .. i .. ' is not one of ours')
end)";

/// Takes a fencing value for each resource, and notes its previous counter. A reader that joins a reading
/// gets the counter unchanged if that is above the floor, and less than half a second old. An older one may
/// have come back with a snapshot, after a writer has had a larger one. `all` and `at` are as in
/// next_values(). `take_keys` runs before the counters are written, and may return a denial.
inline constexpr std::string_view take_values = R"(
local function take_values(all, at, fence_ttl, take_keys)
  local values, lefts = next_values(fenced and k or 0, at, 1, all)
  if not values then return foreign(lefts) end
  local denied = take_keys and take_keys()
  if denied or not fenced then return denied or {1} end
  for i, r in ipairs(all) do
    if r.floor then
      local is_fresh = r.counter > r.floor and values[i] - r.counter < 500000
      values[i] = is_fresh and r.counter or math.max(values[i], r.floor + 1)
    end
    set_counter(KEYS[k + i], lefts[i], digits(values[i]), fence_ttl, held_for(r))
  end
  return {1, unpack(values)}
end)";

/// Notifies the waiters for a resource that is free or being read, unless a writer was already *called* (see
/// writer_ahead). If `calls` is set and the notified waiter is a writer, that writer becomes called.
inline constexpr std::string_view wake = R"(
local function wake(queue, resource, is_read, calls)
  if not queue or writer_ahead(queue, -math.huge) then return end
  local writer, life = notify_next(queue, resource, is_read)
  if calls and writer then
    redis.pcall('ZADD', queue, digits(called + now_us()), writer)
    redis.pcall('PEXPIRE', queue, math.max(life, 100))
  end
end)";

}  // namespace lua

/// ARGV: token, modes, ttl, fence_ttl, since when the caller has waited, with fencing a proposal per
/// resource, and the queues. Replies like an acquire. With a ttl of 0 it is a probe.
inline constexpr std::string_view read_text = R"(
local all, ttl = {}, tonumber(ARGV[3])
for i = 1, k do
  local r, queue = look(i), ARGV[5 + (fenced and k or 0) + i]
  if r.value ~= false and not (r.reads and r.floor) then return denial(i) end
  if r.reads and queue and writer_ahead(queue, tonumber(ARGV[5]), not r.value and r.key) then
    return {0, i, math.max(redis.call('PTTL', r.key), 0), 0}
  end
  if has_foreign_set(r) then return foreign_set(i) end
  all[i] = r
end
if ttl == 0 then return {1} end
local reply = take_values(all, 5, ARGV[4], function()
  local values = {}
  for i, r in ipairs(all) do
    if not r.floor then values[i] = r.reads and new_reading(r.counter or 0) or token end
  end
  return take(k, ARGV[3], values)
end)
if reply[1] ~= 1 then return reply end
for _, r in ipairs(all) do
  if r.floor then enter(r, r.floor, ttl) end
end
return reply)";
inline constexpr Script read_script{
    12,
    {lua::set_counter, fast_path::reader_proposes, fast_path::counter_agrees, fast_path::read, lua::ask,
     lua::clock, lua::reading_in, lua::resources, lua::readers, lua::denial, lua::take, lua::counters,
     lua::next_values, lua::take_values, lua::waiters, lua::writer_ahead, read_text}};

/// ARGV: token, modes, fence_ttl, a proposal per resource. See adopt_text.
inline constexpr std::string_view reader_adopt_text = R"(
local all = {}
for i = 1, k do
  all[i] = look(i)
  if not holds(all[i]) then return {0, i, redis.call('PTTL', KEYS[i])} end
end
return take_values(all, 3, ARGV[3]))";
inline constexpr Script reader_adopt_script{
    13,
    {lua::ask, lua::clock, lua::reading_in, lua::resources, lua::counters, lua::set_counter, lua::next_values,
     lua::take_values, reader_adopt_text}};

/// ARGV: token, the current modes, fence_ttl, with fencing a proposal per resource and then our ceiling per
/// resource, and the queues. Turns each resource that we write into one that we read, with its remaining ttl
/// and a new fencing value. Replies like an adoption.
inline constexpr std::string_view share_text = R"(
local all, values, lefts = {}, {}, {}
if fenced then values, lefts = next_values(k, 3, 1) end
if not values then return foreign(lefts) end
for i = 1, k do
  local r, fence = look(i), fenced and tonumber(ARGV[3 + k + i])
  r.counter = fenced and counter_at(KEYS[k + i]) or 0
  if not holds(r) or fenced and (r.floor or r.counter) > fence then
    return {0, i, redis.call('PTTL', r.key)}
  end
  if fenced and r.reads then values[i] = fence end
  all[i] = r
end
go_on_if_full(all[1])
for i, r in ipairs(all) do
  local held = held_for(r)
  if fenced then set_counter(KEYS[k + i], lefts[i], digits(math.max(values[i], r.counter)), ARGV[3], held) end
  if not r.reads then
    enter(r, r.counter, math.max(held, 1))
    wake(ARGV[3 + (fenced and 2 * k or 0) + i], r.key, true)
  end
end
return {1, unpack(values)})";
inline constexpr Script share_script{
    14,
    {lua::ask, lua::clock, lua::reading_in, lua::resources, lua::readers, lua::counters, lua::set_counter,
     lua::next_values, lua::waiters, lua::notify_next, lua::writer_ahead, lua::wake, share_text}};

/// ARGV: token, modes, then as for commit_text. A reader's value must be above the floor. The counter may be
/// higher, because other readers commit too.
inline constexpr std::string_view reader_commit_text = R"(
local above = ARGV[#ARGV] == 'above' and 1 or 0
local counters, lefts = {}, {}
for i = 1, k do
  local r, fence = look(i), tonumber(ARGV[3 + i])
  if not holds(r) then return 0 end
  counters[i], lefts[i] = counter_at(KEYS[k + i])
  if not counters[i] or fence > largest then return foreign(i) end
  if (r.reads and r.floor + 1 or counters[i] + above) > fence then return 0 end
  go_on_if_full(r)
end
for i = 1, k do
  local text = digits(math.max(counters[i], ARGV[3 + i]))
  set_counter(KEYS[k + i], lefts[i], text, ARGV[3], redis.call('PTTL', KEYS[i]))
end
return 1)";
inline constexpr Script reader_commit_script{15,
                                             {lua::ask, lua::clock, lua::reading_in, lua::resources,
                                              lua::counters, lua::set_counter, reader_commit_text}};

/// ARGV: token, modes, ttl, fence_ttl, with fencing our ceiling per resource and perhaps the number to raise
/// it to, and optionally 'exactly' or 'restore'. Works like extend_text or, with 'restore', like
/// restore_text. A reader compares its ceiling with the floor. A reader's time is never shortened, because
/// other threads may rely on it. If the node has missed our share(), 'restore' replaces the writer's key. A
/// raise leaves its leading zero only in the counters of resources that we write.
inline constexpr std::string_view reader_extend_text = R"(
local how, ttl, raised = ARGV[#ARGV], tonumber(ARGV[3]), fenced and tonumber(ARGV[5 + k])
local restores = how == 'restore'
local all, absent, above, rival = {}, false, 0, nil
for i = 1, k do
  local r = look(i)
  r.index, r.ceiling, r.counter = i, fenced and tonumber(ARGV[4 + i]) or 0, 0
  if fenced then r.counter, r.counter_left = counter_at(KEYS[k + i]) end
  r.raised = raised and not r.reads and '0' .. ARGV[5 + k]
  local bar = r.floor or r.counter
  if r.value ~= false and r.value ~= token and not (r.reads and r.floor) then
    rival = rival or {0, i, redis.call('PTTL', r.key)}
  elseif not r.counter or r.ceiling > largest then
    return foreign(i)
  elseif fenced and bar > r.ceiling and not (r.raised and ask('GET', KEYS[k + i]) == r.raised) then
    above = math.max(above, bar)
  elseif has_foreign_set(r) then
    return foreign_set(i)
  else
    absent = absent or not holds(r)
    all[#all + 1] = r
  end
end
if not restores then
  if #all < k then return 0 end
  if absent then return -1 end
  go_on_if_full(all[1])
end
local longest = 0
for _, r in ipairs(all) do
  local is_lost = not r.value and
    not redis.call('SET', r.key, r.reads and new_reading(r.counter) or token, 'NX', 'PX', ARGV[3])
  if fenced and not is_lost then
    local text = r.raised or digits(math.max(r.counter, raised or r.ceiling))
    set_counter(KEYS[k + r.index], r.counter_left, text, ARGV[4], held_for(r))
  end
  local left = r.reads and (time_left(r) or 0) or held_for(r)
  if not r.value then
    if is_lost then rival = rival or {0, r.index, math.max(redis.call('PTTL', r.key), 0)} end
  elseif left >= ttl and (r.reads or how ~= 'exactly') then
    longest = math.max(longest, left)
  elseif r.reads then
    enter(r, r.counter, ttl)
  else
    redis.call('SET', r.key, token, 'PX', ARGV[3])
  end
end
if above > 0 then return {-1, above} end
if longest > 0 and not restores then return {1, longest} end
return rival or 1)";
inline constexpr Script reader_extend_script{
    16,
    {fast_path::reader_extend, lua::ask, lua::clock, lua::reading_in, lua::resources, lua::readers,
     lua::counters, lua::set_counter, reader_extend_text}};

/// KEYS: the resources, then their sets if any is read. ARGV: token, modes, the ms that the lock must still
/// last, and the queues. Releases the token whether it reads or writes, because a node may have missed a
/// share. If the lock must still last, this only shortens it (R49). Replies like release_text.
inline constexpr std::string_view leave_text = R"(
local rest, freed = tonumber(ARGV[3]), 0
for i = 1, k do
  local r = look(i)
  local left = r.value == token and redis.call('PTTL', r.key) or #KEYS > k and time_left(r)
  if left then freed = freed + 1 end
  if left and (rest == 0 or left > rest) then
    if r.value == token then r.sole = token end  -- a writer's key ends like a sole reader's
    if rest > 0 and not r.sole then go_on_if_full(r) end
    if not set_end(r, rest) then wake(ARGV[3 + i], r.key, false, r.floor) end
  end
end
if freed < k then return 0 end
return notified[2] and notified or 1)";
inline constexpr Script leave_script{
    17,
    {fast_path::leave, lua::ask, lua::clock, lua::reading_in, lua::resources, lua::readers, lua::waiters,
     lua::notify_next, lua::writer_ahead, lua::wake, leave_text}};

/// With this script a holder watches its nodes (R64).
/// KEYS: the resources, and their sets of readers if any is read. ARGV: token, modes. Returns 1 if the token
/// holds them all, and 0 otherwise. The script writes nothing, so it costs the node no fsync.
inline constexpr std::string_view watch_text = R"(
for i = 1, k do
  if not holds(look(i)) then return 0 end
end
return 1)";
inline constexpr Script watch_script{19, {lua::ask, lua::clock, lua::reading_in, lua::resources, watch_text}};

}}}  // namespace redlock::detail
