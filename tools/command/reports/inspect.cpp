// SPDX-License-Identifier: Apache-2.0
// redlock inspect: one lock, and what each node knows of it.
#include <cstddef>
#include <iostream>
#include <stdexcept>
#include <string>
#include <vector>

#include <redlock/detail/protocol/quorum.hpp>
#include <redlock/redlock.hpp>

#include "reports/holder.hpp"
#include "reports/permits.hpp"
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
                          {"detail", json::text(node.report.detail)},
                          {"reader_owners", json::texts(node.reader_owners)}}));
    }
    return json::object({{"nodes", json::array(nodes)}});
}

/// Asks only the nodes that have answered, so that a hung one costs no second timeout.
std::vector<std::string> permits_beside(const std::string& name, const redlock::Inspection& seen,
                                        const redlock::Endpoints& all, const redlock::Options& options) {
    if (seen.state != redlock::Inspection::State::available) return {};
    std::vector<redlock::Endpoint> answering;
    for (std::size_t i = 0; i < seen.nodes.size(); ++i) {
        if (seen.nodes[i].report.vote == redlock::Vote::granted) answering.push_back(all.list()[i]);
    }
    Nodes nodes{redlock::Redlock{answering, options}};
    nodes.refresh();
    return held_permits(nodes, redlock::detail::quorum_of(seen.nodes.size()), name);
}

std::string permits_json(const std::vector<std::string>& permits) {
    return json::object({{"held_permits", json::texts(permits)}});
}

}  // namespace

int inspect(const Settings& settings, const std::string& name, bool is_json) {
    using State = redlock::Inspection::State;
    const redlock::Endpoints nodes = nodes_of(settings);
    redlock::Redlock locks{nodes, options_of(settings, nodes)};
    const auto seen = locks.inspect(name);
    if (!seen) throw std::invalid_argument{seen.error().message()};
    const std::vector<std::string> permits = permits_beside(name, *seen, nodes, locks.options());
    if (!is_json) {
        std::cout << description_of(name, *seen, line_on_permits(name, permits));
        return seen->state == State::undecided ? 1 : 0;
    }
    std::cout << json::merged(json::merged(lock_json(name, *seen), permits_json(permits)), nodes_json(*seen))
              << '\n';
    if (seen->state == State::undecided) return 2;
    return seen->state == State::held ? 1 : 0;
}

}  // namespace command
