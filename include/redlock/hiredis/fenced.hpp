// SPDX-License-Identifier: Apache-2.0
// Fenced writes and reads on a Redis data node, over your own hiredis connection.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/scrub.hpp"
#include "redlock/detail/platform/no_sigpipe.hpp"
#include "redlock/fencing.hpp"
#include "redlock/hiredis/api.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace hiredis {

/// Suppresses SIGPIPE on this thread while it lives. hiredis can raise that signal on a write. On macOS,
/// set SO_NOSIGPIPE on the socket too; the calls below do that themselves.
using NoSigpipe = detail::NoSigpipe;

}}}  // namespace redlock::hiredis

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Runs one command. Returns null if the connection failed.
[[nodiscard]] inline hiredis::ReplyPtr ask(redisContext& connection,
                                           const std::vector<std::string>& arguments) {
    std::vector<const char*> texts;
    std::vector<std::size_t> sizes;
    for (const std::string& word : arguments) {
        texts.push_back(word.data());
        sizes.push_back(word.size());
    }
    if (connection.err == 0 && !disable_sigpipe(connection.fd)) {
        connection.err = REDIS_ERR_EOF;
        std::snprintf(connection.errstr, sizeof connection.errstr, "Server closed the connection");
    }
    if (connection.err != 0) return nullptr;
    const hiredis::NoSigpipe no_sigpipe;
    return hiredis::ReplyPtr{static_cast<redisReply*>(
        redisCommandArgv(&connection, static_cast<int>(arguments.size()), texts.data(), sizes.data()))};
}

/// Makes the open transaction fail: EXEC would run its other commands even if the script found the token
/// stale. A command without its arguments cannot be queued, and that makes EXEC discard them all.
[[nodiscard]] inline Failure refuse_transaction(redisContext& connection) {
    static_cast<void>(ask(connection, {"EVAL"}));
    return Failure{errc::invalid_argument,
                   "the connection is inside MULTI, where a stale token would not stop the other writes; "
                   "EXEC will refuse this transaction"};
}

/// Returns true if the reply has an integer that Lua, whose numbers are doubles, may have rounded.
[[nodiscard]] inline bool is_rounded(const redisReply& reply) noexcept {
    constexpr auto exact_max = static_cast<long long>(fencing_token_max);
    if (reply.type == REDIS_REPLY_INTEGER) return reply.integer > exact_max || reply.integer < -exact_max;
    for (std::size_t i = 0; i < reply.elements; ++i) {
        if (is_rounded(*reply.element[i])) return true;
    }
    return false;
}

/// Builds an integer reply from `digits`. hiredis will free it, so hiredis has to allocate it.
[[nodiscard]] inline Result<hiredis::ReplyPtr> integer_reply(std::string_view digits) {
    const std::string bytes = joined({":", digits, "\r\n"});
    const std::unique_ptr<redisReader, decltype(&redisReaderFree)> reader{redisReaderCreate(),
                                                                          &redisReaderFree};
    void* reply = nullptr;
    if (reader && redisReaderFeed(reader.get(), bytes.data(), bytes.size()) == REDIS_OK) {
        redisReaderGetReply(reader.get(), &reply);
    }
    if (reply == nullptr) return Failure{errc::unknown, "the command ran, but its reply cannot be read"};
    return hiredis::ReplyPtr{static_cast<redisReply*>(reply)};
}

/// Runs an EVAL that checks the fence first. Error messages never contain `secrets`.
[[nodiscard]] inline Result<hiredis::ReplyPtr> run_fenced(redisContext& connection, std::string_view fence,
                                                          std::uint64_t token,
                                                          const std::vector<std::string>& arguments,
                                                          std::vector<std::string_view> secrets) {
    if ((connection.flags & REDIS_BLOCK) == 0) {
        return Failure{errc::invalid_argument, "the connection is non-blocking, but must be blocking"};
    }
    hiredis::ReplyPtr reply = ask(connection, arguments);
    if (!reply)
        return Failure{errc::unknown,
                       std::string{"the connection to the fenced server failed: "} + connection.errstr};
    const std::string_view node_text = hiredis::text_of(*reply);
    if (reply->type == REDIS_REPLY_STATUS && node_text == "QUEUED") return refuse_transaction(connection);
    if (is_rounded(*reply)) {
        return Failure{errc::unknown, "INEXACT the script ran, but Lua rounds integer replies from 2^53 on"};
    }
    if (reply->type != REDIS_REPLY_ERROR) return reply;
    if (node_text == too_long_for_server) return Failure{errc::invalid_argument, std::string{node_text}};
    constexpr std::string_view refusal = "FENCED ";
    if (node_text.starts_with(refusal)) {
        // A reader's token has a leading 0.
        const std::size_t digits =
            std::min(node_text.find_first_not_of('0', refusal.size()), node_text.size());
        return fenced_off(fence, token, std::string{node_text.substr(digits)});
    }
    secrets.push_back(fence);
    return Failure{errc::unknown, scrubbed(node_text, secrets)};
}

/// Returns the script's keys and arguments, which no error message may contain.
[[nodiscard]] inline std::vector<std::string_view> secrets_of(const LuaScript& script) {
    std::vector<std::string_view> secrets{script.keys.begin(), script.keys.end()};
    secrets.insert(secrets.end(), script.arguments.begin(), script.arguments.end());
    return secrets;
}

/// Returns the EVAL that `build` makes, or its objection as a Failure.
template <class Body>
[[nodiscard]] Result<std::vector<std::string>> built(
    std::vector<std::string> (*build)(std::string_view, std::uint64_t, const Body&), std::string_view fence,
    std::uint64_t token, const Body& body) {
    try {
        return build(fence, token, body);
    } catch (const std::invalid_argument& error) {
        return Failure{errc::invalid_argument, error.what()};
    }
}

}}}  // namespace redlock::detail

namespace redlock { inline namespace REDLOCK_ABI { namespace hiredis {

/// Runs one command, such as {"SET", key, value}, unless the fencing token is stale, and returns its reply.
/// The command's first argument is its key. `fence` is the key, on the same node, that stores the largest
/// token seen so far.
///
/// Errors:
/// - errc::fenced: a larger token came first. The command did not run.
/// - errc::unknown: the connection failed, or the node returned an error.
/// - errc::invalid_argument: the command did not run, because
///   - it is empty, or too long for fenced_command(); nothing is sent;
///   - it is so long that it could crash this version of Redis;
///   - the token is 0 or above fencing_token_max;
///   - `fence` is the key of the data;
///   - the connection is non-blocking; or
///   - the connection is inside MULTI. EXEC then fails too; see docs/guide/fencing-redis.md for transactions.
///
/// INCR, INCRBY, DECR, DECRBY and HINCRBY return exact 64-bit integers. Any other integer with a magnitude of
/// 2^53 or more gives errc::unknown ("INEXACT"), although the command ran.
///
/// No other reply may be outstanding on the connection. Blocks for one round trip, or two inside MULTI,
/// subject to the connection's timeout. Thread-safe for different connections.
[[nodiscard]] inline Result<ReplyPtr> fenced(redisContext& connection, std::string_view fence,
                                             std::uint64_t token, const std::vector<std::string>& command) {
    if (command.empty()) return Failure{errc::invalid_argument, "the command is empty"};
    const auto words = detail::built(fenced_command, fence, token, command);
    if (!words) return words.error();
    auto reply = detail::run_fenced(connection, fence, token, *words, {command.begin() + 1, command.end()});
    const bool is_digits = reply && (*reply)->type == REDIS_REPLY_STRING && detail::is_increment(command);
    if (is_digits) return detail::integer_reply(text_of(**reply));
    return reply;
}

/// Runs a Lua script unless the fencing token is stale; otherwise like fenced(). The script sees only its own
/// keys and arguments, and must not change the fence's key.
[[nodiscard]] inline Result<ReplyPtr> fenced_eval(redisContext& connection, std::string_view fence,
                                                  std::uint64_t token, const LuaScript& script) {
    const auto words = detail::built(redlock::fenced_eval, fence, token, script);
    if (!words) return words.error();
    return detail::run_fenced(connection, fence, token, *words, detail::secrets_of(script));
}

/// Runs one command that only reads, such as {"GET", key}, unless a larger token has written (errc::fenced).
/// Readers do not refuse each other. Afterwards, a write with a smaller token is stale. `fence` is the key
/// that the writers use; the node's user also needs GET and SET on fence_side_key(). Nothing checks that the
/// command does not write. Errors, blocking and thread safety are those of fenced().
[[nodiscard]] inline Result<ReplyPtr> fenced_read(redisContext& connection, std::string_view fence,
                                                  std::uint64_t token,
                                                  const std::vector<std::string>& command) {
    const auto words = detail::built(fenced_read_command, fence, token, command);
    if (!words) return words.error();
    return detail::run_fenced(connection, fence, token, *words, {command.begin() + 1, command.end()});
}

/// Runs a Lua script that only reads; otherwise like fenced_read(). The script sees only its own keys and
/// arguments.
[[nodiscard]] inline Result<ReplyPtr> fenced_read_eval(redisContext& connection, std::string_view fence,
                                                       std::uint64_t token, const LuaScript& script) {
    const auto words = detail::built(redlock::fenced_read_eval, fence, token, script);
    if (!words) return words.error();
    return detail::run_fenced(connection, fence, token, *words, detail::secrets_of(script));
}

}}}  // namespace redlock::hiredis
