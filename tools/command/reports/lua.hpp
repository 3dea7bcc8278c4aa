// SPDX-License-Identifier: Apache-2.0
// The Lua functions with which list and break tell locks from other data. Values never leave the node.
#pragma once

#include <string>
#include <string_view>

#include <redlock/detail/base/format.hpp>

namespace command {

/// call() is redis.call(), but names a missing right, which Redis 7.0 does not do within a script. It returns
/// nil for a key of another type.
///
/// kind_of() returns one of these words, and the value:
///   free     there is no key
///   lock     a token of this library. It could be a stored SHA-1, so it needs a ttl, a counter or a pid too.
///            Or a reading, whose value is longer than a token if it includes its sole reader's.
///   foreign  a short string that could be the token of another Redlock client
///   data     anything else, such as fencing counters of both formats, marks, lists and sets of readers
inline constexpr std::string_view lock_functions = R"(
local function says(reply, pattern)
  return type(reply) == 'table' and reply.err and string.find(reply.err, pattern)
end
local function is_key_denied(reply)
  return says(reply, 'access.* key') and not says(reply, 'accessing undeclared key')
end
local function call(name, ...)
  local reply = redis.pcall(name, ...)
  if not says(reply, '') then return reply end
  if says(reply, 'WRONGTYPE') then return nil end
  if is_key_denied(reply) then error('NOPERM the user lacks the right to the key ' .. (...), 0) end
  if says(reply, "can't run") or says(reply, 'permissions to run') then
    error('NOPERM the user lacks the right +' .. string.lower(name), 0)
  end
  error(reply.err, 0)
end
local may_measure = true
local function is_long(key)
  local size = may_measure and redis.pcall('STRLEN', key)
  if type(size) == 'number' then return size > 256 end
  may_measure = says(size, 'WRONGTYPE')
end
local function kind_of(key, counter, suffix)
  if string.sub(key, -#suffix - 2) == '}:' .. suffix or string.sub(key, -#suffix - 2) == '::' .. suffix then
    return 'data'
  end
  if is_long(key) then return 'data' end
  local value = call('GET', key)
  if value == false then return 'free' end
  if value and #value <= 256 and string.find(value, '^redlock:readers %d') then return 'lock', value end
  if not value or #value > 128 then return 'data' end
  if string.find(value, '^since %d+ in %w+$') or string.find(value, '^redlock lists\n') then return 'data' end
  local is_mark_key = string.find(key, 'since$') or string.find(key, 'epoch$')
  if is_mark_key and string.find(value, '^%d+ %S+ %S+ %S+$') then return 'data' end
  if string.find(value, '^%d+$') and (string.find(key, '[}:]:fence$') or string.find(key, ':redlock%-fence$')) then
    return 'data'
  end
  local random = string.match(value, '^%x+$') or string.match(value, '^%S+:(%x+)$')
  local is_ours = random and #random == 40 and
    (call('PTTL', key) >= 0 or string.find(value, ':%d+:%x+$') or call('EXISTS', counter) == 1)
  return is_ours and 'lock' or 'foreign', value
end
)";

/// A script that can use these functions. Its errors reach the client without Lua's line numbers.
[[nodiscard]] inline std::string script_of(std::string_view body) {
    return redlock::detail::joined({lock_functions, "local is_done, reply = pcall(function() ", body,
                                    " end) return is_done and reply or redis.error_reply(reply)"});
}

}  // namespace command
