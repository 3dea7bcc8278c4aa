// SPDX-License-Identifier: Apache-2.0
// The file of a live will, with a file lock that ends with the process (R61).
#pragma once

#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <memory>
#include <span>
#include <string_view>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/platform/above_standard.hpp"
#include "redlock/detail/platform/descriptor.hpp"
#include "redlock/detail/will/file_system.hpp"
#include "redlock/detail/will/format.hpp"
#include "redlock/detail/will/names.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Only the mapping keeps the file lock, so that no stray close() can drop it. A forked child keeps the lock
/// too until it unmaps the file, which only delays the execution of the will.
class LockedFile {
   public:
    /// The file gets its name when it is locked and has its header. Throws std::system_error.
    LockedFile(const std::filesystem::path& directory, WillHeader header)
        : size_{will_size(header.slot_count)} {
        const auto check = [&](bool has_worked) {
            if (has_worked) return;
            const int error = errno;
            throw_system_error(error, joined({"redlock: cannot create a will of ", size_, " bytes in ",
                                              path_in_quotes(directory)}));
        };
        const auto link_to = [](const Descriptor& file) {
            return joined({"/proc/thread-self/fd/", file.get()});
        };
        const std::uint64_t boot = this_boot();
        Descriptor locked{create_unnamed(directory)};
        struct stat about{};
        check(locked.get() >= 0 && ::flock(locked.get(), LOCK_EX | LOCK_NB) == 0 &&
              ::fstat(locked.get(), &about) == 0);
        // The umask may have taken rights that we and the executor need.
        check((about.st_mode & will_mode) == will_mode || ::fchmod(locked.get(), will_mode) == 0);
        errno = allocate_blocks(locked, size_);  // a store into a hole would raise SIGBUS on a full tmpfs
        check(errno == 0);
        void* const memory = ::mmap(nullptr, size_, PROT_READ | PROT_WRITE, MAP_SHARED, locked.get(), 0);
        check(memory != MAP_FAILED);
        memory_ = {memory, Unmap{size_}};

        file_ =
            Descriptor{above_standard([&] { return ::open(link_to(locked).c_str(), O_RDWR | O_CLOEXEC); })};
        check(file_.get() >= 0);
        locked = {};
        if (::flock(file_.get(), LOCK_SH | LOCK_NB) == 0) errno = ENOLCK;  // a sandbox may only imitate Linux
        check(would_block(errno));

        is_in_memory_ = is_on_tmpfs(file_);
        identity_ = identity_of(about, boot);
        header.file = identity_;
        header.seal = header.due_seal();
        mark_ = ::lseek(file_.get(), static_cast<off_t>(header.seal), SEEK_SET);
        check(mark_ > 0 && write_block(0, bytes_of(header)));
        path_ = directory / will_name(identity_);
        check(::linkat(AT_FDCWD, link_to(file_).c_str(), AT_FDCWD, path_.c_str(), AT_SYMLINK_FOLLOW) == 0);
    }
    LockedFile(const LockedFile&) = delete;
    LockedFile& operator=(const LockedFile&) = delete;
    /// The file may have been moved, or have a second link. An executor must not free a live lock through it,
    /// so we keep the file lock unless make_harmless() succeeds.
    ~LockedFile() {
        ::unlink(path_.c_str());
        if (!make_harmless()) static_cast<void>(memory_.release());
        close();
    }

    [[nodiscard]] bool is_in_memory() const noexcept { return is_in_memory_; }

    /// Changes a slot of a file on tmpfs. Slots are numbered from 1.
    ///
    /// The process may die at any instruction, so the seal changes in one store, before and after the rest.
    /// The file is read only after that death, so it is enough that the compiler keeps this order.
    void store(std::uint32_t number, const WillSlot& content) noexcept {
        WillSlot& slot = std::span{static_cast<WillSlot*>(memory_.get()), size_ / will_block}[number];
        const std::string_view rest = bytes_of(content).substr(sizeof slot.seal);
        __atomic_store_n(&slot.seal, WillSlot::is_changing, __ATOMIC_RELAXED);
        std::atomic_signal_fence(std::memory_order_seq_cst);
        std::memcpy(reinterpret_cast<char*>(&slot) + sizeof slot.seal, rest.data(), rest.size());
        std::atomic_signal_fence(std::memory_order_seq_cst);
        __atomic_store_n(&slot.seal, content.seal, __ATOMIC_RELAXED);
    }

    /// Changes a slot of a file on a disk, which may take any time. Throws std::system_error.
    ///
    /// A store into the mapping could block other threads in a page fault, and an error would raise SIGBUS.
    void write(std::uint32_t number, const WillSlot& content) {
        if (write_block(number, bytes_of(content))) return;
        const int error = errno;
        throw_system_error(error, joined({"redlock: cannot write to ", path_in_quotes(path_)}));
    }

    /// Returns false if an executor would not find the whole file.
    [[nodiscard]] bool is_in_place() const noexcept {
        struct stat about{};
        // A program that has changed its root or dropped its rights cannot see the file, but an executor may.
        if (identity_of_root() != root_) return true;
        if (::lstat(path_.c_str(), &about) != 0) return errno != ENOENT && errno != ENOTDIR;
        return identity_of(about, identity_.boot) == identity_ && about.st_size == static_cast<off_t>(size_);
    }

    /// Ends this process's share in the file lock.
    void close() noexcept {
        memory_.reset();
        if (!has_descriptor()) file_.forget();
        file_ = {};
    }

   private:
    struct Unmap {
        std::size_t size;
        void operator()(void* memory) const noexcept { ::munmap(memory, size); }
    };

    [[nodiscard]] static FileIdentity identity_of_root() noexcept {
        struct stat about{};
        return ::stat("/", &about) == 0 ? identity_of(about, 0) : FileIdentity{};
    }

    /// The program may have closed our descriptor and reused its number. We recognise ours by its offset,
    /// which nothing moves. An fstat() would make the next write update the file's time in the journal.
    [[nodiscard]] bool has_descriptor() const noexcept { return ::lseek(file_.get(), 0, SEEK_CUR) == mark_; }

    /// Empties the file if it still has a name. Returns true if no executor can find an entry in it.
    [[nodiscard]] bool make_harmless() noexcept {
        struct stat about{};
        if (!has_descriptor() || ::fstat(file_.get(), &about) != 0) return false;
        return about.st_nlink == 0 || (::ftruncate(file_.get(), will_block) == 0 &&
                                       ::ftruncate(file_.get(), static_cast<off_t>(size_)) == 0);
    }

    /// Sets errno on failure. A block lies within one page, so a crash leaves it fully written or unchanged.
    [[nodiscard]] bool write_block(std::uint32_t number, std::string_view bytes) noexcept {
        const int fd = has_descriptor() ? file_.get() : -1;
        const ssize_t written =
            ::pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(number * will_block));
        if (written >= 0) errno = EIO;
        return written == static_cast<ssize_t>(bytes.size());
    }

    const std::size_t size_;
    std::unique_ptr<void, Unmap> memory_{nullptr, Unmap{0}};
    Descriptor file_;
    off_t mark_ = 0;
    FileIdentity identity_;
    const FileIdentity root_ = identity_of_root();
    bool is_in_memory_ = false;
    std::filesystem::path path_;
};

}}}  // namespace redlock::detail
