// SPDX-License-Identifier: Apache-2.0
// redlock watch: a live table on a terminal, or a line for each change.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iostream>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <redlock/detail/base/format.hpp>
#include <redlock/detail/base/times.hpp>
#include <redlock/detail/base/uri.hpp>

#include "reports/holder.hpp"
#include "reports/nodes.hpp"
#include "reports/reports.hpp"
#include "reports/screen.hpp"
#include "reports/table.hpp"

namespace command {
namespace {

using redlock::Inspection;
using redlock::NodeStatus;
using redlock::detail::joined;
using NamedLock = std::pair<std::string, Inspection>;

/// The nodes' answers at one moment.
struct View {
    std::vector<NodeStatus> nodes{};
    std::vector<NamedLock> locks{};
    std::string time{};
};

View look(Nodes& nodes, const std::vector<std::string>& names) {
    View view{nodes.refresh()};
    for (Inspection& seen : nodes.inspect(names))
        view.locks.emplace_back(names[view.locks.size()], std::move(seen));
    view.time = local_time(wall_now(), "%T");
    return view;
}

/// Says where the seeds have found the master: "10.0.0.4:6379, slot 6970, epoch 7".
std::string placement_of(const NodeStatus& node) {
    return joined({node.master, node.slot ? joined({", slot ", *node.slot}) : "",
                   node.epoch ? joined({", epoch ", *node.epoch}) : ""});
}

bool is_cluster(const NodeStatus& node) { return redlock::detail::is_cluster_uri(node.endpoint); }

std::string latency_of(const NodeStatus& node) {
    return node.latency.count() == 0 ? "" : redlock::detail::in_ms(node.latency);
}

/// The URIs of clusters are long, so a node goes by its first seed, and a quarantine by its time alone.
Lines cluster_lines(const std::vector<NodeStatus>& nodes, std::size_t width) {
    Table table{{"NODE", "STATE", "MASTER", "SLOT", "EPOCH", "LATENCY", ""}};
    for (const auto& node : nodes) {
        const auto left = std::chrono::ceil<std::chrono::seconds>(node.quarantine).count();
        const std::string hosts = node.endpoint.substr(node.endpoint.find("://") + 3);
        table.add({is_cluster(node) ? hosts.substr(0, hosts.find_first_of(",/")) : hosts,
                   joined({to_string(node.state), left > 0 ? joined({" ", left, "s"}) : ""}), node.master,
                   node.slot ? joined({*node.slot}) : "", node.epoch ? joined({*node.epoch}) : "",
                   latency_of(node), left > 0 ? "" : node.detail});
    }
    return table.lines(width);
}

Lines node_lines(const std::vector<NodeStatus>& nodes, std::size_t width, std::size_t height) {
    if (nodes.size() >= height) {
        const auto up = std::ranges::count(nodes, NodeStatus::State::up, &NodeStatus::state);
        return {joined({nodes.size(), " nodes not shown (", up, " up)"})};
    }
    if (std::ranges::any_of(nodes, is_cluster)) return cluster_lines(nodes, width);
    Table table{{"NODE", "STATE", "ROLE", "LATENCY", "UNANSWERED", ""}};
    for (const auto& node : nodes) {
        table.add({node.endpoint, std::string{to_string(node.state)},
                   node.role == NodeStatus::Role::unknown ? "" : std::string{to_string(node.role)},
                   latency_of(node), std::to_string(node.unanswered), node.detail});
    }
    return table.lines(width);
}

// Locks that do not fit into one table go into several, side by side. A narrow table has fewer columns.
constexpr std::size_t width_for_votes = 56;
constexpr std::size_t width_for_time = 36;
constexpr std::size_t least_width = 24;
constexpr std::size_t gutter = 3;

Lines lock_table(std::span<const NamedLock> locks, std::size_t width) {
    Table::Row head{"LOCK", "HOLDER"};
    if (width >= width_for_votes) head = {"LOCK", "STATE", "HOLDER", "VOTES"};
    if (width >= width_for_time) head.emplace_back("LEFT");
    Table table{head};
    for (const auto& [name, seen] : locks) {
        const std::string state{to_string(seen.state)};
        const std::string holder = holder_of(seen) + reader_names(": ", seen);
        if (width >= width_for_votes) {
            table.add({name, state, holder, votes_of(seen), time_left(seen)});
        } else {
            table.add({name, holder.empty() ? state : holder, time_left(seen)});
        }
    }
    return table.lines(width);
}

/// Leaves out available locks first. Returns a line that counts what it left out.
std::string keep_only(std::vector<NamedLock>& locks, std::size_t count) {
    std::vector<NamedLock> kept;
    std::string left_out;
    for (const auto state :
         {Inspection::State::held, Inspection::State::undecided, Inspection::State::available}) {
        for (const NamedLock& lock : locks) {
            if (lock.second.state == state) kept.push_back(lock);
        }
        if (kept.size() <= count) continue;
        left_out += joined({left_out.empty() ? "" : ", ", kept.size() - count, " ", to_string(state)});
        kept.resize(count);
    }
    locks = std::move(kept);
    return "locks not shown: " + left_out;
}

/// Adds the locks to a frame that has at least one row left.
void add_locks(Lines& frame, std::vector<NamedLock> locks, std::size_t width, std::size_t height) {
    const auto divide_up = [](std::size_t total, std::size_t part) { return (total + part - 1) / part; };
    const std::size_t most_tables = std::max<std::size_t>(1, (width + gutter) / (least_width + gutter));
    std::size_t rows = height - frame.size() - 1;  // below the header row
    std::string footer;
    if (locks.size() > rows * most_tables) {
        rows -= std::min<std::size_t>(rows, 1);
        footer = keep_only(locks, rows * most_tables);
    }
    if (rows > 0) {
        const std::size_t tables = divide_up(locks.size(), rows);
        const std::size_t length = divide_up(locks.size(), tables);
        const std::size_t table_width = (width + gutter) / tables - gutter;
        if (table_width < width_for_votes) {
            frame.front() +=
                table_width < width_for_time ? "   no room for VOTES, LEFT" : "   no room for VOTES";
        }
        if (length < rows) frame.emplace_back();
        const std::size_t top = frame.size();
        frame.resize(top + 1 + length);
        for (std::size_t first = 0; first < locks.size(); first += length) {
            const Lines lines =
                lock_table({&locks[first], std::min(length, locks.size() - first)}, table_width);
            const std::size_t indent = first / length * (table_width + gutter);
            for (std::size_t i = 0; i < lines.size(); ++i) {
                frame[top + i].append(indent - width_of(frame[top + i]), ' ').append(lines[i]);
            }
        }
    }
    if (!footer.empty()) frame.push_back(footer);
}

Lines frame_of(const View& view, const std::string& title, std::size_t width, std::size_t height) {
    if (height < 3) return {"the terminal is too small"};
    const std::size_t for_locks = view.locks.empty() ? 0 : std::min(view.locks.size() + 1, height / 2);
    Lines frame = node_lines(view.nodes, width, height - 1 - for_locks);
    frame.insert(frame.begin(), view.time + title);
    if (!view.locks.empty()) add_locks(frame, view.locks, width, height);
    if (view.locks.empty()) frame.emplace_back("To see locks, give their names. redlock list finds them.");
    return frame;
}

/// One short text for each node and lock. It leaves out times, so it changes only if something has happened.
std::map<std::string, std::string> states_of(const View& view) {
    std::map<std::string, std::string> states;
    for (const auto& node : view.nodes) {
        const bool has_reason = !node.detail.empty() && node.quarantine.count() == 0;
        states[node.endpoint] = joined({to_string(node.state), node.master.empty() ? "" : " at ",
                                        placement_of(node), has_reason ? ": " + node.detail : ""});
    }
    for (const auto& [name, seen] : view.locks) {
        const bool has_holder = !seen.holder.empty() && !may_be_data(seen);
        states[name] =
            !has_holder ? summary_of(seen) : "held by " + holder_of(seen) + reader_names(": ", seen);
    }
    return states;
}

void print_changes(const View& view, std::map<std::string, std::string>& known) {
    for (const auto& [thing, state] : states_of(view)) {
        if (std::exchange(known[thing], state) == state) continue;
        std::cout << redlock::detail::printable(joined({view.time, " ", thing, " ", state})) << '\n'
                  << std::flush;
    }
}

}  // namespace

int watch(const Settings& settings, const WatchSettings& how) {
    const auto interval = milliseconds_of(how.interval_s, "--interval");
    const std::string title = "   every " + seconds(interval) + "   Ctrl-C ends it";
    Nodes nodes{connect(settings)};
    for (const std::string& name : how.names) nodes.validate_name(name);
    std::optional<Screen> screen;
    if (Screen::is_available()) screen.emplace();
    std::map<std::string, std::string> known;
    for (unsigned round = 1; std::cout; ++round) {
        const View view = look(nodes, how.names);
        const auto layout = [&](std::size_t width, std::size_t height) {
            return frame_of(view, title, width, height);
        };
        if (!screen) print_changes(view, known);
        if (round == how.count) {
            if (screen) Screen::print(layout);
            break;
        }
        screen ? screen->show(layout, interval) : std::this_thread::sleep_for(interval);
    }
    return 0;
}

}  // namespace command
