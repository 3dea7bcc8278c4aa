// SPDX-License-Identifier: Apache-2.0
// redlock check and redlock inspect: one question to the nodes, and the answer.
#include <array>
#include <chrono>
#include <cstddef>
#include <exception>
#include <iomanip>
#include <iostream>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>

#include <redlock/redlock.hpp>

#include "reports/reports.hpp"
#include "reports/table.hpp"

namespace command {

namespace {

/// Of a node that answered: whether it has the lock. Else why not.
std::string answer_of(const redlock::Inspection::Node& node) {
    if (node.report.vote != redlock::Vote::granted) return std::string{to_string(node.report.vote)};
    return node.holder.empty() ? "free" : "held";
}

}  // namespace

int check(const Settings& settings, const std::string& name, bool is_json) try {
    auto locks = connect(settings);
    const auto report = locks.check(name).value();
    std::cout << in_our_words(is_json ? to_json(report) + "\n" : to_string(report));
    const auto worst = report.worst();
    if (worst == redlock::Severity::error) return 2;
    return worst == redlock::Severity::warning ? 1 : 0;
} catch (const std::exception& error) {  // nobody could be asked
    say_error(error);
    return 3;  // as monitoring plugins say it
}

int inspect(const Settings& settings, const std::string& name) {
    auto locks = connect(settings);
    const auto seen = locks.inspect(name);
    if (!seen) {
        say(seen.error().message());
        return failed;
    }
    std::cout << name << ": " << summary_of(*seen) << '\n';
    Table table{{"NODE", "ANSWER", "HOLDER", "LEFT", "FENCING COUNTER", ""}};
    for (const auto& node : seen->nodes) {
        table.add({node.report.endpoint, answer_of(node), holder_of(node.holder, node.owner),
                   node.holder.empty() ? "" : seconds(node.ttl),
                   node.fence == 0 ? "" : std::to_string(node.fence), node.report.detail});
    }
    std::cout << table.text();
    return seen->state == redlock::Inspection::State::undecided ? 1 : 0;
}

}  // namespace command
