// SPDX-License-Identifier: Apache-2.0
// Reads an ACL user from the documentation, so that the tests run what users type.
#pragma once

#include <algorithm>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string>
#include <vector>

#include "support/places.hpp"

namespace redlock::test {

// Returns the words of the first "ACL SETUSER ..." command under a heading of a page in docs/.
[[nodiscard]] inline std::vector<std::string> documented_rule(const std::string& page,
                                                              const std::string& heading) {
    std::ifstream file{project_folder() / "docs" / page};
    const std::string text{std::istreambuf_iterator<char>{file}, {}};
    const auto begin = std::min(text.find("ACL SETUSER ", text.find("## " + heading)), text.size());
    std::istringstream rule{text.substr(begin, text.find("```", begin) - begin)};
    return {std::istream_iterator<std::string>{rule}, {}};
}

}  // namespace redlock::test
