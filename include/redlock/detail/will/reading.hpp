// SPDX-License-Identifier: Apache-2.0
// Finds the wills of dead processes in a directory, and reads them (R61).
#pragma once

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "redlock/detail/base/as_size.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/platform/descriptor.hpp"
#include "redlock/detail/will/file_system.hpp"
#include "redlock/detail/will/format.hpp"
#include "redlock/detail/will/names.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// A file that no live process has locked, and what has become of it.
struct FoundWill {
    std::filesystem::path path;
    WillContents contents{};  ///< has no locks unless they may be freed
    bool is_of_other_boot = false;
    std::optional<Failure> failure{};  ///< if it is set, the file stays
    std::vector<std::string> freed{};

    void refuse(std::string_view why) {
        failure = Failure{errc::invalid_argument, joined({path_in_quotes(path), " ", why})};
    }
};

/// Returns the files whose names end in ".will", in order.
[[nodiscard]] inline Result<std::vector<std::filesystem::path>> wills_in(
    const std::filesystem::path& directory) {
    if (auto why = why_unsuitable(directory)) return Failure{errc::invalid_argument, *std::move(why)};
    std::vector<std::filesystem::path> paths;
    std::error_code error;
    for (std::filesystem::directory_iterator at{directory, error}, end; !error && at != end;
         at.increment(error)) {
        if (at->path().native().ends_with(will_ending)) paths.push_back(at->path());
    }
    if (error) {
        return Failure{errc::invalid_argument,
                       joined({path_in_quotes(directory), " cannot be read: ", error.message()})};
    }
    std::sort(paths.begin(), paths.end());
    return paths;
}

/// Returns nothing if the will's process lives, or if the file is gone.
///
/// The file lock is shared, so one reader never hides a death from another. It need not last beyond this
/// call: nobody locks a will for writing a second time.
[[nodiscard]] inline std::optional<FoundWill> read_will(const std::filesystem::path& path,
                                                        std::uint64_t boot) {
    constexpr std::string_view advice = ", so it frees nothing: delete it";
    FoundWill will{path};
    const auto refused = [&](std::string_view why, std::string_view more) {
        will.refuse(joined({why, more}));
        return std::move(will);
    };
    const auto unreadable = [&] {
        const int error = errno;
        return refused(joined({"cannot be read: ", words_for_error(error)}),
                       error == EACCES ? "; run as the user of its process" : "");
    };

    struct stat about {};
    if (::lstat(path.c_str(), &about) == 0 && !S_ISREG(about.st_mode))
        return refused("is not a regular file", advice);
    const Descriptor file{::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)};
    if (file.get() < 0 || ::flock(file.get(), LOCK_SH | LOCK_NB) != 0) {
        if (errno == ENOENT || would_block(errno)) return std::nullopt;
        return unreadable();
    }
    if (::fstat(file.get(), &about) != 0) return unreadable();
    if (about.st_nlink == 0) return std::nullopt;
    will.is_of_other_boot = boot_in(path.filename().native()).value_or(boot) != boot;
    if (will.is_of_other_boot) return will;

    const auto size =
        std::min<std::uint64_t>(static_cast<std::uint64_t>(about.st_size), will_size(will_slots_max));
    const std::optional<std::string> bytes = read_up_to(file, as_size(size) + 1);
    if (!bytes) return unreadable();
    std::string why;
    std::optional<WillContents> contents = parse_will(*bytes, why);
    if (!contents) return refused(why, advice);
    if (contents->header.file != identity_of(about, boot)) return refused("is a copy of a will", advice);
    will.contents = *std::move(contents);
    return will;
}

}}}  // namespace redlock::detail
