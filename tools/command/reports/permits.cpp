// SPDX-License-Identifier: Apache-2.0
#include "reports/permits.hpp"

#include <algorithm>
#include <cstddef>
#include <string_view>

#include <redlock/detail/base/format.hpp>
#include <redlock/detail/protocol/lock_spec.hpp>

#include "reports/lua.hpp"

namespace command {

using redlock::detail::joined;
using redlock::detail::permit_name;
using redlock::detail::printable;

std::vector<std::string> held_permits(Nodes& nodes, std::size_t quorum, const std::string& name) {
    constexpr std::size_t most_bytes = std::size_t{1} << 20U;  // as in one_of()
    const std::size_t count = std::min<std::size_t>(1024, most_bytes / std::max<std::size_t>(name.size(), 1));
    // A permit is a lock whatever its counter, so the key stands in for that.
    constexpr std::string_view body = R"(
local has = {}
for i, key in ipairs(KEYS) do has[i] = kind_of(key, key, 'redlock-fence') == 'lock' and 1 or 0 end
return table.concat(has))";
    Nodes::Request request{"EVAL", script_of(body), std::to_string(count)};
    for (std::size_t i = 0; i < count; ++i) request.push_back(permit_name(name, i));
    const auto replies = nodes.ask({nodes.size(), request});
    std::vector<std::string> held;
    for (std::size_t i = 0; i < count; ++i) {
        const auto has_it = [&](const redlock::NodeReport& node) {
            return node.vote == redlock::Vote::granted && node.detail.size() == count &&
                   node.detail[i] == '1';
        };
        if (static_cast<std::size_t>(std::ranges::count_if(replies, has_it)) >= quorum)
            held.push_back(permit_name(name, i));
    }
    return held;
}

std::string line_on_permits(const std::string& name, const std::vector<std::string>& permits) {
    constexpr std::size_t most_shown = 4;
    if (permits.empty()) return {};
    std::string names;
    for (std::size_t i = 0; i < std::min(permits.size(), most_shown); ++i)
        names += joined({i == 0 ? "" : ", ", permits[i]});
    if (permits.size() > most_shown) names += joined({" and ", permits.size() - most_shown, " more"});
    return printable(joined({"Its permits are separate locks. Held: ", names, ". See redlock inspect ",
                             permits.front(), ", or redlock list '", name, "/*'."})) +
           "\n";
}

}  // namespace command
