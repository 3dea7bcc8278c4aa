// SPDX-License-Identifier: Apache-2.0
// redlock inspect: one lock, and what each node knows of it.
#include <iostream>
#include <stdexcept>
#include <string>
#include <vector>

#include <redlock/redlock.hpp>

#include "reports/holder.hpp"
#include "reports/json.hpp"
#include "reports/reports.hpp"

namespace command {
namespace {

std::string nodes_json(const redlock::Inspection& seen) {
    std::vector<std::string> nodes;
    for (const auto& node : seen.nodes) {
        const bool expires = !node.holder.empty() && node.ttl.count() >= 0;
        nodes.push_back(
            json::object({{"endpoint", json::text(node.report.endpoint)},
                          {"answer", json::text(answer_of(node))},
                          {"holder", json::text(node.holder)},
                          {"owner", json::text(node.owner)},
                          {"readers", std::to_string(node.readers)},
                          {"remaining_ms", expires ? std::to_string(node.ttl.count()) : "null"},
                          {"fencing_counter", node.fence != 0 ? std::to_string(node.fence) : "null"},
                          {"detail", json::text(in_our_words(node.report.detail))}}));
    }
    return json::object({{"nodes", json::array(nodes)}});
}

}  // namespace

int inspect(const Settings& settings, const std::string& name, bool is_json) {
    using State = redlock::Inspection::State;
    auto locks = connect(settings);
    const auto seen = locks.inspect(name);
    if (!seen) throw std::invalid_argument{seen.error().message()};
    if (!is_json) {
        std::cout << description_of(name, *seen);
        return seen->state == State::undecided ? 1 : 0;
    }
    std::cout << json::merged(json::lock(name, *seen), nodes_json(*seen)) << '\n';
    if (seen->state == State::undecided) return 2;
    return seen->state == State::held ? 1 : 0;
}

}  // namespace command
