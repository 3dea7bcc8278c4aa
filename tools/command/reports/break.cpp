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

#include <redlock/detail/base/format.hpp>
#include <redlock/detail/protocol/every_script.hpp>
#include <redlock/detail/protocol/lock_spec.hpp>
#include <redlock/detail/protocol/reader_scripts.hpp>
#include <redlock/detail/settings/environment.hpp>

#include "reports/holder.hpp"
#include "reports/lua.hpp"
#include "reports/nodes.hpp"
#include "reports/permits.hpp"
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

// In all scripts KEYS[1] is the lock. ARGV begins with its counter, the fence suffix and its set of readers.

constexpr std::string_view classify_key =
    "call('EXISTS', ARGV[1]) return (kind_of(KEYS[1], ARGV[1], ARGV[2]))";

/// Returns the digests of the tokens that hold a lock with this value, and whether they come from a set of
/// ours. Of many readers it takes those that stay longest. A reading that has lost its set goes by its value.
constexpr std::string_view digests_in = R"(
local function digests_in(value)
  local floor, sole = reading_in(value)
  local has_set = floor and not sole and call('PTTL', ARGV[3]) >= 0 and call('ZRANGE', ARGV[3], -1000, -1)
  local digests = {}
  for i, token in ipairs(has_set or {sole or value}) do
    digests[i] = string.sub(redis.sha1hex(token), 1, 8)
  end
  return digests, has_set
end)";

constexpr std::string_view list_readers = R"(
local _, value = kind_of(KEYS[1], ARGV[1], ARGV[2])
return reading_in(value) and table.concat(digests_in(value), ' ') or '')";

/// Further ARGV: the queue, 'force' or '', the largest counter shown, the digests shown, the line for the
/// log. A client that adopts a lock keeps its token, but raises the counter. A reading goes as a whole if one
/// of the readers that were shown is still in it, and then a waiting writer is called as by the last reader.
constexpr std::string_view delete_key = R"(
local kind, value = kind_of(KEYS[1], ARGV[1], ARGV[2])
if not value then return 'gone' end
local shown, was_shown = {}, false
for digest in string.gmatch(ARGV[7], '%S+') do shown[digest] = true end
local digests, has_set = digests_in(value)
for _, digest in ipairs(digests) do was_shown = was_shown or shown[digest] end
if not was_shown then return 'gone' end
if kind ~= 'lock' and ARGV[5] ~= 'force' then error('ERR the key is no longer a lock', 0) end
if (counter_at(ARGV[1]) or 0) > tonumber(ARGV[6]) then error('ERR the lock has changed hands', 0) end
call('DEL', KEYS[1])
if has_set then call('DEL', ARGV[3]) end
redis.log(redis.LOG_WARNING, ARGV[8])
if reading_in(value) then wake(ARGV[4], KEYS[1], false, true) else notify_next(ARGV[4], KEYS[1]) end
return 'deleted')";

/// lua::wake needs this function.
constexpr std::string_view digits = " local function digits(number) return string.format('%.0f', number) end";

Nodes::Request request_of(std::string_view body, const std::string& name, const redlock::Options& options) {
    return {"EVAL",
            script_of(body),
            "1",
            name,
            detail::fence_key(name, options.fence_suffix),
            options.fence_suffix,
            detail::fence_key(name, detail::readers_suffix)};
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
Replies classify(Nodes& nodes, const std::string& name) {
    nodes.refresh();
    Replies kinds = nodes.ask({nodes.size(), request_of(classify_key, name, nodes.options())});
    if (count_answers(kinds) >= nodes.quorum()) return kinds;
    say_failures(kinds, "could not be read");
    throw std::runtime_error{
        joined({"nothing was deleted: ", only(count_answers(kinds), nodes.size()), " could be read"})};
}

/// Forty hex digits on a minority, with no owner and no counter, may well be a cached SHA-1.
bool may_be_cached_digest(const Inspection& seen) {
    const auto is_bare = [](const auto& node) {
        return node.owner.empty() && node.fence == 0 && node.readers == 0;
    };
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
    if (!seen.holder.empty()) return holder_of(seen);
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
    return joined({"redlock break: ", printable(user), " at ", detail::owner_for(detail::this_process()),
                   " took ", quoted_name(name), " from ", losers_of(seen)});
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

/// Returns the digests of the tokens that may be deleted. An Inspection only counts readers, so this asks for
/// theirs. The fencing counter alone would not tell two readings apart if the clients have fencing off.
std::string digests_of(Nodes& nodes, const std::string& name, const Inspection& seen, const Replies& kinds,
                       bool is_forced) {
    const auto request =
        request_of(joined({detail::lua::reading_in, digests_in, list_readers}), name, nodes.options());
    std::vector<Nodes::Request> requests(nodes.size());
    std::string digests;
    for (std::size_t i = 0; i < kinds.size(); ++i) {
        if (seen.nodes[i].readers > 0) {
            requests[i] = request;
        } else if (is_forced || kinds[i].detail != "foreign") {
            digests.append(seen.nodes[i].holder).append(" ");
        }
    }
    for (const auto& reply : nodes.ask(requests)) {
        if (reply.vote == Vote::granted) digests.append(reply.detail).append(" ");
    }
    return digests;
}

Nodes::Request deletion_of(const std::string& name, const Inspection& seen, const std::string& digests,
                           const redlock::Options& options, bool is_forced) {
    namespace lua = detail::lua;
    auto request =
        request_of(joined({lua::ask, lua::counters, lua::waiters, lua::notify_next, lua::clock, digits,
                           lua::writer_ahead, lua::wake, lua::reading_in, digests_in, delete_key}),
                   name, options);
    request.insert(request.end(), {detail::queue_key(name, options.queue_suffix), is_forced ? "force" : "",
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
    Nodes nodes{connect(settings)};
    nodes.validate_name(name);
    const Replies kinds = classify(nodes, name);
    // Data on a minority stays, but does not protect a lock on the other nodes.
    if (count_of(kinds, "data") >= (any_is(kinds, "lock") ? nodes.quorum() : 1))
        return leave_alone(quoted_name(name) + " holds data that is not a lock");
    const Inspection seen = nodes.inspect({name}).front();
    std::cout << description_of(
        name, seen, has_keys(seen) ? "" : line_on_permits(name, held_permits(nodes, nodes.quorum(), name)));
    if (!has_keys(seen)) return leave_alone("found no key " + quoted_name(name));
    const bool is_foreign = any_is(kinds, "foreign") && count_of(kinds, "lock") < nodes.quorum();
    if (!is_forced && (is_foreign || may_be_cached_digest(seen))) {
        return leave_alone(quoted_name(name) +
                           " may be data, or another client's lock; --force deletes it anyway");
    }
    const std::string digests = digests_of(nodes, name, seen, kinds, is_forced);
    std::cout << "A holder that is alive may learn of the loss only at its next renewal.\n"
                 "Until then it keeps working, even if somebody else has the lock.\n"
              << std::flush;
    if (!is_confirmed) {
        if (!user_agrees(name, seen)) return leave_alone("the answer was not yes");
        classify(nodes, name);  // the quorum may have gone while we asked
        const Inspection now = nodes.inspect({name}).front();
        if (!now.holder.empty() &&
            (now.holder != seen.holder || largest_counter(now) > largest_counter(seen))) {
            return leave_alone("the lock has changed hands, and is now " + summary_of(now));
        }
    }
    const auto pause = milliseconds_of(std::clamp(settings.node_timeout_s, 0.5, 2.0));
    return report(sweep(nodes, deletion_of(name, seen, digests, nodes.options(), is_forced), pause),
                  nodes.quorum(), name, seen);
}

}  // namespace command
