// SPDX-License-Identifier: Apache-2.0
// What the functions of plugin.cpp get from the test.
#pragma once

#include <functional>
#include <string>

namespace redlock::test {

struct PluginHost {
    std::string nodes{};
    std::function<void()> block{};  // returns when the test has called dlclose()
    std::function<void()> await_blocked{};
};

}  // namespace redlock::test
