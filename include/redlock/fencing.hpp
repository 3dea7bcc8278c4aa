// SPDX-License-Identifier: Apache-2.0
// Helpers that let a protected resource reject late holders by their fencing token.
//
// A holder may be paused until its lock has expired, and write afterwards. No lock can prevent that, but the
// resource can, if every write carries a fencing token and the resource remembers the largest one it has
// seen. The check and the write must be one atomic step, and the remembered token must be durable.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <map>
#include <mutex>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "redlock/result.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace v0_3 {

namespace detail {

[[nodiscard]] inline Failure fenced_off(std::string_view resource, std::uint64_t token,
                                        const std::string& seen) {
    return Failure{errc::fenced, "'" + std::string{resource} + "' has seen the fencing token " + seen +
                                     ", later than " + std::to_string(token)};
}

/// Returns why `token` is not a valid fencing token, or an empty string.
[[nodiscard]] inline std::string fence_error(std::uint64_t token) {
    if (token == 0) return "0 is not a fencing token";
    if (token <= fencing_token_max) return {};
    return std::to_string(token) + " is not a fencing token: it must be below 2^53";
}

/// The return type of FenceGuard::apply() for an action that returns T: Result<T>, or T if it is a Result.
template <class T>
struct GuardedResult {
    using Type = Result<std::remove_cvref_t<T>>;
};
template <class T>
struct GuardedResult<Result<T>> {
    using Type = Result<T>;
};

}  // namespace detail

/// Fences resources inside this process, such as a file that no other process writes. Remembers one token per
/// resource until it is destroyed or forget() is called.
///
/// Thread-safe: a call waits for other threads' actions, however long they take. An action may call the same
/// guard, but must not wait for another thread that does.
class FenceGuard {
   public:
    /// Records the token unless a larger one came before. The same token may be used any number of times.
    /// - errc::fenced: a larger token came before.
    /// - errc::invalid_argument: the token is 0 or above fencing_token_max, or the call comes from an action
    ///   on the same resource with a smaller token, whose remaining writes would be late.
    [[nodiscard]] Result<void> admit(std::string_view resource, std::uint64_t token) {
        return apply(resource, token, [] {});
    }

    /// Runs `action` if admit() accepts the token. The check and the action are atomic with respect to all
    /// other threads' calls, on any resource. Returns the action's value as a Result (unchanged if it already
    /// is one), or the Failure of admit(). If the action throws, the exception propagates and the token stays
    /// recorded, since the action may have written: smaller tokens are late, and the same one may retry.
    template <class Action>
    [[nodiscard]] auto apply(std::string_view resource, std::uint64_t token, Action action) ->
        typename detail::GuardedResult<std::invoke_result_t<Action>>::Type {
        const std::lock_guard lock{mutex_};
        if (auto refusal = note(resource, token)) return *std::move(refusal);
        const RunningAction this_action{actions_, {resource, token}};
        if constexpr (std::is_void_v<std::invoke_result_t<Action>>) {
            std::move(action)();
            return {};
        } else {
            return std::move(action)();
        }
    }

    /// Returns the largest token seen, or 0.
    [[nodiscard]] std::uint64_t largest(std::string_view resource) const {
        const std::lock_guard lock{mutex_};
        const auto entry = largest_.find(resource);
        return entry == largest_.end() ? 0 : entry->second;
    }

    /// Forgets the resource's token. Call it only when no holder of an earlier lock can still write.
    void forget(std::string_view resource) {
        const std::lock_guard lock{mutex_};
        if (const auto entry = largest_.find(resource); entry != largest_.end()) largest_.erase(entry);
    }

   private:
    struct Entry {
        std::string_view resource;
        std::uint64_t token;
    };

    /// Records an action while it runs. Actions of one guard can nest.
    class RunningAction {
       public:
        RunningAction(std::vector<Entry>& actions, Entry action) : actions_{actions} {
            actions_.push_back(action);
        }
        RunningAction(const RunningAction&) = delete;
        RunningAction& operator=(const RunningAction&) = delete;
        ~RunningAction() { actions_.pop_back(); }

       private:
        std::vector<Entry>& actions_;
    };

    [[nodiscard]] std::optional<Failure> note(std::string_view resource, std::uint64_t token) {
        if (auto error = detail::fence_error(token); !error.empty()) {
            return Failure{errc::invalid_argument, std::move(error)};
        }
        for (const Entry& action : actions_) {
            if (action.resource != resource || action.token >= token) continue;
            return Failure{errc::invalid_argument, "'" + std::string{resource} + "' is being written with " +
                                                       std::to_string(action.token) + ", before " +
                                                       std::to_string(token)};
        }
        auto entry = largest_.find(resource);
        if (entry == largest_.end()) entry = largest_.emplace(resource, token).first;
        if (token < entry->second) return detail::fenced_off(resource, token, std::to_string(entry->second));
        entry->second = token;
        return std::nullopt;
    }

    mutable std::recursive_mutex mutex_;  // an action may call the guard
    std::vector<Entry> actions_;          // the running actions, all on the thread that holds the mutex
    std::map<std::string, std::uint64_t, std::less<>> largest_;
};

/// Lua that fences a script on a Redis data node. Put it first, after the "#!lua" line if there is one. Pass
/// the fence key, which stores the largest token, as the last key, and the token as the last argument; the
/// prologue removes both from KEYS and ARGV. It changes nothing if it ends the script with an error:
/// - "FENCED <largest token seen>": the token is late.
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

/// Returns `body` with fence_prologue inserted. A script with the no-writes flag cannot be fenced, because
/// Redis refuses to record its token. fenced_eval() also adds the fence key and the token.
[[nodiscard]] inline std::string fenced_script(std::string_view body) {
    std::string script;
    if (body.starts_with("#!")) {
        const std::string_view first_line = body.substr(0, body.find('\n'));
        script.append(first_line);
        body.remove_prefix(first_line.size());
    }
    return script.append(fence_prologue).append(body);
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
    const bool is_data = std::find(keys.begin(), keys.end(), fence) != keys.end();
    if (is_data) return "the key of the fence is that of data too";
    return fence_error(token);
}

/// Returns true if the command has one of these upper-case names, ignoring its case.
[[nodiscard]] inline bool is_command(const std::vector<std::string>& command,
                                     std::initializer_list<std::string_view> names) {
    std::string name = command.empty() ? "" : command.front();
    for (char& c : name) {
        if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
    }
    return std::find(names.begin(), names.end(), name) != names.end();
}

/// Returns true if the command replies with the integer that it stored.
[[nodiscard]] inline bool is_increment(const std::vector<std::string>& command) {
    return is_command(command, {"INCR", "INCRBY", "DECR", "DECRBY", "HINCRBY"});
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

/// Checks the fence again, since the command may have more keys than its first argument. Then checks the
/// reply.
inline constexpr std::string_view fenced_epilogue = R"(
local fence, token = ARGV[#ARGV - 1], ARGV[#ARGV]
if redis.pcall('GET', fence) ~= token then  -- an error, where its type is another
  redis.call('SET', fence, token)
  return redis.error_reply('ERR the command itself changed the key of its fence, which is put back')
end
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

/// Returns Lua that runs a long command in batches. Redis has no rollback, so this accepts only commands
/// whose later batches cannot fail once the first has run. Throws std::invalid_argument for all others.
[[nodiscard]] inline LuaScript in_batches(const std::vector<std::string>& command) {
    const bool is_sum = is_command(command, {"SADD", "SREM", "HSET", "HDEL", "ZREM", "DEL", "UNLINK"});
    if (!is_sum && !is_command(command, {"RPUSH", "LPUSH", "RPUSHX", "LPUSHX", "HMSET", "MSET"})) {
        throw std::invalid_argument{"the command has " + std::to_string(command.size()) +
                                    " words, but Lua can pass at most " + std::to_string(unpack_max) +
                                    ": split it, or loop in a script with fenced_eval()"};
    }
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
    const std::string error = detail::fence_error(fence, token, script.keys);
    if (!error.empty()) throw std::invalid_argument{error};
    std::vector<std::string> words{"EVAL", fenced_script(script.body),
                                   std::to_string(script.keys.size() + 1)};
    words.insert(words.end(), script.keys.begin(), script.keys.end());
    words.emplace_back(fence);
    words.insert(words.end(), script.arguments.begin(), script.arguments.end());
    words.push_back(std::to_string(token));
    return words;
}

/// Like fenced_eval(), for a single command whose first argument is its key, such as SET or HSET.
/// - If the command modifies the fence key, it still runs; the token is then restored and an error returned.
/// - From a magnitude of 2^53, INCR, INCRBY, DECR, DECRBY and HINCRBY reply with their exact digits as a
///   string. Any other command that returns such an integer runs, and then fails with "INEXACT".
/// - A command of more than 7,997 words throws std::invalid_argument, unless it is one of the bulk writes
///   listed in docs/fencing.md.
[[nodiscard]] inline std::vector<std::string> fenced_command(std::string_view fence, std::uint64_t token,
                                                             const std::vector<std::string>& command) {
    LuaScript script =
        command.size() > detail::unpack_max ? detail::in_batches(command) : detail::in_one_call(command);
    script.body.append(detail::fenced_epilogue);
    script.arguments = command;
    script.arguments.emplace_back(fence);
    script.arguments.push_back(std::to_string(token));
    return fenced_eval(fence, token, script);
}

/// PostgreSQL statement that creates the fence table, unless the search_path already has one. It needs a
/// privilege only to create the table. Safe to run at any time, inside or outside a transaction, and from
/// several sessions at once. Warns if a schema outside the search_path has such a table too, because the two
/// share no tokens.
inline constexpr std::string_view postgres_fence_table =
    "DO $$ BEGIN "
    "PERFORM pg_advisory_xact_lock(hashtext('redlock_fence')); "
    // IF NOT EXISTS looks at one schema only, and to_regclass() may answer from a stale cache.
    "BEGIN PERFORM 1 FROM redlock_fence LIMIT 0; "
    "EXCEPTION WHEN insufficient_privilege THEN NULL; "
    "WHEN undefined_table THEN "
    "IF EXISTS (SELECT 1 FROM pg_catalog.pg_class WHERE relname = 'redlock_fence') THEN "
    "RAISE WARNING 'another redlock_fence exists outside the search_path; the new one does not know its "
    "tokens'; "
    "END IF; "
    "CREATE TABLE redlock_fence (resource text PRIMARY KEY, "
    "token bigint NOT NULL CHECK (token BETWEEN 1 AND 9007199254740991)); "
    "END; END $$";

/// PostgreSQL statement that checks and records a token: $1 is the resource, $2 the token. Returns one row if
/// the token is admitted and none if it is late. Run it first in the transaction that writes: it locks the
/// resource's row until commit, which makes check and write atomic. Most clients cut a name at its first NUL,
/// so always pass a digest of such a name. None of these errors admits the token:
/// - 40001: a concurrent commit, at REPEATABLE READ or SERIALIZABLE. Retry the whole transaction.
/// - 40P01: transactions fenced several resources in different orders. Retry likewise.
/// - 23514: the token is 0 or above fencing_token_max.
/// - 22021: the name is not valid in the database's encoding.
/// - 54000: the name is too long (from about 2,600 bytes).
inline constexpr std::string_view postgres_fence =
    "INSERT INTO redlock_fence AS f (resource, token) VALUES ($1, $2) "
    "ON CONFLICT (resource) DO UPDATE SET token = EXCLUDED.token WHERE f.token <= EXCLUDED.token "
    "RETURNING f.token";

}}  // namespace redlock
