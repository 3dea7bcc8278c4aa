// SPDX-License-Identifier: Apache-2.0
// The fence for data on Redis, as commands for any client. Users include <redlock/fencing.hpp>.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/fence_errors.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// Lua that fences a script on a Redis data node. Put it first, after the "#!lua" line if there is one. Pass
/// the fence key, which stores the largest token, as the last key, and the token as the last argument; the
/// prologue removes both from KEYS and ARGV. It changes nothing if it ends the script with an error:
/// - "FENCED <largest token seen>": the token is late. The number has a leading 0 if it is a reader's.
/// - "FOREIGN <why>": the fence key holds something other than a number below 2^53.
/// - "INVALID <why>": the token is not from 1 to 2^53 - 1, or the fence key is also one of the other keys.
inline constexpr std::string_view fence_prologue = R"(
do
  local fence, token = table.remove(KEYS), table.remove(ARGV)
  local function is_below_2_to_the_53(text)
    return string.find(text, '^%d+$') and tonumber(text) < 9007199254740992
  end
  if not fence or not token then
    return redis.error_reply('INVALID the last key must be that of the fence, the last argument the token')
  end
  if not is_below_2_to_the_53(token) or string.sub(token, 1, 1) == '0' then
    return redis.error_reply('INVALID the last argument is no fencing token from 1 to 2^53 - 1')
  end
  for _, key in ipairs(KEYS) do
    if key == fence then return redis.error_reply('INVALID the key of the fence is that of data too') end
  end
  local seen = redis.call('GET', fence)
  if seen and not is_below_2_to_the_53(seen) then
    return redis.error_reply('FOREIGN the key of the fence holds no number below 2^53')
  end
  if seen and tonumber(seen) > tonumber(token) then return redis.error_reply('FENCED ' .. seen) end
  redis.call('SET', fence, token)
end
)";

namespace detail {

[[nodiscard]] inline std::string with_prologue(std::string_view prologue, std::string_view body) {
    std::string script;
    if (body.starts_with("#!")) {
        const std::string_view first_line = body.substr(0, body.find('\n'));
        script.append(first_line);
        body.remove_prefix(first_line.size());
    }
    return script.append(prologue).append(body);
}

}  // namespace detail

/// Returns `body` with fence_prologue inserted. A script with the no-writes flag cannot be fenced, because
/// Redis refuses to record its token. fenced_eval() also adds the fence key and the token.
[[nodiscard]] inline std::string fenced_script(std::string_view body) {
    return detail::with_prologue(fence_prologue, body);
}

/// A Lua script with its KEYS and ARGV.
struct LuaScript {
    std::string body;
    std::vector<std::string> keys{};
    std::vector<std::string> arguments{};
};

namespace detail {

/// Returns why `fence` and `token` cannot guard these keys, or an empty string.
[[nodiscard]] inline std::string fence_error(std::string_view fence, std::uint64_t token,
                                             std::span<const std::string> keys) {
    const bool is_data = std::ranges::contains(keys, fence);
    if (is_data) return "the key of the fence is that of data too";
    return fence_error(token);
}

/// Builds an EVAL of the prologue and the script, with the prologue's keys and token after the script's own.
/// Throws std::invalid_argument if they cannot guard the script.
[[nodiscard]] inline std::vector<std::string> eval_with(std::string_view prologue,
                                                        std::initializer_list<std::string_view> fence_keys,
                                                        std::uint64_t token, const LuaScript& script) {
    for (const std::string_view fence : fence_keys) {
        const std::string error = fence_error(fence, token, script.keys);
        if (!error.empty()) throw std::invalid_argument{error};
    }
    std::vector<std::string> words{"EVAL", with_prologue(prologue, script.body),
                                   std::to_string(script.keys.size() + fence_keys.size())};
    words.insert(words.end(), script.keys.begin(), script.keys.end());
    for (const std::string_view fence : fence_keys) words.emplace_back(fence);
    words.insert(words.end(), script.arguments.begin(), script.arguments.end());
    words.push_back(std::to_string(token));
    return words;
}

/// Returns true if the command has one of these upper-case names, ignoring its case.
[[nodiscard]] inline bool is_command(const std::vector<std::string>& command,
                                     std::initializer_list<std::string_view> names) {
    std::string name = command.empty() ? "" : command.front();
    for (char& c : name) {
        if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
    }
    return std::ranges::contains(names, name);
}

/// Returns true if the command replies with the integer that it stored.
[[nodiscard]] inline bool is_increment(const std::vector<std::string>& command) {
    return is_command(command, {"INCR", "INCRBY", "DECR", "DECRBY", "HINCRBY"});
}

/// Returns true if the replies to the command's batches add up to its reply.
[[nodiscard]] inline bool is_summed(const std::vector<std::string>& command) {
    return is_command(command, {"SADD", "SREM", "HSET", "HDEL", "ZREM", "DEL", "UNLINK"});
}

/// Returns true if the command can run in batches. Redis has no rollback, so later batches must be unable to
/// fail once the first has run.
[[nodiscard]] inline bool is_bulk_write(const std::vector<std::string>& command) {
    return is_summed(command) || is_command(command, {"RPUSH", "LPUSH", "RPUSHX", "LPUSHX", "HMSET", "MSET"});
}

// The parts of the script that runs one command. ARGV: the command, the fence, the token.

inline constexpr std::string_view fenced_call = R"(
local reply = redis.call(unpack(ARGV, 1, #ARGV - 2))
)";

/// Lua's numbers are doubles, so a large counter is read back as text.
inline constexpr std::string_view fenced_read_back = R"(
if math.abs(reply) >= 2^53 then
  local is_field = string.upper(ARGV[1]) == 'HINCRBY'
  local digits = is_field and redis.pcall('HGET', ARGV[2], ARGV[3]) or redis.pcall('GET', ARGV[2])
  if type(digits) == 'string' then reply = digits end
end
)";

/// Each batch repeats the first `head` words. Its size is even, which keeps pairs together.
inline constexpr std::string_view fenced_batches = R"(
local reply = 0
for first = head + 1, #ARGV - 2, 4000 do
  local words = {unpack(ARGV, 1, head)}
  for i = first, math.min(first + 3999, #ARGV - 2) do words[#words + 1] = ARGV[i] end
  local result = redis.call(unpack(words))
  reply = is_sum and reply + result or result
end
)";

/// Checks the fence again, since the command may have more keys than its first argument.
inline constexpr std::string_view fenced_epilogue = R"(
local fence, token = ARGV[#ARGV - 1], ARGV[#ARGV]
if redis.pcall('GET', fence) ~= token then  -- an error, where its type is another
  redis.call('SET', fence, token)
  return redis.error_reply('ERR the command itself changed the key of its fence, which is put back')
end
)";

/// Returns `reply`, unless Lua may have rounded an integer in it.
inline constexpr std::string_view fenced_return = R"(
local function is_rounded(value)
  if type(value) ~= 'table' then return type(value) == 'number' and math.abs(value) >= 2^53 end
  for _, element in ipairs(value) do
    if is_rounded(element) then return true end
  end
  return false
end
if is_rounded(reply) then
  return redis.error_reply('INEXACT the command ran, but Lua rounds integer replies from 2^53 on')
end
return reply
)";

/// The most values that Lua's unpack() returns: its stack has 8,000 slots, and its arguments take three.
inline constexpr std::size_t unpack_max = 7'997;

/// Returns the most words with which `command` crashes no server. Redis 5.0.14, 6.0.16 and 6.2.6 leave the
/// words on Lua's stack, and panic unless five slots remain for the reply, and two for each level of arrays.
[[nodiscard]] inline std::size_t harmless_length(const std::vector<std::string>& command) {
    const auto with_levels = [](std::size_t levels) { return 8'000 - 5 - 2 * levels; };
    if (is_bulk_write(command) ||
        is_command(command, {"ZADD", "GEOADD", "PFADD", "PFCOUNT", "PFMERGE", "XADD", "XDEL", "XACK",
                             "MSETNX", "EXISTS", "TOUCH", "BITOP", "MIGRATE", "SINTERSTORE", "SUNIONSTORE",
                             "SDIFFSTORE", "ZINTERSTORE", "ZUNIONSTORE", "ZDIFFSTORE"})) {
        return with_levels(0);
    }
    if (is_command(command, {"MGET", "HMGET", "SMISMEMBER", "ZMSCORE", "GEOHASH", "BITFIELD", "BITFIELD_RO",
                             "SORT", "SINTER", "SUNION", "SDIFF", "ZINTER", "ZUNION", "ZDIFF"})) {
        return with_levels(1);
    }
    if (is_command(command, {"GEOPOS"})) return with_levels(2);
    if (is_command(command, {"XCLAIM"})) return with_levels(3);
    if (is_command(command, {"XREAD", "XREADGROUP"})) return with_levels(5);
    return with_levels(16);  // perhaps a module's command
}

inline constexpr std::string_view too_long_for_server =
    "TOOLONG this version of Redis could crash on a command of so many words: split it";

/// could_crash() returns true if the server leaves a command's words on the stack. ARGV has over 4,000 words.
///
/// Distributions and forks mix the patches of several versions, so this tries it out: a coroutine dies of an
/// unknown command, and keeps its stack. Only if the 4,000 words are still there does it lack room for 4,000
/// more. Redis 6.2.0 to 6.2.5 leave the words too, but do not panic. Neither does Redis 7, nor Dragonfly and
/// Kvrocks, which lack REPL_ALL.
inline constexpr std::string_view fenced_could_crash = R"(
local function could_crash()
  if redis.REDIS_VERSION_NUM or not redis.REPL_ALL then return false end
  local trial = coroutine.create(function() redis.call('', unpack(ARGV, 1, 4000)) end)
  coroutine.resume(trial)
  if pcall(coroutine.resume, trial, unpack(ARGV, 1, 4000)) then return false end
  return not string.find(tostring(redis.pcall('INFO', 'server')), 'redis_version:6%.2%.[0-5]%s')
end)";

/// Returns `prologue`. If the command could crash some server, a refusal for those servers comes first.
[[nodiscard]] inline std::string guarded(std::string_view prologue, const std::vector<std::string>& command) {
    if (command.size() <= harmless_length(command)) return std::string{prologue};
    std::string lua{fenced_could_crash};
    lua.append(" if could_crash() then return redis.error_reply('")
        .append(too_long_for_server)
        .append("') end");
    return lua.append(prologue);
}

[[nodiscard]] inline std::invalid_argument too_long(const std::vector<std::string>& command,
                                                    std::string_view script_function) {
    return std::invalid_argument{"the command has " + std::to_string(command.size()) +
                                 " words, but Lua can pass at most " + std::to_string(unpack_max) +
                                 ": split it, or loop in a script with " + std::string{script_function}};
}

/// Returns Lua that runs a bulk write in batches.
[[nodiscard]] inline LuaScript in_batches(const std::vector<std::string>& command) {
    const bool is_sum = is_summed(command);
    const std::size_t head = is_command(command, {"MSET", "DEL", "UNLINK"}) ? 1 : 2;
    const std::size_t step = is_command(command, {"MSET", "HSET", "HMSET"}) ? 2 : 1;
    if ((command.size() - head) % step != 0)
        throw std::invalid_argument{"the command is missing its last value"};
    LuaScript script{"local head, is_sum = " + std::to_string(head) + (is_sum ? ", true" : ", false")};
    script.body.append(fenced_batches);
    // Redis checks the rights and the slots of declared keys before the script starts.
    const std::size_t keys_end = head == 1 ? command.size() : head;
    for (std::size_t i = 1; i < keys_end; i += step) script.keys.push_back(command[i]);
    return script;
}

[[nodiscard]] inline LuaScript in_one_call(const std::vector<std::string>& command) {
    if (command.size() > unpack_max) throw too_long(command, "fenced_eval()");
    LuaScript script{std::string{fenced_call}};
    if (is_increment(command)) script.body.append(fenced_read_back);
    if (command.size() > 1) script.keys.push_back(command[1]);
    return script;
}

}  // namespace detail

/// Builds an EVAL command that runs the script unless the token is late. Any client can send it;
/// hiredis/fenced.hpp does so with hiredis. `fence` names the key, on the same node, that stores the largest
/// token; the script must not modify it. Do not use it inside MULTI, because EXEC still runs the other
/// commands if the token is late. Throws std::invalid_argument if the token is 0 or above fencing_token_max,
/// or if `fence` is one of the script's keys.
[[nodiscard]] inline std::vector<std::string> fenced_eval(std::string_view fence, std::uint64_t token,
                                                          const LuaScript& script) {
    return detail::eval_with(fence_prologue, {fence}, token, script);
}

/// Like fenced_eval(), for a single command whose first argument is its key, such as SET or HSET.
/// - If the command modifies the fence key, it still runs; the token is then restored and an error returned.
/// - From a magnitude of 2^53, INCR, INCRBY, DECR, DECRBY and HINCRBY reply with their exact digits as a
///   string. Any other command that returns such an integer runs, and then fails with "INEXACT".
/// - A command of more than 7,997 words throws std::invalid_argument, unless it is one of the bulk writes
///   listed in docs/internals/fencing.md. Just below that length, a server older than Redis 6.2.7 may reply
///   "TOOLONG" and change nothing, because the command could crash it.
[[nodiscard]] inline std::vector<std::string> fenced_command(std::string_view fence, std::uint64_t token,
                                                             const std::vector<std::string>& command) {
    const bool is_split = command.size() > detail::harmless_length(command) && detail::is_bulk_write(command);
    LuaScript script = is_split ? detail::in_batches(command) : detail::in_one_call(command);
    script.body.append(detail::fenced_epilogue).append(detail::fenced_return);
    script.arguments = command;
    script.arguments.emplace_back(fence);
    script.arguments.push_back(std::to_string(token));
    if (is_split) return fenced_eval(fence, token, script);
    return detail::eval_with(detail::guarded(fence_prologue, command), {fence}, token, script);
}

/// Returns the side key of a fence, in which readers keep the largest token that wrote. It is in the fence's
/// hash slot, unless `fence` has a '}' but no hash tag. No two fences share a side key.
[[nodiscard]] inline std::string fence_side_key(std::string_view fence) {
    const std::size_t open = fence.find('{');
    const std::size_t close = fence.find('}', open);
    if (close != std::string_view::npos && close > open + 1) return std::string{fence} + "::redlock-written";
    return std::string{"{"}.append(fence).append("}:redlock-written");
}

/// Like fence_prologue, for a script that only reads. Pass fence_side_key() and the fence key, in this order,
/// as the last two keys, and the token as the last argument. "FENCED <token>" names a larger token that
/// wrote. "FOREIGN" and "INVALID" apply to both keys.
///
/// A reader that raises the fence stores its token with a leading 0. Writers of every release read that as
/// the same number, and store their own token without the 0, even if it is equal. So the side key is current
/// exactly as long as the 0 is there. Otherwise the fence's own number counts as written.
inline constexpr std::string_view read_fence_prologue = R"(
do
  local fence = table.remove(KEYS)
  local side = table.remove(KEYS)
  local token = table.remove(ARGV) or ''
  local function number(text, pattern)
    local value = string.find(text, pattern) and tonumber(text)
    return value and value < 2^53 and value
  end
  if not side or side == fence or not number(token, '^[1-9]%d*$') then
    return redis.error_reply('INVALID pass the side key, the fence and a token from 1 to 2^53 - 1 last')
  end
  for i = 1, #KEYS do
    if KEYS[i] == fence or KEYS[i] == side then
      return redis.error_reply('INVALID the fence or its side key is a key of the data too')
    end
  end
  local seen, record = redis.call('GET', fence) or '0', redis.call('GET', side) or 'redlock:written 0 0'
  local recorded, written = string.match(record, '^redlock:written (%d+) (%d+)$')
  if not number(seen, '^%d+$') or not written or not number(written, '^%d+$') then
    return redis.error_reply('FOREIGN the fence or its side key holds other data')
  end
  if seen ~= '0' .. recorded then written = seen end
  if tonumber(token) < tonumber(written) then return redis.error_reply('FENCED ' .. written) end
  if tonumber(token) > tonumber(seen) then
    redis.call('SET', side, 'redlock:written ' .. token .. ' ' .. written)
    redis.call('SET', fence, '0' .. token)
  end
end
)";

/// Returns `body` with read_fence_prologue inserted. The body must only read, but the script must not have
/// the no-writes flag, because it records the token.
[[nodiscard]] inline std::string fenced_read_script(std::string_view body) {
    return detail::with_prologue(read_fence_prologue, body);
}

/// Like fenced_eval(), for a script that only reads: it runs unless a larger token has written. `fence` is
/// the key that the writers use. Nothing checks that the script does not write. Also throws
/// std::invalid_argument if fence_side_key() is one of the script's keys.
[[nodiscard]] inline std::vector<std::string> fenced_read_eval(std::string_view fence, std::uint64_t token,
                                                               const LuaScript& script) {
    return detail::eval_with(read_fence_prologue, {fence_side_key(fence), fence}, token, script);
}

/// Like fenced_read_eval(), for a single command that only reads and whose first argument is its key, such as
/// GET or HGETALL. An integer reply with a magnitude of 2^53 or more fails with "INEXACT". Also throws
/// std::invalid_argument if the command is empty or has more than 7,997 words. "TOOLONG" is as in
/// fenced_command().
[[nodiscard]] inline std::vector<std::string> fenced_read_command(std::string_view fence, std::uint64_t token,
                                                                  const std::vector<std::string>& command) {
    if (command.empty()) throw std::invalid_argument{"the command is empty"};
    if (command.size() > detail::unpack_max) throw detail::too_long(command, "fenced_read_eval()");
    LuaScript script{"local reply = redis.call(unpack(ARGV, 1, #ARGV))", {}, command};
    script.body.append(detail::fenced_return);
    if (command.size() > 1) script.keys = {command[1]};
    return detail::eval_with(detail::guarded(read_fence_prologue, command), {fence_side_key(fence), fence},
                             token, script);
}

}}  // namespace redlock
