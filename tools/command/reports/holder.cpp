// SPDX-License-Identifier: Apache-2.0
#include "reports/holder.hpp"

#include <algorithm>
#include <array>
#include <ctime>
#include <format>
#include <map>

#include <redlock/detail/base/format.hpp>

#include "reports/table.hpp"
#include "settings/settings.hpp"

namespace command {

using namespace std::chrono_literals;
using redlock::Inspection;
using redlock::detail::joined;

WallTime wall_now() {
    return std::chrono::floor<std::chrono::microseconds>(std::chrono::system_clock::now());
}

std::string local_time(WallTime time, const char* format) {
    const std::time_t whole = time.time_since_epoch() / 1s;
    std::tm parts{};
    ::localtime_r(&whole, &parts);
    std::array<char, 32> text{};
    return {text.data(), std::strftime(text.data(), text.size(), format, &parts)};
}

std::string seconds(std::chrono::milliseconds time) {
    if (time < 0ms || time == redlock::forever) return "no end";
    return std::format("{:.1f} s", static_cast<double>(time / 100ms) / 10);
}

std::string age_of(WallTime time) {
    const auto age = std::max(wall_now() - time, 0us);
    if (age < 1min) return std::format("{}s", age / 1s);
    if (age < 1h) return std::format("{}m{:02}s", age / 1min, age / 1s % 60);
    if (age < 24h) return std::format("{}h{:02}m", age / 1h, age / 1min % 60);
    return std::format("{}d{:02}h", age / 24h, age / 1h % 24);
}

std::string holder_of(const std::string& digest, const std::string& owner) {
    return redlock::detail::printable(owner.empty() ? digest : owner);
}

std::size_t votes_for(const Inspection& seen, const std::string& digest) {
    const auto has_it = [&](const auto& node) { return !digest.empty() && node.holder == digest; };
    return static_cast<std::size_t>(std::ranges::count_if(seen.nodes, has_it));
}

std::string votes_of(const Inspection& seen) {
    std::size_t most = 0;
    for (const auto& node : seen.nodes) most = std::max(most, votes_for(seen, node.holder));
    return joined({most, " of ", seen.nodes.size()});
}

std::string time_left(const Inspection& seen) { return seen.holder.empty() ? "" : seconds(seen.remaining); }

bool has_keys(const Inspection& seen) {
    return std::ranges::any_of(seen.nodes, [](const auto& node) { return !node.holder.empty(); });
}

std::string answer_of(const Inspection::Node& node) {
    if (node.report.vote != redlock::Vote::granted) return std::string{to_string(node.report.vote)};
    return node.holder.empty() ? "free" : "held";
}

// An acquire sets the counter to its wall clock in microseconds, and renewals keep that value. Only a token
// with an owner and a ttl is known to come from this library. Beside any other key the counter may be stale.
std::optional<WallTime> held_since(const Inspection& seen) {
    if (seen.owner.empty() || seen.remaining == redlock::forever) return std::nullopt;
    constexpr WallTime earliest{1'600'000'000s};  // a smaller counter was not set from a working clock
    constexpr auto clock_skew = 2s;
    std::map<std::uint64_t, std::size_t> votes;
    for (const auto& node : seen.nodes) {
        if (node.holder != seen.holder || ++votes[node.fence] <= seen.nodes.size() / 2) continue;
        const WallTime time{std::chrono::microseconds{node.fence}};
        if (time >= earliest && time <= wall_now() + clock_skew) return time;
    }
    return std::nullopt;
}

bool may_be_data(const Inspection& seen) {
    if (seen.state == Inspection::State::held)
        return seen.remaining == redlock::forever && seen.owner.empty() && seen.readers == 0;
    const auto has_other_type = [](const auto& node) { return node.report.detail.starts_with("WRONGTYPE"); };
    return static_cast<std::size_t>(std::ranges::count_if(seen.nodes, has_other_type)) >
           seen.nodes.size() / 2;
}

std::string only(std::size_t count, std::size_t total) {
    return count == 0 ? "no node" : joined({"only ", count, " of ", total, " nodes"});
}

std::string summary_of(const Inspection& seen) {
    if (seen.state == Inspection::State::available) return "available";
    if (may_be_data(seen)) {
        return seen.holder.empty() ? "blocked by a key that holds other data"
                                   : "blocked by a key that has no ttl and may be your data";
    }
    if (seen.state == Inspection::State::undecided) {
        const auto votes = [](const auto& node) { return node.report.vote == redlock::Vote::granted; };
        const auto voters = static_cast<std::size_t>(std::ranges::count_if(seen.nodes, votes));
        if (voters > seen.nodes.size() / 2) return "undecided: no quorum of the nodes agrees";
        if (seen.nodes.size() == 1) return "undecided: Redis cannot grant locks";
        return joined({"undecided: ", only(voters, seen.nodes.size()), " can vote"});
    }
    std::string text = "held by " + holder_of(seen);
    const std::string readers = reader_names("; read by ", seen);
    if (seen.remaining == redlock::forever)
        return text + ", but the key has no ttl and will never expire" + readers;
    text += ", for " + seconds(seen.remaining) + " more";
    if (const auto since = held_since(seen)) {
        const bool is_today = local_time(*since, "%F") == local_time(wall_now(), "%F");
        text += ", since " + local_time(*since, is_today ? "%T" : "%F %T") + " (" + age_of(*since) + " ago)";
    }
    return text + readers;
}

std::string description_of(const std::string& name, const Inspection& seen, const std::string& remark) {
    Table table{{"NODE", "ANSWER", "HOLDER", "LEFT", "FENCING COUNTER", ""}};
    for (const auto& node : seen.nodes) {
        const bool names_readers = node.report.detail.empty() && node.reader_owners != seen.reader_owners;
        table.add({node.report.endpoint, answer_of(node), holder_of(node),
                   node.holder.empty() ? "" : seconds(node.ttl),
                   node.fence == 0 ? "" : std::to_string(node.fence),
                   names_readers ? reader_names("read by ", node) : node.report.detail});
    }
    return joined({redlock::detail::printable(name), ": ", summary_of(seen), "\n", remark, table.text()});
}

std::string lock_json(const std::string& name, const Inspection& seen) {
    const bool expires = !seen.holder.empty() && seen.remaining != redlock::forever;
    const auto since = held_since(seen);
    return json::object({{"name", json::text(name)},
                         {"state", json::text(to_string(seen.state))},
                         {"holder", json::text(seen.holder)},
                         {"owner", json::text(seen.owner)},
                         {"readers", std::to_string(seen.readers)},
                         {"votes", std::to_string(votes_for(seen, seen.holder))},
                         {"remaining_ms", expires ? std::to_string(seen.remaining.count()) : "null"},
                         {"since_us", since ? std::to_string(since->time_since_epoch().count()) : "null"},
                         {"reader_owners", json::texts(seen.reader_owners)}});
}

}  // namespace command
