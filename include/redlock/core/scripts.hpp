// SPDX-License-Identifier: Apache-2.0
// The Lua scripts. Each runs atomically on its node.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <span>
#include <string_view>

#include "redlock/text/sha1.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// A Lua script, and its index in `every_script`.
struct Script {
    std::size_t index;
    std::string_view text;
};

/// Concatenates texts at compile time.
template <const std::string_view&... Parts>
struct Joined {
    static constexpr auto characters = [] {
        std::array<char, (Parts.size() + ...)> joined{};
        auto end = joined.begin();
        ((end = std::copy(Parts.begin(), Parts.end(), end)), ...);
        return joined;
    }();
    static constexpr std::string_view text{characters.data(), characters.size()};
};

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
  local digest = redis.sha1hex(type(token) == 'string' and string.sub(token, 1, 1024) or '')
  return {0, i, redis.call('PTTL', KEYS[i]), tonumber(string.sub(digest, 1, 12), 16)}
end)";

/// counter_at() returns a counter and its PTTL: 0 and -2 if it is missing, or nothing if it is not in our
/// format. set_counter() does not add a ttl to a counter that has none.
inline constexpr std::string_view counters = R"(
local largest = 9007199254740991
local function counter_at(key)
  local text = ask('GET', key)
  if text == false then return 0, -2 end
  local number = text and string.find(text, '^%d+$') and tonumber(text)
  if number and number <= largest then return number, redis.call('PTTL', key) end
end
local function set_counter(key, left, text, ttl)
  if left == -1 then redis.call('SET', key, text) else redis.call('SET', key, text, 'PX', ttl) end
end
local function foreign(i)
  return redis.error_reply('FOREIGN the fencing counter of resource ' .. i ..
    ' is no number, or has no room below 2^53')
end)";

/// Returns the next values of k counters, and their PTTLs. Each value is the counter plus `numbers`, or the
/// proposal if that is larger. The proposals follow ARGV[at]. Returns nil and the resource's index if a
/// counter is foreign or would overflow.
///
/// A proposal is capped at one day ahead of the node's clock, so that one wrong clock cannot use up the range
/// of numbers. A proposal within a day of the counter skips that check.
inline constexpr std::string_view next_values = R"(
local function next_values(k, at, numbers)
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
  end
  return values, lefts
end)";

/// Returns a waiter's channel and number, if the member is in our format.
inline constexpr std::string_view waiters = R"(
local function waiter_in(member)
  local channel, number = string.match(member, '^(redlock:[0-9a-f]+) (%d+)$')
  if channel and #channel == 48 then return channel, number end
end)";

/// Returns the PTTL of a queue: -2 if it is missing, or nothing if it is not ours.
inline constexpr std::string_view queues = R"(
local function left_of(queue)
  local left = redis.call('PTTL', queue)
  if left == -2 then return left end
  local first = left >= 0 and ask('ZRANGE', queue, 0, 0)
  if first and waiter_in(first[1]) then return left end
end)";

/// Notifies the first waiter in one of our queues: removes "channel number" from the queue, and publishes
/// "number resource" on that channel. It skips waiters whose channel has no subscriber. A client that lacks
/// the permissions notifies nobody.
inline constexpr std::string_view notify_next = R"(
local function notify_next(queue, resource)
  local left = redis.pcall('PTTL', queue)
  if type(left) ~= 'number' or left < 0 then return end
  for _ = 1, 100 do
    local first = redis.pcall('ZRANGE', queue, 0, 0)
    if first.err or not first[1] then return end
    local channel, number = waiter_in(first[1])
    if not channel or redis.pcall('ZREM', queue, first[1]) ~= 1 then return end
    local heard = redis.pcall('PUBLISH', channel, number .. ' ' .. resource)
    if type(heard) ~= 'number' then return end
    if heard > 0 then return 1 end
  end
end)";

}  // namespace lua

// Unless noted, KEYS are the resources, followed (with fencing) by their counters in the same order, and
// ARGV[1] is the token. Each script runs atomically on its node, for all its resources or for none.

/// ARGV: token, ttl. Grants all the resources or names the first that is held. Without ARGV it is a probe,
/// which gives the same reply and sets nothing.
inline constexpr std::string_view acquire_text = R"(
for i = 1, #KEYS do
  if redis.call('EXISTS', KEYS[i]) == 1 then return denial(i) end
end
if #ARGV == 0 then return {1} end
for i = 1, #KEYS do redis.call('SET', KEYS[i], ARGV[1], 'NX', 'PX', ARGV[2]) end
return {1})";
inline constexpr Script acquire_script{0, Joined<lua::denial, acquire_text>::text};

/// The fast path of the next script, which saves a third of the time. It handles one resource whose counter
/// is below the proposal and at least ARGV[6], which means that its ttl was renewed recently.
inline constexpr std::string_view usual_acquire_text = R"(
if #KEYS == 2 then
  local text, proposal = redis.pcall('GET', KEYS[2]), tonumber(ARGV[4])
  local counter = type(text) == 'string' and string.find(text, '^%d+$') and tonumber(text)
  if counter and counter >= tonumber(ARGV[6]) and counter + ARGV[5] <= proposal then
    if not redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return denial(1) end
    if not redis.pcall('SET', KEYS[2], ARGV[4], 'KEEPTTL').err then return {1, proposal} end
    redis.call('DEL', KEYS[1])  -- the rest can do without KEEPTTL, which Redis 5 does not know
  end
end)";

/// ARGV: token, ttl, fence_ttl, a proposal per resource, how many fencing numbers to take from each counter,
/// and FenceRequest::renewed_since. A grant returns the last of those numbers for each resource. The counter
/// is written first, so a failure between the two writes only skips numbers.
inline constexpr std::string_view fenced_acquire_text = R"(
local k = #KEYS / 2
for i = 1, k do
  if redis.call('EXISTS', KEYS[i]) == 1 then return denial(i) end
end
local values, lefts = next_values(k, 3, tonumber(ARGV[4 + k]))
if not values then return foreign(lefts) end
for i = 1, k do
  set_counter(KEYS[k + i], lefts[i], string.format('%.0f', values[i]), ARGV[3])
  redis.call('SET', KEYS[i], ARGV[1], 'NX', 'PX', ARGV[2])
end
return {1, unpack(values)})";
inline constexpr Script fenced_acquire_script{
    1, Joined<lua::denial, usual_acquire_text, lua::ask, lua::counters, lua::next_values,
              fenced_acquire_text>::text};

/// ARGV: token, fence_ttl, a proposal per resource. Works like an acquire, but for resources that this token
/// already holds. The adopter gets its own fencing value, above the previous holder's.
inline constexpr std::string_view adopt_text = R"(
local k = #KEYS / 2
for i = 1, k do
  if ask('GET', KEYS[i]) ~= ARGV[1] then return {0, i, redis.call('PTTL', KEYS[i])} end
end
local values, lefts = next_values(k, 2, 1)
if not values then return foreign(lefts) end
for i = 1, k do set_counter(KEYS[k + i], lefts[i], string.format('%.0f', values[i]), ARGV[2]) end
return {1, unpack(values)})";
inline constexpr Script adopt_script{2, Joined<lua::ask, lua::counters, lua::next_values, adopt_text>::text};

/// ARGV: token, fence_ttl, the agreed fencing value per resource, and optionally 'above'. Raises the counters
/// to those values if the resources are still ours and nothing larger was given out.
///
/// With 'above', the counters must be strictly lower. A client with its own token may find the value already
/// there, as its own grant. If several clients adopt one token, that grant may be another's.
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
for i = 1, k do set_counter(KEYS[k + i], lefts[i], ARGV[2 + i], ARGV[2]) end
return 1)";
inline constexpr Script commit_script{3, Joined<lua::ask, lua::counters, commit_text>::text};

/// ARGV: token, ttl, with fencing also fence_ttl and our fencing value per resource, and optionally
/// 'exactly'. Only 'exactly' may shorten the ttl, because a request may arrive after an adopter has extended
/// the lease further. Returns:
///   - 1 if it extended the keys;
///   - {1, PTTL} if that much was already left, and still is;
///   - 0 if a key is not ours, or a larger fencing value was given out since;
///   - -1 if a key is missing.
inline constexpr std::string_view extend_text = R"(
local exactly = ARGV[#ARGV] == 'exactly'
local fenced = #ARGV > (exactly and 3 or 2)
local k = fenced and #KEYS / 2 or #KEYS
local absent = false
local lefts = {}
for i = 1, k do
  local owner = ask('GET', KEYS[i])
  if owner ~= false and owner ~= ARGV[1] then return 0 end
  if fenced then
    local counter, left = counter_at(KEYS[k + i])
    if not counter or tonumber(ARGV[3 + i]) > largest then return foreign(i) end
    if counter > tonumber(ARGV[3 + i]) then return 0 end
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
    longest = math.max(longest, left)
  end
  if fenced then set_counter(KEYS[k + i], lefts[i], ARGV[3 + i], ARGV[3]) end
end
if longest > 0 then return {1, longest} end
return 1)";
inline constexpr Script extend_script{4, Joined<lua::ask, lua::counters, extend_text>::text};

/// ARGV as for extend, but never 'exactly'. Restores a lease on a node that lost it while a quorum kept it.
inline constexpr std::string_view put_back_text = R"(
local fenced = #ARGV > 2
local k = fenced and #KEYS / 2 or #KEYS
local lefts = {}
for i = 1, k do
  local owner = ask('GET', KEYS[i])
  if owner ~= false and owner ~= ARGV[1] then return 0 end
  if fenced then
    local counter, left = counter_at(KEYS[k + i])
    if not counter or tonumber(ARGV[3 + i]) > largest then return foreign(i) end
    if counter > tonumber(ARGV[3 + i]) then return 0 end
    lefts[i] = left
  end
end
for i = 1, k do
  if fenced then set_counter(KEYS[k + i], lefts[i], ARGV[3 + i], ARGV[3]) end
  redis.call('SET', KEYS[i], ARGV[1], 'NX', 'PX', ARGV[2])
end
return 1)";
inline constexpr Script put_back_script{5, Joined<lua::ask, lua::counters, put_back_text>::text};

/// ARGV: token, then the resources' queues if waiters are to be notified. The queues are not KEYS, because a
/// client without permission for them must still be able to release. Deletes only the keys that are ours, and
/// notifies the first waiter for each. Returns 1 if all were ours, 2 if it also notified a waiter, and 0
/// otherwise.
inline constexpr std::string_view release_text = R"(
local called
local freed = 0
for i = 1, #KEYS do
  if ask('GET', KEYS[i]) == ARGV[1] then
    freed = freed + redis.call('DEL', KEYS[i])
    if ARGV[1 + i] then called = notify_next(ARGV[1 + i], KEYS[i]) or called end
  end
end
if freed < #KEYS then return 0 end
return called and 2 or 1)";
inline constexpr Script release_script{6,
                                       Joined<lua::ask, lua::waiters, lua::notify_next, release_text>::text};

/// KEYS: resources, then their queues. ARGV: "channel number", when the waiter began to wait, and the queue's
/// ttl. Returns 0 if all resources are free, so the waiter should try at once. Otherwise it queues the waiter
/// and returns {1, PTTL, rank, holder}: the resource is held for at most PTTL (2^53 - 1 if it has no ttl),
/// `rank` waiters are ahead, and `holder` is a digest of the holder's token.
inline constexpr std::string_view enlist_text = R"(
local k = #KEYS / 2
local lefts = {}
for i = 1, k do
  if redis.call('EXISTS', KEYS[i]) == 1 then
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
    if lefts[i] < tonumber(ARGV[3]) then redis.call('PEXPIRE', KEYS[k + i], ARGV[3]) end
    local left = redis.call('PTTL', KEYS[i])
    longest = math.max(longest, left < 0 and 9007199254740991 or left)
    local rank = redis.pcall('ZRANK', KEYS[k + i], ARGV[1])
    if type(rank) == 'number' then last = math.max(last, rank) end
    local holder = redis.pcall('GET', KEYS[i])
    if type(holder) == 'string' then holders = holders .. string.sub(holder, 1, 1024) end
  end
end
return {1, longest, last, tonumber(string.sub(redis.sha1hex(holders), 1, 12), 16)})";
inline constexpr Script enlist_script{7, Joined<lua::ask, lua::waiters, lua::queues, enlist_text>::text};

/// KEYS: resources, then their queues. ARGV: "channel number" of the waiter that leaves. If the waiter is no
/// longer in the queue, it was notified. If the resource is also still free, the notice went unused, so the
/// next waiter is notified.
inline constexpr std::string_view delist_text = R"(
local k = #KEYS / 2
for i = 1, k do
  local is_ours = (left_of(KEYS[k + i]) or -2) >= 0
  if is_ours and redis.call('ZREM', KEYS[k + i], ARGV[1]) == 0 and redis.call('EXISTS', KEYS[i]) == 0 then
    notify_next(KEYS[k + i], KEYS[i])
  end
end
return 1)";
inline constexpr Script delist_script{
    8, Joined<lua::ask, lua::waiters, lua::queues, lua::notify_next, delist_text>::text};

/// KEYS always include the counters. Changes nothing, and returns three values per resource:
///   - a digest of the holder's token ('' if free), then a space and the owner if the token names one;
///   - the PTTL;
///   - the counter, or -1 if it is not in our format.
inline constexpr std::string_view peek_text = R"(
local k = #KEYS / 2
local reply = {}
for i = 1, k do
  local token = redis.call('GET', KEYS[i])
  token = token and string.sub(token, 1, 1024)
  local name, random = string.match(token or '', '^(%S+):(%x+)$')
  name = random and #random == 40 and ' ' .. name or ''
  reply[#reply + 1] = token and string.sub(redis.sha1hex(token), 1, 8) .. name or ''
  reply[#reply + 1] = redis.call('PTTL', KEYS[i])
  reply[#reply + 1] = counter_at(KEYS[k + i]) or -1
end
return reply)";
inline constexpr Script peek_script{9, Joined<lua::ask, lua::counters, peek_text>::text};

inline constexpr std::array<const Script*, 10> every_script{
    &acquire_script,  &fenced_acquire_script, &adopt_script,  &commit_script, &extend_script,
    &put_back_script, &release_script,        &enlist_script, &delist_script, &peek_script};

static_assert(
    [] {
        for (std::size_t i = 0; i < every_script.size(); ++i) {
            if (every_script[i]->index != i) return false;
        }
        return every_script.back() == &peek_script;
    }(),
    "number the scripts by their position, and keep peek_script last");

/// A connection loads these before its first request. They exclude peek, which only inspection needs.
inline constexpr std::span<const Script* const> loaded_scripts =
    std::span{every_script}.first<every_script.size() - 1>();

/// Returns the script's SHA for EVALSHA, as 40 hex digits. The first call computes them all; doing so at
/// compile time would cost every user of the header a second. Thread-safe.
[[nodiscard]] inline std::string_view sha1_of(const Script& script) {
    static const auto names = [] {
        std::array<std::array<char, 40>, every_script.size()> all{};
        for (const Script* one : every_script) all[one->index] = sha1_hex(one->text);
        return all;
    }();
    return {names[script.index].data(), names[script.index].size()};
}

}}}  // namespace redlock::detail
