// SPDX-License-Identifier: Apache-2.0
// The Lua scripts of waiters: they join and leave the queues, and look for a free permit.
#pragma once

#include <string_view>

#include "redlock/detail/protocol/lua.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// KEYS: resources, then their queues. ARGV: "channel number", when the waiter began to wait, the queue's
/// ttl, and the modes if the waiter reads any resource. Returns 0 if the waiter could take all resources, so
/// it should try at once. Otherwise queues the waiter and returns {1, PTTL, rank, holder}: the resource is
/// held for at most PTTL (2^53 - 1 if it has no ttl), `rank` waiters are ahead, and `holder` is a digest of
/// the holder's token; see also lua::owners. If no release can notify the waiter, the reply is an error, so
/// the waiter polls.
///
/// A reader that waits behind a writer does not prolong the queue, so a writer that hangs keeps readers out
/// only until the queue expires.
///
/// ARGV[5] may have a digit per resource, which is 1 if the waiter yields it. The waiter queues for such a
/// resource even if it is free, unless its counter has risen and nobody else waits (R74). The PTTL is then 0,
/// whoever holds the others. With fencing, the counters follow in KEYS, and their old values in ARGV.
inline constexpr std::string_view enlist_text = R"(
local k = #KEYS / (ARGV[6] and 3 or 2)
local lefts, behind_writer, is_yielding = {}, {}, false
for i = 1, k do
  local is_held = redis.call('EXISTS', KEYS[i]) == 1
  local yields = ARGV[5] and not is_held and string.byte(ARGV[5], i) == 49 and
    (not (ARGV[6] and has_risen(KEYS[2 * k + i], ARGV[5 + i])) or
      ((ask('ZRANGE', KEYS[k + i], '0', '0') or {})[1] or ARGV[1]) ~= ARGV[1])
  is_yielding = is_yielding or yields
  if not yields and ARGV[4] and string.byte(ARGV[4], i) == 49 and (not is_held or reading_in(ask('GET', KEYS[i]))) then
    behind_writer[i] = writer_ahead(KEYS[k + i], tonumber(ARGV[2]), not is_held and KEYS[i])
    is_held = behind_writer[i]
  end
  if is_held or yields then
    lefts[i] = left_of(KEYS[k + i])
    if not lefts[i] then
      return redis.error_reply('FOREIGN the queue of resource ' .. i .. ' is not one of ours')
    end
  end
end
if not next(lefts) then return 0 end
local longest, last, holders = 0, 0, ''
for i = 1, k do
  if lefts[i] then
    redis.call('ZADD', KEYS[k + i], ARGV[2], ARGV[1])
    if not behind_writer[i] and lefts[i] < tonumber(ARGV[3]) then
      redis.call('PEXPIRE', KEYS[k + i], ARGV[3])
    end
    local left = behind_writer[i] or redis.call('PTTL', KEYS[i])
    longest = math.max(longest, left == -1 and 9007199254740991 or left)
    local rank = redis.pcall('ZRANK', KEYS[k + i], ARGV[1])
    if type(rank) == 'number' then last = math.max(last, rank) end
    local holder = ask('GET', KEYS[i])
    note_owner(holder)
    if holder and not reading_in(holder) then holders = holders .. string.sub(holder, 1, 1024) end
  end
end
if is_yielding then longest = 0 end
return no_notices() or with_owners({1, longest, last, tonumber(string.sub(redis.sha1hex(holders), 1, 12), 16)}))";
inline constexpr Script enlist_script{
    7,
    {lua::ask, lua::waiters, lua::queues, lua::clock, lua::writer_ahead, lua::reading_in, lua::no_notices,
     lua::has_risen, lua::owner_in, lua::owners, enlist_text}};

/// KEYS: resources, then their queues. ARGV: "channel number" of the waiter that leaves. If the waiter was
/// notified and the resource is still free, the notice went unused, so the next waiter is notified. If the
/// resource is being read, the script notifies the readers that are no longer behind a writer.
inline constexpr std::string_view delist_text = R"(
local k = #KEYS / 2
for i = 1, k do
  local queue = KEYS[k + i]
  if (left_of(queue) or -2) >= 0 then
    local value = ask('GET', KEYS[i])
    local last = value == false and redis.call('ZRANGE', queue, -1, -1, 'WITHSCORES') or {}
    local was_called = last[1] == ARGV[1] and tonumber(last[2]) >= called
    local was_notified = redis.call('ZREM', queue, ARGV[1]) == 0 or was_called
    local is_read = reading_in(value)
    if (is_read or value == false and was_notified) and not writer_ahead(queue, -math.huge) then
      notify_next(queue, KEYS[i], is_read)
    end
  end
end
return 1)";
inline constexpr Script delist_script{8,
                                      {lua::ask, lua::waiters, lua::queues, lua::notify_next, lua::clock,
                                       lua::writer_ahead, lua::reading_in, delist_text}};

/// KEYS: the permits. Returns {1, rank, the time in ms until each permit is free}. With the ARGV of enlist,
/// the last key is the permits' queue, and the waiter joins it and learns the lua::owners.
///
/// If the waiter yields permits (R74), ARGV[4] is the size of the pool. The number of each yielded permit and
/// the old value of its counter follow. Such a permit counts as held unless its counter has risen. With
/// fencing, those counters precede the queue in KEYS.
inline constexpr std::string_view vacancies_text = R"(
local reply, k = {1, 0}, tonumber(ARGV[4] or ARGV[1] and #KEYS - 1 or #KEYS)
for i = 1, k do
  local left = redis.call('PTTL', KEYS[i])
  reply[2 + i] = left == -2 and 0 or left == -1 and 9007199254740991 or math.max(left, 1)
end
if not ARGV[1] then return reply end
for i = 1, (#ARGV - 4) / 2 do
  local at = 3 + tonumber(ARGV[3 + 2 * i])
  if reply[at] == 0 and not (k + i < #KEYS and has_risen(KEYS[k + i], ARGV[4 + 2 * i])) then
    reply[at] = 9007199254740991
  end
end
local queue = KEYS[#KEYS]
local life = left_of(queue)
if not life then return redis.error_reply('FOREIGN the queue of the permits is not one of ours') end
redis.call('ZADD', queue, ARGV[2], ARGV[1])
if life < tonumber(ARGV[3]) then redis.call('PEXPIRE', queue, ARGV[3]) end
local rank = redis.pcall('ZRANK', queue, ARGV[1])
if type(rank) == 'number' then reply[2] = rank end
for i = 1, math.min(k, 3) do note_owner(ask('GET', KEYS[i])) end
return no_notices() or with_owners(reply))";
inline constexpr Script vacancies_script{
    10,
    {lua::ask, lua::waiters, lua::queues, lua::no_notices, lua::has_risen, lua::reading_in, lua::owner_in,
     lua::owners, vacancies_text}};

/// KEYS: any number of permits, then their queue. ARGV as for delist. If the waiter was notified and one of
/// these permits is free, the next waiter is notified. If ARGV[2] gives the time at which the waiter began to
/// wait, only a waiter that began later is notified.
inline constexpr std::string_view permit_delist_text = R"(
local queue = KEYS[#KEYS]
if (left_of(queue) or -2) < 0 or redis.call('ZREM', queue, ARGV[1]) == 1 then return 1 end
local skipped, list = 0, ARGV[2] and redis.call('ZRANGE', queue, 0, 1023, 'WITHSCORES') or {}
while (tonumber(list[2 * skipped + 2]) or math.huge) <= (tonumber(ARGV[2]) or 0) do skipped = skipped + 1 end
for i = 1, #KEYS - 1 do
  if redis.call('EXISTS', KEYS[i]) == 0 then
    notify_next(queue, KEYS[i], false, skipped)
    break
  end
end
return 1)";
inline constexpr Script permit_delist_script{
    11, {lua::ask, lua::waiters, lua::queues, lua::notify_next, permit_delist_text}};

}}}  // namespace redlock::detail
