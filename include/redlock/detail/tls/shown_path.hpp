// SPDX-License-Identifier: Apache-2.0
// Shows a file name that may really be the content of a key file (R31).
#pragma once

#include <sys/stat.h>

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

#include "redlock/detail/base/format.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns the length of the leading components of `path` that exist.
[[nodiscard]] inline std::size_t existing_length(const std::string& path) {
    std::size_t length = 0;
    while (length < path.size()) {
        const std::size_t next = std::min(path.find('/', length), path.size() - 1) + 1;
        struct stat found{};
        if (path.find('\0') < next || ::lstat(path.substr(0, next).c_str(), &found) != 0) break;
        length = next;
    }
    return length;
}

/// Quotes a path for a message. Keys have too many encodings to recognize, so this shows only the part that
/// exists, plus the rest if it is too short for a key: under 32 bytes, or under 64 in lower case (hex).
[[nodiscard]] inline std::string shown_path(const std::string& path) {
    const std::size_t known = existing_length(path);
    const std::size_t rest = path.size() - known;
    const bool is_lower_case =
        path.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._-/~:", known) == std::string::npos;
    // A key may begin with '/', which exists.
    if (rest + 1 < (is_lower_case ? 64U : 32U)) return joined({"'", path, "'"});
    return joined({"'", std::string_view{path}.substr(0, known), "…' (", rest,
                   " bytes hidden: this may be a key instead of a name)"});
}

}}}  // namespace redlock::detail
