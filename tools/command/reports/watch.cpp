// SPDX-License-Identifier: Apache-2.0
// redlock watch: a table on a terminal that is drawn anew, or a line for each change.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <ctime>
#include <iostream>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include <redlock/redlock.hpp>

#include "reports/reports.hpp"
#include "reports/table.hpp"

namespace command {
namespace {

std::string time_of_day() {
    const std::time_t now = std::time(nullptr);
    std::tm parts{};
    ::localtime_r(&now, &parts);
    std::array<char, 16> text{};
    return {text.data(), std::strftime(text.data(), text.size(), "%H:%M:%S", &parts)};
}

std::string in_ms(std::chrono::microseconds latency) {
    if (latency.count() == 0) return "";
    const auto hundredths = latency.count() / 10;
    const std::string fraction = std::to_string(hundredths % 100);
    return std::to_string(hundredths / 100) + "." + (fraction.size() < 2 ? "0" : "") + fraction + " ms";
}

/// What the nodes said at one time.
struct View {
    std::vector<redlock::NodeStatus> nodes{};
    std::vector<redlock::Inspection> locks{};
};

View look(redlock::Redlock& locks, const std::vector<std::string>& names) {
    View view{locks.nodes(), {}};
    for (const std::string& name : names) view.locks.push_back(locks.inspect(name).value());
    return view;
}

/// On how many nodes the holder has the lock.
std::string votes_of(const redlock::Inspection& seen) {
    const auto has_it = [&](const auto& node) { return !seen.holder.empty() && node.holder == seen.holder; };
    const auto count = std::count_if(seen.nodes.begin(), seen.nodes.end(), has_it);
    return std::to_string(count) + " of " + std::to_string(seen.nodes.size());
}

std::string table_of(const View& view, const std::vector<std::string>& names) {
    Table nodes{{"NODE", "STATE", "ROLE", "LATENCY", "UNANSWERED", ""}};
    for (const auto& node : view.nodes) {
        nodes.add({node.endpoint, std::string{to_string(node.state)},
                   node.role == redlock::NodeStatus::Role::unknown ? "" : std::string{to_string(node.role)},
                   in_ms(node.latency), std::to_string(node.unanswered), node.detail});
    }
    std::string text = nodes.text();
    if (names.empty()) return text;
    Table locks{{"LOCK", "STATE", "HOLDER", "VOTES", "LEFT"}};
    for (std::size_t i = 0; i < names.size(); ++i) {
        const auto& seen = view.locks[i];
        const bool is_held = seen.state == redlock::Inspection::State::held;
        locks.add({names[i], std::string{to_string(seen.state)}, holder_of(seen.holder, seen.owner),
                   votes_of(seen), is_held ? seconds(seen.remaining) : ""});
    }
    return text.append("\n").append(locks.text());
}

/// One short text for each thing, which changes when something has happened to it.
std::map<std::string, std::string> states_of(const View& view, const std::vector<std::string>& names) {
    std::map<std::string, std::string> states;
    for (const auto& node : view.nodes) {
        const std::string detail = node.detail.empty() ? "" : ": " + node.detail;
        states[node.endpoint] = std::string{to_string(node.state)} + detail;
        // How long it still lasts is no news.
        if (node.state == redlock::NodeStatus::State::quarantined) states[node.endpoint] = "quarantined";
    }
    for (std::size_t i = 0; i < names.size(); ++i) {
        const auto& seen = view.locks[i];
        const bool is_held = seen.state == redlock::Inspection::State::held;
        states[names[i]] = is_held ? "held by " + holder_of(seen.holder, seen.owner) : summary_of(seen);
    }
    return states;
}

}  // namespace

int watch(const Settings& settings, const WatchSettings& how) {
    const bool has_terminal = ::isatty(STDOUT_FILENO) == 1;
    redlock::Redlock locks = connect(settings);
    std::map<std::string, std::string> before;
    const auto interval = milliseconds_of(how.interval_s);
    for (unsigned round = 1;; ++round) {
        const View view = look(locks, how.names);
        if (has_terminal) {
            // From the top left corner; what was below is cleared.
            std::cout << "\x1b[H\x1b[2J" << time_of_day() << "   every " << seconds(interval)
                      << "   Ctrl-C ends it\n\n"
                      << table_of(view, how.names) << std::flush;
        } else {
            for (const auto& [thing, state] : states_of(view, how.names)) {
                if (std::string& known = before[thing]; known != state) {
                    std::cout << time_of_day() << ' ' << thing << ' ' << state << '\n' << std::flush;
                    known = state;
                }
            }
        }
        if (!std::cout || round == how.count) return 0;
        std::this_thread::sleep_for(interval);
    }
}

}  // namespace command
