// SPDX-License-Identifier: Apache-2.0
// What a will needs from the kernel: a file's identity, and file locks that prove their holder's death.
//
// Only on Linux does a mapping keep a file lock. Elsewhere no directory is suitable.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/vfs.h>
#endif

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <stdexcept>
#include <string>
#include <system_error>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/hash.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/platform/above_standard.hpp"
#include "redlock/detail/platform/descriptor.hpp"
#include "redlock/detail/will/format.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Only its owner may read a will, because it holds tokens.
inline constexpr mode_t will_mode = S_IRUSR | S_IWUSR;

[[nodiscard]] inline std::string path_in_quotes(const std::filesystem::path& path) {
    return joined({"'", printable(path.native()), "'"});
}

/// Reads until the end of the file, but at most `most` bytes. Returns nothing, with errno set, on an error.
[[nodiscard]] inline std::optional<std::string> read_up_to(const Descriptor& file, std::size_t most) {
    std::string bytes(most, '\0');
    std::size_t size = 0;
    while (size < most) {
        const ssize_t got = ::read(file.get(), bytes.data() + size, most - size);
        if (got == 0) break;
        if (got < 0 && errno != EINTR) return std::nullopt;
        if (got > 0) size += static_cast<std::size_t>(got);
    }
    bytes.resize(size);
    return bytes;
}

/// Returns a number that differs after each boot and on each machine. Throws std::system_error without /proc.
[[nodiscard]] inline std::uint64_t this_boot() {
    constexpr const char* path = "/proc/sys/kernel/random/boot_id";
    const Descriptor file{::open(path, O_RDONLY | O_CLOEXEC)};
    const std::optional<std::string> id = file.get() < 0 ? std::nullopt : read_up_to(file, 64);
    if (id && !id->empty()) return hash_of(*id);
    const int error = id ? EIO : errno;
    throw_system_error(error, joined({"redlock: a will needs ", path}));
}

[[nodiscard]] inline FileIdentity identity_of(const struct stat& about, std::uint64_t boot) noexcept {
    const auto widened = [](auto number) { return static_cast<std::uint64_t>(number); };  // the types vary
    return {boot, widened(about.st_dev), widened(about.st_ino)};
}

#ifdef __linux__

inline constexpr std::uint32_t tmpfs_magic = 0x0102'1994;
inline constexpr std::uint32_t overlayfs_magic = 0x794C'7630;

/// Returns why the directory cannot hold wills, if it cannot (R61). On a network file system, a file lock can
/// expire. On overlayfs, a mapping keeps no lock. With copy on write, each change needs a new block.
[[nodiscard]] inline std::optional<std::string> why_unsuitable(const std::filesystem::path& directory) {
    struct Type {
        std::uint32_t magic;
        const char* name;  ///< null if it is suitable
    };
    constexpr std::array<Type, 10> types{{{tmpfs_magic, nullptr},
                                          {0xEF53, nullptr},       // ext2 to ext4
                                          {0x5846'5342, nullptr},  // XFS
                                          {overlayfs_magic, "overlayfs"},
                                          {0x9123'683E, "btrfs"},
                                          {0x2FC1'2FC1, "ZFS"},
                                          {0x6969, "NFS"},
                                          {0xFE53'4D42, "SMB"},
                                          {0x6573'5546, "FUSE"},
                                          {0x0102'1997, "9p"}}};
    struct statfs about{};
    if (::statfs(directory.c_str(), &about) != 0) {
        const int error = errno;
        return joined({path_in_quotes(directory), " cannot be used for wills: ", words_for_error(error)});
    }
    const char* name = "an unsuitable file system";
    for (const Type& type : types) {
        if (type.magic == static_cast<std::uint32_t>(about.f_type)) name = type.name;
    }
    if (name == nullptr) return std::nullopt;
    // A container loses its own /run and /dev/shm at each restart.
    const bool is_container = static_cast<std::uint32_t>(about.f_type) == overlayfs_magic;
    return joined({path_in_quotes(directory), " is on ", name, ", but wills need tmpfs, ext4 or XFS: ",
                   is_container ? "mount a volume there that outlives the container"
                                : "use a directory under /run on a host, or a volume in a container"});
}

[[nodiscard]] inline bool is_on_tmpfs(const Descriptor& file) noexcept {
    struct statfs about{};
    return ::fstatfs(file.get(), &about) == 0 && static_cast<std::uint32_t>(about.f_type) == tmpfs_magic;
}

/// Creates an unnamed file, so that a crash leaves no partial file. On failure, returns -1 and sets errno.
[[nodiscard]] inline int create_unnamed(const std::filesystem::path& directory) noexcept {
    return above_standard(
        [&] { return ::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, will_mode); });
}

/// Returns 0, or the error.
[[nodiscard]] inline int allocate_blocks(const Descriptor& file, std::size_t size) noexcept {
    int error = EINTR;
    while (error == EINTR) error = ::posix_fallocate(file.get(), 0, static_cast<off_t>(size));
    return error;
}

#else

[[nodiscard]] inline std::optional<std::string> why_unsuitable(const std::filesystem::path& /*directory*/) {
    return "wills need Linux";
}
[[nodiscard]] inline bool is_on_tmpfs(const Descriptor& /*file*/) noexcept { return false; }
[[nodiscard]] inline int create_unnamed(const std::filesystem::path& /*directory*/) noexcept {
    errno = ENOSYS;
    return -1;
}
[[nodiscard]] inline int allocate_blocks(const Descriptor& /*file*/, std::size_t /*size*/) noexcept {
    return ENOSYS;
}

#endif

/// Creates a directory and its missing parents. The umask takes no right from their owner. Returns false if
/// the directory exists.
inline bool create_for_owner(const std::filesystem::path& directory, std::error_code& error) {
    namespace fs = std::filesystem;
    bool is_new = false;
    fs::path path;
    for (const fs::path& part : directory) {
        path /= part;
        const fs::file_status found = fs::status(path, error);
        if (fs::exists(found)) {
            if (!fs::is_directory(found)) error = std::make_error_code(std::errc::not_a_directory);
        } else if (fs::create_directory(path, error)) {
            is_new = true;
            // A needless chmod() could clear an inherited set-group-ID bit.
            if ((fs::status(path, error).permissions() & fs::perms::owner_all) != fs::perms::owner_all)
                fs::permissions(path, fs::perms::owner_all, fs::perm_options::add, error);
        }
        if (error) break;
    }
    return is_new;
}

/// Returns true if the directory had to be created. Throws as will_in() says.
inline bool make_will_directory(const std::filesystem::path& directory) {
    std::error_code error;
    const bool is_new = create_for_owner(directory, error);
    if (error) {
        throw_system_error(error.value(),
                           joined({"redlock: cannot create the directory ", path_in_quotes(directory)}));
    }
    if (const auto why = why_unsuitable(directory)) throw std::invalid_argument{joined({"redlock: ", *why})};
    return is_new;
}

}}}  // namespace redlock::detail
