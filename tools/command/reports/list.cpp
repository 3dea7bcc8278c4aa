// SPDX-License-Identifier: Apache-2.0
// redlock list: scans each node for names, then asks all nodes who holds them.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iostream>
#include <set>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include <redlock/detail/base/format.hpp>
#include <redlock/detail/base/hash.hpp>
#include <redlock/detail/protocol/lock_spec.hpp>

#include "reports/holder.hpp"
#include "reports/lua.hpp"
#include "reports/nodes.hpp"
#include "reports/reports.hpp"
#include "reports/table.hpp"

namespace command {
namespace {

using redlock::Inspection;
using redlock::NodeReport;
using redlock::Vote;

/// One step of a scan. ARGV: cursor, pattern, fence suffix, 'all' or '', and the cluster's tag or ''.
/// A cluster's master also has keys of other tags. The reply is "cursor denied ", and
/// "size name" for each lock. If the names are very long, a page shrinks until the reply is small enough.
/// A step ends after 10,000 keys, or about 1,000 that match, so that it blocks the node only for a few ms.
/// counter_of() is the library's fence_key().
constexpr std::string_view scan_step = R"(
local function counter_of(key)
  return (string.find(key, '^[^{]*{[^}]+}') and key .. '::' or '{' .. key .. '}:') .. ARGV[3]
end
local cursor, keys, total = ARGV[1], {}, 0
for _ = 1, 50 do
  local page, bytes
  for _, count in ipairs({200, 20, 1}) do
    page, bytes = call('SCAN', cursor, 'MATCH', ARGV[2], 'COUNT', count), 0
    for _, key in ipairs(page[2]) do bytes = bytes + #key end
    if bytes < 500000 then break end
  end
  for _, key in ipairs(page[2]) do keys[#keys + 1] = key end
  cursor, total = page[1], total + bytes
  if cursor == '0' or #keys > 900 or total > 250000 then break end
end
local names, denied = {}, 0
for _, key in ipairs(keys) do
  if ARGV[5] ~= '' and string.match(key, '^[^{]*{([^}]*)}') ~= ARGV[5] then
    -- not one of our names
  elseif is_key_denied(redis.pcall('EXISTS', key)) then
    denied = denied + 1
  elseif #key > 0 and #key <= 65536 then
    local counter = counter_of(key)
    local kind = kind_of(key, counter, ARGV[3])
    if kind == 'lock' or kind == 'foreign' and (ARGV[4] == 'all' or redis.pcall('EXISTS', counter) == 1) then
      names[#names + 1] = #key .. ' ' .. key
    end
  end
end
return cursor .. ' ' .. denied .. ' ' .. table.concat(names))";

struct Scan {
    std::set<std::string> names{};
    std::vector<NodeReport> nodes{};  ///< `granted`, or the node's first failure
    bool has_denied_keys = false;
};

bool take_number(std::string_view& text, std::uint64_t& number) {
    const std::size_t end = text.find(' ');
    if (end == std::string_view::npos || !redlock::detail::read_number(text.substr(0, end), number))
        return false;
    text.remove_prefix(end + 1);
    return true;
}

/// Adds a node's reply to the scan. Returns its next cursor, which is 0 at the end and after a failure.
std::uint64_t add_step(Scan& scan, std::size_t node, const NodeReport& reply) {
    std::string_view rest = reply.detail;
    std::uint64_t cursor = 0;
    std::uint64_t denied = 0;
    if (reply.vote != Vote::granted) {
        scan.nodes[node] = reply;
        return 0;
    }
    const bool has_head = take_number(rest, cursor) && take_number(rest, denied);
    for (std::uint64_t size = 0; has_head && take_number(rest, size) && size <= rest.size();) {
        scan.names.emplace(rest.substr(0, size));
        rest.remove_prefix(size);
    }
    if (denied > 0) scan.has_denied_keys = true;
    if (has_head && rest.empty()) return cursor;
    scan.nodes[node] = {reply.endpoint, Vote::refused, "an unexpected reply", {}};
    return 0;
}

Scan scan_nodes(Nodes& nodes, const std::string& pattern, const std::string& suffix, bool wants_all) {
    const auto step_from = [&](std::uint64_t cursor) -> Nodes::Request {
        return {"EVAL",
                script_of(scan_step),
                "0",
                std::to_string(cursor),
                pattern,
                suffix,
                wants_all ? "all" : "",
                std::string{nodes.tag()}};
    };
    Scan scan;
    for (const auto& node : nodes.refresh()) scan.nodes.push_back({node.endpoint, Vote::granted, {}, {}});
    std::vector<Nodes::Request> steps(nodes.size(), step_from(0));
    while (!std::ranges::all_of(steps, [](const auto& step) { return step.empty(); })) {
        const std::vector<NodeReport> replies = nodes.ask(steps);
        for (std::size_t i = 0; i < steps.size(); ++i) {
            const std::uint64_t cursor = steps[i].empty() ? 0 : add_step(scan, i, replies[i]);
            steps[i] = cursor == 0 ? Nodes::Request{} : step_from(cursor);
        }
    }
    return scan;
}

/// A node can also fail after its scan. Other data under a lock's name is not a failure of the node.
void add_failures(Scan& scan, const Inspection& seen, const std::string& counter) {
    for (std::size_t i = 0; i < scan.nodes.size(); ++i) {
        const NodeReport& report = seen.nodes[i].report;
        const auto says = [&](const char* words) { return report.detail.contains(words); };
        const bool has_answered = report.vote == Vote::granted || report.vote == Vote::quarantined ||
                                  says("WRONGTYPE") || says("its fencing counter");
        if (has_answered || scan.nodes[i].vote != Vote::granted) continue;
        scan.nodes[i] = report;
        if (says("access")) scan.nodes[i].detail = "NOPERM the user lacks the right to the key " + counter;
    }
}

Table::Row row_of(const std::string& name, const Inspection& seen) {
    const auto since = held_since(seen);
    return {name,
            std::string{to_string(seen.state)},
            holder_of(seen),
            votes_of(seen),
            time_left(seen),
            since ? age_of(*since) : "",
            reader_names("read by ", seen)};
}

/// Reports on standard error what the list may lack. Returns true if a quorum was scanned.
bool report_gaps(const Scan& scan, std::size_t quorum) {
    std::size_t scanned = 0;
    for (const NodeReport& node : scan.nodes) {
        if (node.vote == Vote::granted) {
            ++scanned;
        } else {
            say_failure(node, "was left out");
        }
    }
    if (scan.has_denied_keys) say("some keys were left out: the user's key patterns (~) do not cover them");
    if (scanned >= quorum) return true;
    say(redlock::detail::joined(
        {"the list is incomplete: ", only(scanned, scan.nodes.size()), " could be read"}));
    return false;
}

std::string json_of(const Scan& scan, const std::vector<std::string>& locks, bool is_complete) {
    std::vector<std::string> nodes;
    nodes.reserve(scan.nodes.size());
    for (const NodeReport& node : scan.nodes) {
        nodes.push_back(
            json::object({{"endpoint", json::text(node.endpoint)}, {"error", json::text(node.detail)}}));
    }
    return json::object({{"complete", json::boolean(is_complete)},
                         {"has_denied_keys", json::boolean(scan.has_denied_keys)},
                         {"locks", json::array(locks)},
                         {"nodes", json::array(nodes)}});
}

}  // namespace

int list(const Settings& settings, const std::string& pattern, bool wants_all, bool is_json) {
    if (pattern.empty()) throw std::invalid_argument{"the pattern is empty; leave it out to list all locks"};
    Nodes nodes{connect(settings)};
    const std::string_view tag = redlock::detail::hash_tag_of(pattern);
    if (!nodes.tag().empty() && !tag.empty() && tag != nodes.tag()) {
        say(redlock::detail::printable(redlock::detail::joined(
            {"only names with the tag of the URIs are listed: {", nodes.tag(), "}"})));
    }
    Scan scan = scan_nodes(nodes, pattern, nodes.options().fence_suffix, wants_all);
    const std::vector<std::string> names{scan.names.begin(), scan.names.end()};
    const std::vector<Inspection> locks = nodes.inspect(names);
    Table table{{"LOCK", "STATE", "HOLDER", "VOTES", "LEFT", "AGE", ""}};
    std::vector<std::string> objects;
    for (std::size_t i = 0; i < names.size(); ++i) {
        const Inspection& seen = locks[i];
        add_failures(scan, seen, redlock::detail::fence_key(names[i], nodes.options().fence_suffix));
        if (!has_keys(seen) || (seen.state == Inspection::State::available && !wants_all)) continue;
        if (is_json) {
            objects.push_back(lock_json(names[i], seen));
        } else {
            table.add(row_of(names[i], seen));
        }
    }
    if (!is_json) std::cout << table.text();
    const bool is_complete = report_gaps(scan, nodes.quorum());
    if (is_json) std::cout << json_of(scan, objects, is_complete) << '\n';
    return is_complete ? 0 : failed;
}

}  // namespace command
