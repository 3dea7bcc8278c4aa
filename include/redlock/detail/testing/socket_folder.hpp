// SPDX-License-Identifier: Apache-2.0
// A temporary folder for unix sockets.
#pragma once

#include <stdlib.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <string>
#include <string_view>
#include <system_error>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The folder must be empty when this is destroyed.
class SocketFolder {
   public:
    /// Uses $TMPDIR if it can, or else /tmp. Throws std::system_error if neither works.
    SocketFolder() {
        const char* preferred = std::getenv("TMPDIR");
        if (preferred != nullptr && is_usable(preferred) && create_in(preferred)) return;
        if (create_in("/tmp")) return;
        throw std::system_error{errno, std::generic_category(),
                                "redlock::testing: cannot create a folder in /tmp"};
    }
    SocketFolder(const SocketFolder&) = delete;
    SocketFolder& operator=(const SocketFolder&) = delete;
    /// In a forked child this removes nothing, because the sockets are still there.
    ~SocketFolder() { ::rmdir(path_.c_str()); }

    [[nodiscard]] const std::string& path() const noexcept { return path_; }

   private:
    /// The path of a socket has about 100 bytes at most, and it goes into a URI.
    [[nodiscard]] static bool is_usable(std::string_view parent) noexcept {
        constexpr std::string_view plain =
            "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-";
        return parent.starts_with('/') && parent.size() <= 70 &&
               parent.find_first_not_of(plain) == std::string_view::npos;
    }

    [[nodiscard]] bool create_in(std::string_view parent) {
        path_.assign(parent).append(parent.ends_with('/') ? "" : "/").append("redlock-XXXXXX");
        return ::mkdtemp(path_.data()) != nullptr;
    }

    std::string path_;
};

}}}  // namespace redlock::detail
