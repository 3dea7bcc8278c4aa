// SPDX-License-Identifier: Apache-2.0
// The Lua functions that the scripts share, and how a script is put together from them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A Lua script, and its index in `every_script`. text_of() joins its parts.
struct Script {
    std::size_t index = 0;
    std::array<std::string_view, 20> parts;
};

/// A denial has one of these in place of the holder's digest if readers or a waiting writer are the cause.
inline constexpr std::int64_t held_by_readers = 1;
inline constexpr std::int64_t writer_is_waiting = 0;

/// Shared Lua functions. A script consists of the ones that it needs, followed by its own text. They inspect
/// a key before anything is changed, because it may belong to someone else (R30).
namespace lua {

/// Runs a command, and returns nil if the key has the wrong type. Any other error ends the script, as with
/// redis.call.
inline constexpr std::string_view ask = R"(
local function ask(...)
  local reply = redis.pcall(...)
  if type(reply) ~= 'table' or not reply.err then return reply end
  if string.find(reply.err, 'WRONGTYPE', 1, true) then return nil end
  return redis.call(...)
end)";

/// The reply to an acquire whose resource `i` is held: {0, i, its PTTL, a digest of the holder's token}.
/// All digests cover at most 1024 bytes, because hashing a large foreign value would block the node.
inline constexpr std::string_view denial = R"(
local function denial(i)
  local token = redis.pcall('GET', KEYS[i])
  if type(token) == 'string' and string.find(token, '^redlock:readers %d') then
    return {0, i, redis.call('PTTL', KEYS[i]), 1}
  end
  local digest = redis.sha1hex(type(token) == 'string' and string.sub(token, 1, 1024) or '')
  return {0, i, redis.call('PTTL', KEYS[i]), tonumber(string.sub(digest, 1, 12), 16)}
end)";

/// Sets the first `k` keys, which the script has found free, to the token. With `values`, it sets only the
/// keys that have a value, to that value. If the server runs scripts concurrently, a rival may have been
/// faster. In that case take() deletes what it has set, and returns the denial.
inline constexpr std::string_view take = R"(
local function take(k, ttl, values)
  for i = 1, k do
    local value = not values and ARGV[1] or values[i]
    if value and not redis.call('SET', KEYS[i], value, 'NX', 'PX', ttl) then
      for j = 1, i - 1 do
        local ours = not values and ARGV[1] or values[j]
        if redis.pcall('GET', KEYS[j]) == ours then redis.call('DEL', KEYS[j]) end
      end
      return denial(i)
    end
  end
end)";

/// counter_at() returns a counter and its PTTL: 0 and -2 if it is missing, or nothing if it is foreign.
inline constexpr std::string_view counters = R"(
local largest = 9007199254740991
local function counter_at(key)
  local text = ask('GET', key)
  if text == false then return 0, -2 end
  local number = text and string.find(text, '^[0-9]+$') and text + 0
  if number and number <= largest then return number, redis.call('PTTL', key) end
end
local function foreign(i)
  return redis.error_reply('FOREIGN the fencing counter of resource ' .. i ..
    ' is no number, or has no room below 2^53')
end)";

/// Writes a counter whose PTTL is `left`. The counter then lasts for at least `ttl`, and no less than before
/// (R72). `ttl` covers the lease that the request asks for. If the resource may be held for longer, pass its
/// PTTL as `held`. Redis 5 does not know KEEPTTL.
inline constexpr std::string_view set_counter = R"(
local function set_counter(key, left, text, ttl, held)
  if left == -1 then return redis.call('SET', key, text) end
  if held and held + 1000 > ttl + 0 then ttl = string.format('%.0f', held + 1000) end
  if left > 0 and left >= ttl + 0 then
    if not redis.pcall('SET', key, text, 'KEEPTTL').err then return end
    ttl = string.format('%.0f', left)
  end
  redis.call('SET', key, text, 'PX', ttl)
end)";

/// Returns the next values of k counters, and their PTTLs. Each value is the counter plus `numbers`, or the
/// proposal if that is larger. The proposals follow ARGV[at]. Returns nil and the resource's index if a
/// counter is foreign or would overflow. If `all` is given, it stores each old counter in all[i].counter.
///
/// A proposal is capped at one day ahead of the node's clock, so that one wrong clock cannot use up the range
/// of numbers. A proposal within a day of the counter skips that check.
inline constexpr std::string_view next_values = R"(
local function next_values(k, at, numbers, all)
  local values, lefts, ceiling = {}, {}, nil
  for i = 1, k do
    local counter, left = counter_at(KEYS[k + i])
    if not counter or counter + numbers > largest then return nil, i end
    local proposal = math.min(tonumber(ARGV[at + i]), largest)
    if left == -2 or proposal > counter + 86400000000 then
      if not ceiling then
        local time = redis.call('TIME')
        ceiling = time[1] * 1000000 + time[2] + 86400000000
      end
      proposal = math.min(proposal, ceiling)
    end
    values[i] = math.max(counter + numbers, proposal)
    lefts[i] = left
    if all then all[i].counter = counter end
  end
  return values, lefts
end)";

/// Returns a waiter's channel and number, if the queue member is in our format. A reader's number starts with
/// one zero. A writer's number starts with two zeros if it waits for several resources, and such a writer
/// does not block readers (R47). A reader may have two zeros too: see waiter_name().
inline constexpr std::string_view waiters = R"(
local function waiter_in(member)
  local channel, number = string.match(member, '^(redlock:[0-9a-f]+) (%d+)$')
  if channel and #channel == 48 then return channel, number end
end)";

/// Returns the PTTL of a queue: -2 if it is missing, or nothing if it is not ours. Kvrocks still reports the
/// PTTL of a queue whose last waiter has left.
inline constexpr std::string_view queues = R"(
local function left_of(queue)
  local left = redis.call('PTTL', queue)
  if left == -2 then return left end
  local first = left >= 0 and ask('ZRANGE', queue, '0', '0')
  if first and not first[1] then return -2 end
  if first and waiter_in(first[1]) then return left end
end)";

/// Returns an error if the server forbids scripts to use keys that are not in KEYS, because a release passes
/// its queues in ARGV. The probe changes nothing. Redis and Valkey skip it: they allow such keys, and would
/// log a probe that the ACL denies. We recognise them by REPL_ALL, which Dragonfly and Kvrocks lack.
///
/// Kvrocks raises this refusal even from redis.pcall, so a write to an undeclared key also needs Lua's pcall.
inline constexpr std::string_view no_notices = R"(
local function no_notices()
  if redis.REPL_ALL then return end
  local _, reply = pcall(redis.pcall, 'ZREM', KEYS[#KEYS] .. ':probe', '')
  local why = tostring(type(reply) == 'table' and reply.err or reply)
  if string.find(why, 'undeclared key') or string.find(why, 'allowed keys') then
    return redis.error_reply('UNDECLARED scripts may use only declared keys, so a release notifies nobody')
  end
end)";

/// Notifies the first waiter in one of our queues: removes "channel number" from the queue, and publishes
/// "number resource" on that channel. If that waiter is a reader, all readers before the first writer are
/// notified too. If `is_read`, only those readers are notified. Waiters whose channel has no subscriber are
/// skipped, and so are the first `skipped` waiters. A client that lacks the permissions notifies nobody. If a
/// writer was notified, returns that writer and the queue's PTTL.
///
/// If the resource is a permit beyond a waiter's pool size, that waiter keeps its place and gets no notice;
/// see waiter_number(). That holds for the first 1024 waiters.
///
/// `notified` is the reply to a release: 1, and for each of the first 100 notified waiters a digest of its
/// channel, its leading zeros, its number, its score and the index of its resource in KEYS. The search
/// for an index starts at the last one, so go through the resources in order.
inline constexpr std::string_view notify_next = R"(
local notified = {1}
local function notify_next(queue, resource, is_read, skipped)
  local left = redis.pcall('PTTL', queue)
  if type(left) ~= 'number' or left < 0 then return end
  local at, tries = skipped or '0', 0
  while tries < 100 do
    local first = redis.pcall('ZRANGE', queue, at, at, 'WITHSCORES')
    if first.err or not first[1] then break end
    local channel, number = waiter_in(first[1])
    if not channel then break end
    local zeros = #string.match(number, '^0*')
    if is_read and zeros == 0 then break end
    local pool = #number > 12 and string.sub(number, -12, -9) - 5000 or 0
    local is_beyond = pool > 0 and at + 0 < 1024 and pool <= tonumber(string.match(resource, '/(%d+)$') or 0)
    if not is_beyond then tries = tries + 1 end
    if is_beyond or is_read and zeros > 1 then
      at = at + 1
    else
      if select(2, pcall(redis.pcall, 'ZREM', queue, first[1])) ~= 1 then break end
      local heard = redis.pcall('PUBLISH', channel, number .. ' ' .. resource)
      if type(heard) ~= 'number' then break end
      local n = #notified
      if heard > 0 and n < 500 then
        notified[n + 1], notified[n + 2] = tonumber('0x' .. string.sub(channel, 9, 20)), zeros
        notified[n + 3], notified[n + 4] = tonumber(number) or 0, math.floor(tonumber(first[2]) or 0)
        local index = notified[n]
        while index < #KEYS and KEYS[index] ~= resource do index = index + 1 end
        notified[n + 5] = index
      end
      if heard > 0 and zeros ~= 1 then return zeros == 0 and first[1], left end
      if heard > 0 then is_read = true end
    end
  end
end)";

/// Returns true if the counter is above `value`, so somebody has acquired the resource meanwhile (R74).
inline constexpr std::string_view has_risen = R"(
local function has_risen(counter, value)
  return tonumber(string.match(ask('GET', counter) or '', '^%d+$') or 0) > tonumber(value)
end)";

/// Reads the node's clock, once per script.
inline constexpr std::string_view clock = R"(
local time
local function now_us()
  time = time or redis.call('TIME')
  return time[1] * 1000000 + time[2]
end
local function now_ms() return math.floor(now_us() / 1000) end)";

/// If a writer blocks a reader that began to wait at `since`, returns for how many ms it may do so (R47).
///
/// The writer must have waited longer, or have been *called*: the last reader to leave notifies the writer,
/// and puts it at the end of the queue with the score 4e15 plus the time. A call lasts 100 ms, counted in
/// whole ms like a key's ttl. The writer must also be subscribed, which we test with the message "0" that it
/// ignores. If the resource is `free`, no release will call the writer, so this function does.
inline constexpr std::string_view writer_ahead = R"(
local called = 4000000000000000
local function writer_ahead(queue, since, free)
  local life = redis.pcall('PTTL', queue)
  if type(life) ~= 'number' or life < 0 then return end
  for _, range in ipairs({{-8, -1, -math.huge}, {0, 127, since}}) do
    local list = redis.pcall('ZRANGE', queue, range[1], range[2], 'WITHSCORES')
    for i = 1, #list, 2 do
      local channel, number = waiter_in(list[i])
      local score = tonumber(list[i + 1])
      if channel and string.byte(number) ~= 48 and (score < range[3] or score >= called) then
        local calls = free and score < called
        if calls then score = called + now_us() end
        local left = life
        if score >= called then
          left = math.min(life, math.floor((score - called) / 1000) + 100 - now_ms())
        end
        if left > 0 and redis.pcall('PUBLISH', channel, calls and number .. ' ' .. free or '0') ~= 0 then
          if calls then pcall(redis.pcall, 'ZADD', queue, string.format('%.0f', score), list[i]) end
          return left
        end
        pcall(redis.pcall, 'ZREM', queue, list[i])
      end
    end
    if since == -math.huge then return end
  end
end)";

/// If the value shows readers, returns the floor, and the token of a sole reader; see reader_scripts.hpp.
inline constexpr std::string_view reading_in = R"(
local function reading_in(value)
  local floor, sole = string.match(value or '', '^redlock:readers (%d+) ?(.*)$')
  return tonumber(floor), sole ~= '' and sole or nil
end)";

/// Returns a space and the owner that one of our tokens names, and '' for any other value.
inline constexpr std::string_view owner_in = R"(
local function owner_in(token)
  local name, random = string.match(token, '^(%S+):(%x+)$')
  return random and #random == 40 and ' ' .. name or ''
end)";

/// note_owner() takes the value of a resource. with_owners() puts the owners of the first three writers or
/// sole readers, if there are any, as one text before the elements of a reply.
inline constexpr std::string_view owners = R"(
local owners, named = '', 0
local function note_owner(value)
  local token = select(2, reading_in(value)) or value
  if token and #token > 41 and #token <= 128 and named < 3 then owners, named = owners .. owner_in(token), named + 1 end
end
local function with_owners(reply)
  if owners ~= '' then table.insert(reply, 1, owners) end
  return reply
end)";

}  // namespace lua

}}}  // namespace redlock::detail
