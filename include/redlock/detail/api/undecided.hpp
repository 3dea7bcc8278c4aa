// SPDX-License-Identifier: Apache-2.0
// The failure of a call that asks who holds a lock.
#pragma once

#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/protocol/errors.hpp"
#include "redlock/inspect.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns true if so many nodes report a wrong login or a missing right that the others make no quorum.
[[nodiscard]] inline bool refuse_login(const std::vector<NodeReport>& nodes) {
    const auto refuses = [](const NodeReport& node) {
        return node.vote != Vote::granted && node.vote != Vote::denied &&
               (is_wrong_login(node.detail) || is_missing_right(node.detail));
    };
    return !nodes.empty() && 2 * count_if(nodes, refuses) >= nodes.size();
}

/// Says why no quorum agrees in `seen`.
[[nodiscard]] inline Failure undecided(std::string_view resource, Inspection seen) {
    std::vector<NodeReport> reports;
    reports.reserve(seen.nodes.size());
    for (Inspection::Node& node : seen.nodes) reports.push_back(std::move(node.report));
    Failure failure{errc::unreachable, in_quotes(resource), std::move(reports)};
    failure.set_login_refused(refuse_login(failure.nodes()));
    return failure;
}

}}}  // namespace redlock::detail
