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

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/platform/above_standard.hpp"
#include "redlock/detail/platform/descriptor.hpp"
#include "redlock/detail/will/file_system.hpp"
#include "redlock/detail/will/format.hpp"
#include "redlock/detail/will/names.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A file that no live process is known to have locked, and what has become of it.
struct FoundWill {
    std::filesystem::path path;
    WillContents contents{};  ///< has no locks unless they may be freed
    bool is_of_other_boot = false;
    bool is_of_other_user = false;     ///< we may not open it, so it stays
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
        return Failure{errc::invalid_argument, joined({path_in_quotes(directory),
                                                       " cannot be read: ", words_for_error(error.value())})};
    }
    std::ranges::sort(paths);
    return paths;
}

/// Opens a will and takes its file lock. If that fails, the result is empty and errno is set.
///
/// The file lock is shared, so one executor never makes a dead will look alive to another. The lock need not
/// be kept, because nobody locks a will for writing a second time.
[[nodiscard]] inline Descriptor open_if_dead(const std::filesystem::path& path) noexcept {
    Descriptor file{
        above_standard([&] { return ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK); })};
    if (file.get() >= 0 && ::flock(file.get(), LOCK_SH | LOCK_NB) != 0) return {};
    return file;
}

/// Searches the directory, its siblings on the same file system, and the subdirectories of their shards.
[[nodiscard]] inline bool has_dead_will_near(const std::filesystem::path& directory) {
    const auto device_of = [](const std::filesystem::path& path) {
        struct stat about{};
        return ::stat(path.c_str(), &about) == 0 ? about.st_dev : 0;
    };
    const auto device = device_of(directory);
    for (const std::filesystem::path& top : {directory, directory / ".."}) {
        if (device_of(top) != device) break;
        constexpr auto options = std::filesystem::directory_options::skip_permission_denied;
        std::error_code error;
        for (std::filesystem::recursive_directory_iterator at{top, options, error}, end; !error && at != end;
             at.increment(error)) {
            if (at.depth() > 1 || device_of(at->path()) != device) at.disable_recursion_pending();
            if (boot_in(at->path().filename().native()) && open_if_dead(at->path()).get() >= 0) return true;
        }
    }
    return false;
}

/// Returns nothing if the will's process lives, or if the file is gone.
[[nodiscard]] inline std::optional<FoundWill> read_will(const std::filesystem::path& path,
                                                        std::uint64_t boot) {
    constexpr std::string_view advice = ", so it frees nothing: delete it";
    FoundWill will{path};
    const auto refused = [&](std::string_view why, std::string_view more) {
        will.refuse(joined({why, more}));
        return std::move(will);
    };
    const auto unreadable = [&](int error) {
        return refused(joined({"cannot be read: ", words_for_error(error)}),
                       error == EACCES ? "; run as the user of its process" : "");
    };

    struct stat about{};
    const bool is_visible = ::lstat(path.c_str(), &about) == 0;
    if (is_visible && !S_ISREG(about.st_mode)) return refused("is not a regular file", advice);
    const Descriptor file = open_if_dead(path);
    if (file.get() < 0) {
        if (errno == ENOENT || would_block(errno)) return std::nullopt;
        will.is_of_other_user = errno == EACCES && is_visible && about.st_uid != ::geteuid();
        if (will.is_of_other_user) return will;
        return unreadable(errno);
    }
    if (::fstat(file.get(), &about) != 0) return unreadable(errno);
    if (about.st_nlink == 0) return std::nullopt;
    will.is_of_other_boot = boot_in(path.filename().native()).value_or(boot) != boot;
    if (will.is_of_other_boot) return will;

    std::optional<std::string> piece;
    int error = 0;
    const auto next = [&](std::size_t count) {
        piece = read_up_to(file, count);
        if (!piece) error = errno;
        return piece ? std::string_view{*piece} : std::string_view{};
    };
    std::string why;
    std::optional<WillContents> contents = parse_will(static_cast<std::uint64_t>(about.st_size), next, why);
    if (error != 0) return unreadable(error);
    if (!contents) return refused(why, advice);
    if (contents->header.file != identity_of(about, boot)) return refused("is a copy of a will", advice);
    will.contents = *std::move(contents);
    return will;
}

}}}  // namespace redlock::detail
