// SPDX-License-Identifier: Apache-2.0
// redlock break: shows who holds a lock, asks, and deletes the keys that it showed.
#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <set>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <redlock/core/claim.hpp>
#include <redlock/core/every_script.hpp>
#include <redlock/text/printable.hpp>

#include "reports/holder.hpp"
#include "reports/lua.hpp"
#include "reports/nodes.hpp"
#include "reports/reports.hpp"

namespace command {
namespace {

namespace detail = redlock::detail;
using detail::joined;
using detail::printable;
using redlock::Inspection;
using redlock::Vote;
using Replies = std::vector<redlock::NodeReport>;

constexpr int not_broken = 1;

// In both scripts KEYS[1] is the lock, ARGV[1] its counter, and ARGV[2] the fence suffix.

constexpr std::string_view classify_key =
    "call('EXISTS', ARGV[1]) return (kind_of(KEYS[1], ARGV[1], ARGV[2]))";

/// Further ARGV: the queue, 'force' or '', the largest counter shown, the digests shown, the line for the
/// log. A client that adopts a lock keeps its token, but raises the counter.
constexpr std::string_view delete_key = R"(
local kind, value = kind_of(KEYS[1], ARGV[1], ARGV[2])
if not value or not string.find(ARGV[6], string.sub(redis.sha1hex(value), 1, 8), 1, true) then return 'gone' end
if kind ~= 'lock' and ARGV[4] ~= 'force' then error('ERR the key is no longer a lock', 0) end
if (counter_at(ARGV[1]) or 0) > tonumber(ARGV[5]) then error('ERR the lock has changed hands', 0) end
call('DEL', KEYS[1])
redis.log(redis.LOG_WARNING, ARGV[7])
notify_next(ARGV[3], KEYS[1])
return 'deleted')";

Nodes::Request request_of(std::string_view body, const std::string& name, const Settings& settings) {
    return {"EVAL",
            script_of(body),
            "1",
            name,
            detail::fence_key(name, settings.fence_suffix),
            settings.fence_suffix};
}

std::size_t count_of(const Replies& replies, std::string_view word) {
    return static_cast<std::size_t>(std::ranges::count(replies, word, &redlock::NodeReport::detail));
}

bool any_is(const Replies& replies, std::string_view word) { return count_of(replies, word) > 0; }

std::size_t count_answers(const Replies& replies) {
    return static_cast<std::size_t>(std::ranges::count(replies, Vote::granted, &redlock::NodeReport::vote));
}

void say_failures(const Replies& replies, const std::string& consequence) {
    for (const auto& reply : replies) {
        if (reply.vote != Vote::granted) say_failure(reply, consequence);
    }
}

/// Asks what each node has under the name. Throws without a quorum: the holder could then renew its lock on
/// the other nodes, and would restore what we delete.
Replies classify(Nodes& nodes, const std::string& name, const Settings& settings) {
    nodes.refresh();
    Replies kinds = nodes.ask({nodes.size(), request_of(classify_key, name, settings)});
    if (count_answers(kinds) >= nodes.quorum()) return kinds;
    say_failures(kinds, "could not be read");
    throw std::runtime_error{joined(
        {"nothing was deleted: only ", count_answers(kinds), " of ", nodes.size(), " nodes could be read"})};
}

/// Forty hex digits on a minority, with no owner and no counter, may well be a cached SHA-1.
bool may_be_cached_digest(const Inspection& seen) {
    const auto is_bare = [](const auto& node) { return node.owner.empty() && node.fence == 0; };
    return seen.state == Inspection::State::available && std::ranges::all_of(seen.nodes, is_bare);
}

std::uint64_t largest_counter(const Inspection& seen) {
    std::uint64_t largest = 0;
    for (const auto& node : seen.nodes) {
        if (!node.holder.empty()) largest = std::max(largest, node.fence);
    }
    return largest;
}

/// Names the holder, or everybody who has a key if there is no holder.
std::string losers_of(const Inspection& seen) {
    if (!seen.holder.empty()) return holder_of(seen.holder, seen.owner);
    std::set<std::string> losers;
    for (const auto& node : seen.nodes) {
        if (!node.holder.empty()) losers.insert(holder_of(node.holder, node.owner));
    }
    std::string text;
    for (const std::string& loser : losers) text.append(text.empty() ? "" : " and ").append(loser);
    return text;
}

std::string quoted_name(const std::string& name) {
    const std::string_view shown = detail::cut_to(name, 512);
    return joined({"'", printable(shown), shown.size() < name.size() ? "…'" : "'"});
}

/// Says who broke which lock. The node's log adds the time.
std::string log_line(const std::string& name, const Inspection& seen) {
    const passwd* account = ::getpwuid(::getuid());
    std::string user = account != nullptr ? account->pw_name : joined({"uid ", ::getuid()});
    if (const char* caller = std::getenv("SUDO_USER")) user += joined({" (sudo by ", caller, ")"});
    return joined({"redlock break: ", printable(user), " at ", owner_of_this_process(), " took ",
                   quoted_name(name), " from ", losers_of(seen)});
}

bool user_agrees(const std::string& name, const Inspection& seen) {
    if (::isatty(STDIN_FILENO) != 1) {
        throw std::runtime_error{
            "nothing was deleted: there is no terminal to prompt on; confirm with --yes"};
    }
    std::cerr << "Take " << quoted_name(name) << " from " << losers_of(seen) << "? [y/N] " << std::flush;
    std::string answer;
    if (!std::getline(std::cin, answer)) std::cerr << '\n';
    std::erase(answer, ' ');
    for (char& byte : answer) byte = static_cast<char>(std::tolower(static_cast<unsigned char>(byte)));
    return answer == "y" || answer == "yes";
}

Nodes::Request deletion_of(const std::string& name, const Inspection& seen, const Replies& kinds,
                           const Settings& settings, bool is_forced) {
    namespace lua = detail::lua;
    std::string digests;
    for (std::size_t i = 0; i < kinds.size(); ++i) {
        if (is_forced || kinds[i].detail != "foreign") digests.append(seen.nodes[i].holder).append(" ");
    }
    auto request = request_of(joined({lua::ask, lua::counters, lua::waiters, lua::notify_next, delete_key}),
                              name, settings);
    request.insert(request.end(), {detail::queue_key(name, settings.queue_suffix), is_forced ? "force" : "",
                                   std::to_string(largest_counter(seen)), digests, log_line(name, seen)});
    return request;
}

/// A renewal that overlaps the deletion can put keys back. So this repeats the deletion until it finds
/// nothing. Returns each node's last reply, or "deleted" if it has deleted a key in any pass.
Replies sweep(Nodes& nodes, const Nodes::Request& deletion, std::chrono::milliseconds pause) {
    constexpr int most_passes = 5;
    Replies result(nodes.size());
    for (int pass = 0; pass < most_passes; ++pass) {
        if (pass > 0) std::this_thread::sleep_for(pause);
        const Replies replies = nodes.ask({nodes.size(), deletion});
        for (std::size_t i = 0; i < replies.size(); ++i) {
            if (result[i].detail != "deleted") result[i] = replies[i];
        }
        if (!any_is(replies, "deleted")) return result;
    }
    throw std::runtime_error{"the key comes back after each deletion; stop the client that writes it"};
}

int leave_alone(const std::string& reason) {
    say("nothing was deleted: " + reason);
    return not_broken;
}

int report(const Replies& replies, std::size_t quorum, const std::string& name, const Inspection& seen) {
    say_failures(replies, "may still have the key");
    const std::size_t deleted = count_of(replies, "deleted");
    const std::string extent = joined({"deleted on ", deleted, " of ", replies.size(), " nodes"});
    if (count_answers(replies) < quorum)
        throw std::runtime_error{"the lock may still be held: it was " + extent};
    if (deleted == 0) return leave_alone("the keys that were shown are gone or unreachable");
    std::cout << "Took " << quoted_name(name) << " from " << losers_of(seen) << ": " << extent << ".\n";
    return 0;
}

}  // namespace

int break_lock(const Settings& settings, const std::string& name, bool is_confirmed, bool is_forced) {
    Nodes nodes{settings};
    nodes.validate_name(name);
    const Replies kinds = classify(nodes, name, settings);
    // Data on a minority stays, but does not protect a lock on the other nodes.
    if (count_of(kinds, "data") >= (any_is(kinds, "lock") ? nodes.quorum() : 1))
        return leave_alone(quoted_name(name) + " holds data that is not a lock");
    const Inspection seen = nodes.inspect({name}).front();
    std::cout << description_of(name, seen);
    if (!has_keys(seen)) return leave_alone("no node that answered has " + quoted_name(name));
    const bool is_foreign = any_is(kinds, "foreign") && count_of(kinds, "lock") < nodes.quorum();
    if (!is_forced && (is_foreign || may_be_cached_digest(seen))) {
        return leave_alone(quoted_name(name) +
                           " may be data, or another client's lock; --force deletes it anyway");
    }
    std::cout << "A holder that is alive learns of the loss only at its next renewal.\n"
                 "Until then it keeps working, even if somebody else has the lock.\n"
              << std::flush;
    if (!is_confirmed) {
        if (!user_agrees(name, seen)) return leave_alone("the answer was not yes");
        classify(nodes, name, settings);  // the quorum may have gone while we asked
        const Inspection now = nodes.inspect({name}).front();
        if (!now.holder.empty() &&
            (now.holder != seen.holder || largest_counter(now) > largest_counter(seen))) {
            return leave_alone("the lock has changed hands, and is now " + summary_of(now));
        }
    }
    const auto pause = milliseconds_of(std::min(settings.node_timeout_s, 2.0));
    return report(sweep(nodes, deletion_of(name, seen, kinds, settings, is_forced), pause), nodes.quorum(),
                  name, seen);
}

}  // namespace command
