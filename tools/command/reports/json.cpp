// SPDX-License-Identifier: Apache-2.0
#include "reports/json.hpp"

#include "reports/holder.hpp"

namespace command::json {

std::string texts(std::vector<std::string> all) {
    for (std::string& one : all) one = text(one);
    return array(all);
}

std::string merged(std::string first, std::string_view second) {
    first.back() = ',';
    first.append(second.substr(1));
    return first;
}

std::string lock(const std::string& name, const redlock::Inspection& seen) {
    const bool expires = !seen.holder.empty() && seen.remaining != redlock::forever;
    const auto since = held_since(seen);
    return object({{"name", text(name)},
                   {"state", text(to_string(seen.state))},
                   {"holder", text(seen.holder)},
                   {"owner", text(seen.owner)},
                   {"readers", std::to_string(seen.readers)},
                   {"votes", std::to_string(votes_for(seen, seen.holder))},
                   {"remaining_ms", expires ? std::to_string(seen.remaining.count()) : "null"},
                   {"since_us", since ? std::to_string(since->time_since_epoch().count()) : "null"},
                   {"reader_owners", texts(seen.reader_owners)}});
}

}  // namespace command::json
