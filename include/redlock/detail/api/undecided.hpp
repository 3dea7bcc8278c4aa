// SPDX-License-Identifier: Apache-2.0
// The failure of a call that asks who holds a lock.
#pragma once

#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/protocol/errors.hpp"
#include "redlock/inspect.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Says why no quorum agrees in `seen`.
[[nodiscard]] inline Failure undecided(std::string_view resource, Inspection seen) {
    std::vector<NodeReport> reports;
    std::size_t refusals = 0;
    for (Inspection::Node& node : seen.nodes) {
        if (is_wrong_login(node.report.detail) || is_missing_right(node.report.detail)) ++refusals;
        reports.push_back(std::move(node.report));
    }
    Failure failure{errc::unreachable, in_quotes(resource), std::move(reports)};
    failure.set_login_refused(2 * refusals >= seen.nodes.size());
    return failure;
}

}}}  // namespace redlock::detail
