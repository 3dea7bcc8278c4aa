// SPDX-License-Identifier: Apache-2.0
// Passes the holds on its input to the judge of tests/chaos, and prints the violations. A line is
//
//   RESOURCE CLIENT read|write FROM_NS UNTIL_NS FENCING_TOKEN
#include <cstddef>
#include <cstdint>
#include <iostream>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "chaos/judge.hpp"

namespace chaos = redlock::chaos;

int main() {
    std::map<std::string, std::vector<chaos::HoldRecord>> resources;
    std::uint64_t count = 0;
    for (std::string line; std::getline(std::cin, line);) {
        std::istringstream words{line};
        std::string resource;
        std::size_t client = 0;
        std::string access;
        chaos::HoldRecord hold{.id = ++count};
        if (!(words >> resource >> client >> access >> hold.from >> hold.until >> hold.token)) {
            std::cout << "not a hold: " << line << '\n';
            return 1;
        }
        hold.worker = static_cast<std::uint32_t>(client * chaos::threads_per_client);
        hold.access = access == "read" ? chaos::Access::read : chaos::Access::write;
        resources[resource].push_back(hold);
    }

    bool is_violated = false;
    bool has_rivals = false;
    for (const auto& [resource, holds] : resources) {
        chaos::Judge judge;  // one knows only a few resources, so each gets its own
        for (const chaos::HoldRecord& hold : holds) {
            judge.add(hold);
            if (hold.worker != holds.front().worker) has_rivals = true;
        }
        for (const std::string& violation : judge.violations()) {
            std::cout << resource << ": " << violation << '\n';
            is_violated = true;
        }
    }
    if (!has_rivals) std::cout << "nothing to judge: no resource has changed hands\n";
    return is_violated || !has_rivals ? 1 : 0;
}
