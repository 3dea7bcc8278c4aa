// SPDX-License-Identifier: Apache-2.0
// What a node is asked about itself and about our rights there, without changing anything.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/core/claim.hpp"
#include "redlock/core/scripts.hpp"
#include "redlock/options.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// What a node says of itself: sections of INFO, and what these lack.
struct SelfQuestion {
    enum Index : std::size_t { server, memory, persistence, replication, fsync, count };
};

[[nodiscard]] inline std::vector<std::vector<std::string>> self_questions() {
    return {{"INFO", "server"},
            {"INFO", "memory"},
            {"INFO", "persistence"},
            {"INFO", "replication"},
            {"CONFIG", "GET", "appendfsync"}};
}

/// What a right is needed for.
enum class Need : std::uint8_t {
    locks,  ///< to lock, extend and release
    more,   ///< for what can be done without
};

/// A request that a user with that right is refused for another reason, if at all, and that does nothing: it
/// reads, is of a key that does not exist, or has a syntax error that is looked for after the rights.
struct RightProbe {
    std::string_view right;  ///< as ACL SETUSER names it, without the plus
    Need need{};
    std::vector<std::string> words;
    std::string_view loss;  ///< what is so without it
};

/// Without CLIENT ID or KILL.
inline constexpr std::string_view late_request =
    "a request that a lost connection delays past its release may leave a key there until its ttl is over";

/// `nowhere`: a key that does not exist; `channel`: one that nobody listens to.
[[nodiscard]] inline std::vector<RightProbe> right_probes(const std::string& nowhere,
                                                          const std::string& channel,
                                                          const Options& options) {
    const std::string release_sha1{sha1_of(release_script)};
    constexpr std::string_view no_lock = "nothing is locked there";
    constexpr std::string_view no_extension = "what is locked there cannot be extended";
    constexpr std::string_view polling = "waiters poll";
    std::vector<RightProbe> probes{
        {"set", Need::locks, {"SET", nowhere, "-", "NX", "XX", "PX", "1"}, no_lock},  // never both
        {"get", Need::locks, {"GET", nowhere}, "nothing is locked or released there"},
        {"del",
         Need::locks,
         {"DEL", nowhere},
         "what is locked there cannot be released before its ttl is over"},
        {"exists",
         Need::locks,
         {"EXISTS", nowhere},
         options.fencing ? no_lock : "several resources are not locked at once there"},
        {"pttl", Need::locks, {"PTTL", nowhere}, no_extension},
        {"pexpire", Need::locks, {"PEXPIRE", nowhere, "1"}, no_extension},
        {"evalsha", Need::more, {"EVALSHA", release_sha1, "0", "-"}, "every script is sent as text"},
        {"eval",
         Need::more,
         {"EVAL", "return 1", "0", "-"},
         "a script that the server does not know cannot be run, as after SCRIPT FLUSH"},
        {"script|load",
         Need::more,
         {"SCRIPT", "LOAD", std::string{release_script.text}},
         "the first use of each script on a connection sends its text"},
        {"client|id", Need::more, {"CLIENT", "ID"}, late_request},
        {"client|kill", Need::more, {"CLIENT", "KILL", "ID", "0"}, late_request},  // ids begin at 1
    };
    if (!options.client_name.empty()) {
        probes.push_back({"client|setname",
                          Need::more,
                          {"CLIENT", "SETNAME", options.client_name},
                          "CLIENT LIST does not show who it is"});
    }
    if (options.notify) {
        probes.push_back({"zadd", Need::more, {"ZADD", nowhere, "XX", "0", "-"}, polling});
        probes.push_back({"zrank", Need::more, {"ZRANK", nowhere, "-"}, polling});
        probes.push_back({"zrange", Need::more, {"ZRANGE", nowhere, "0", "0"}, polling});
        probes.push_back({"zrem", Need::more, {"ZREM", nowhere, "-"}, polling});
        probes.push_back({"publish", Need::more, {"PUBLISH", channel, ""}, polling});
        // This connection must not subscribe. Where the server cannot say it, nothing is found. Redis 8 does
        // not say it of the command alone: there the answer to PUBLISH tells whether the channel is what is
        // refused.
        const char* may_subscribe =
            "if redis.acl_check_cmd == nil then return 1 end "
            "local is_told, may = pcall(redis.acl_check_cmd, 'SUBSCRIBE') "
            "if redis.acl_check_cmd('SUBSCRIBE', ARGV[1]) then return 1 end "
            "if not is_told then "
            "local reply = redis.pcall('PUBLISH', ARGV[1], '') "
            "may = type(reply) == 'table' and string.find(reply.err or '', 'access.*channel') "
            "end "
            "if may then return redis.error_reply('NOPERM subscribe to this channel') end "
            "return redis.error_reply('NOPERM run the subscribe command')";
        probes.push_back({"subscribe", Need::more, {"EVAL", may_subscribe, "0", channel}, polling});
    }
    return probes;
}

/// A request for a key that may exist: it reads, or is refused after the rights are looked at.
[[nodiscard]] inline std::array<std::vector<std::string>, 2> key_probes(const std::string& key) {
    return {{{"EXISTS", key}, {"SET", key, "-", "NX", "XX", "PX", "1"}}};
}

/// Whether an error says that the user may not do this at all, or not with this key or channel.
enum class Denial : std::uint8_t { none, command, key, channel, unknown_command };

[[nodiscard]] inline Denial denial_of(std::string_view error) noexcept {
    const auto says = [error](std::string_view words) { return error.find(words) != std::string_view::npos; };
    if (says("unknown command") || says("nknown subcommand")) return Denial::unknown_command;
    if (!error.starts_with("NOPERM")) return Denial::none;
    if (says("run the ")) return Denial::command;
    if (says("channel")) return Denial::channel;
    return says("key") ? Denial::key : Denial::command;
}

}}}  // namespace redlock::detail
