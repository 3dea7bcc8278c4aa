// SPDX-License-Identifier: Apache-2.0
// The call sites take their settings as arguments, as in: host 127.0.0.1 port 6379.
#pragma once

#include <map>
#include <string>

inline std::map<std::string, std::string> settings_in(int argc, char** argv) {
    std::map<std::string, std::string> settings;
    for (int i = 1; i + 1 < argc; i += 2) settings[argv[i]] = argv[i + 1];
    return settings;
}
