// SPDX-License-Identifier: Apache-2.0
// The holder's side of a will: a mapped file that lists its locks, with a file lock that ends with the
// process.
#pragma once

#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <mutex>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "redlock/detail/base/as_size.hpp"
#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/nodes/will_entry.hpp"
#include "redlock/detail/platform/descriptor.hpp"
#include "redlock/detail/will/file_system.hpp"
#include "redlock/detail/will/format.hpp"
#include "redlock/detail/will/names.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// A file whose lock only its mapping keeps, so that no stray close() can drop it (R61). A forked child keeps
/// the lock too until it unmaps the file, which only delays the will.
class LockedMapping {
   public:
    /// The file gets its name when it is locked and has its header. Throws std::system_error.
    LockedMapping(const std::filesystem::path& directory, WillHeader header)
        : size_{will_size(header.slots)} {
        const auto check = [&](bool has_worked) {
            if (has_worked) return;
            const int error = errno;
            throw std::system_error{error, std::generic_category(),
                                    joined({"redlock: cannot create a will of ", size_, " bytes in ",
                                            path_in_quotes(directory)})};
        };
        const std::uint64_t boot = this_boot();
        Descriptor file{create_unnamed(directory)};
        struct stat about {};
        check(file.get() >= 0 && ::flock(file.get(), LOCK_EX | LOCK_NB) == 0 &&
              ::fstat(file.get(), &about) == 0);
        errno = allocate_blocks(file, size_);  // a write to a hole would raise SIGBUS on a full disk
        check(errno == 0);
        void* const memory = ::mmap(nullptr, size_, PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
        check(memory != MAP_FAILED);
        memory_ = {memory, Unmap{size_}};
        header.file = identity_of(about, boot);
        header.seal = header.due_seal();
        *static_cast<WillHeader*>(memory) = header;

        path_ = directory / will_name(header.file);
        const std::string unnamed = joined({"/proc/thread-self/fd/", file.get()});
        const Descriptor second{::open(unnamed.c_str(), O_RDONLY | O_CLOEXEC)};
        check(second.get() >= 0);
        file = {};
        if (::flock(second.get(), LOCK_SH | LOCK_NB) == 0)
            errno = ENOLCK;  // a sandbox may only imitate Linux
        check(would_block(errno));
        const std::string still_unnamed = joined({"/proc/thread-self/fd/", second.get()});
        check(::linkat(AT_FDCWD, still_unnamed.c_str(), AT_FDCWD, path_.c_str(), AT_SYMLINK_FOLLOW) == 0);
    }
    LockedMapping(const LockedMapping&) = delete;
    LockedMapping& operator=(const LockedMapping&) = delete;
    ~LockedMapping() {
        if (!is_forked()) ::unlink(path_.c_str());
    }

    /// A forked child must neither change nor remove its parent's will.
    [[nodiscard]] bool is_forked() const noexcept { return fork_mark_.is_forked(); }

    void unmap() noexcept { memory_.reset(); }

    /// The first slot has the number 1.
    [[nodiscard]] WillSlot& slot(std::uint32_t number) const noexcept {
        return std::span{static_cast<WillSlot*>(memory_.get()), size_ / will_block}[number];
    }

   private:
    struct Unmap {
        std::size_t size;
        void operator()(void* memory) const noexcept { ::munmap(memory, size); }
    };

    const std::size_t size_;
    std::unique_ptr<void, Unmap> memory_{nullptr, Unmap{0}};
    std::filesystem::path path_;
    ForkMark fork_mark_;
};

/// A place is the number of a lock's first slot.
class WillFile final : public WillWriter {
   public:
    WillFile(const std::filesystem::path& directory, const WillHeader& header)
        : file_{directory, header}, next_(std::size_t{header.slots} + 1), free_count_{header.slots} {
        for (std::uint32_t number = 1; number < header.slots; ++number) next_[number] = number + 1;
    }

    [[nodiscard]] Refusal add(Place& place, const Claim& claim, const Token& token,
                              std::span<const std::int64_t> fences) noexcept override {
        const auto is_too_long = [](const std::string& name) { return name.size() > will_name_max; };
        if (std::any_of(claim.resources.begin(), claim.resources.end(), is_too_long) ||
            token.str().size() > sizeof(WillSlot::token))
            return NotCoveredEvent::Reason::name_too_long;
        const std::lock_guard lock{mutex_};
        if (place != 0) return std::nullopt;
        REDLOCK_ASSERT((free_count_ == 0) == (first_free_ == 0));
        if (claim.resources.size() > free_count_) return NotCoveredEvent::Reason::will_is_full;
        for (std::size_t i = 0; i < claim.resources.size(); ++i) {
            const std::string& name = claim.resources[i];
            move_first(first_free_, place);
            --free_count_;
            change(file_.slot(place), [&](WillSlot& slot) {
                slot.token_size =
                    as_size<std::uint32_t>(token.str().copy(slot.token.data(), slot.token.size()));
                slot.name_size = as_size<std::uint32_t>(name.copy(slot.name.data(), slot.name.size()));
                slot.awaited_size = as_size<std::uint32_t>(claim.awaited().resources[i].size());
                slot.ceiling = fences[i];
                return slot.due_seal();
            });
        }
        return std::nullopt;
    }

    void raise(const Place& place, std::int64_t ceiling) noexcept override {
        const std::lock_guard lock{mutex_};
        for (Place number = place; number != 0; number = next_[number]) {
            if (file_.slot(number).ceiling >= ceiling) continue;
            change(file_.slot(number), [&](WillSlot& slot) {
                slot.ceiling = ceiling;
                return slot.due_seal();
            });
        }
    }

    void erase(Place& place) noexcept override {
        if (file_.is_forked()) return;
        const std::lock_guard lock{mutex_};
        for (; place != 0; ++free_count_) {
            change(file_.slot(place), [](WillSlot& slot) {
                slot.token_size = slot.name_size = slot.awaited_size = 0;
                slot.ceiling = 0;
                slot.token = {};
                slot.name = {};
                return WillSlot::is_free;
            });
            move_first(place, first_free_);
        }
    }

    void abandon() noexcept override { file_.unmap(); }

   private:
    /// The process may die at any instruction, so the seal changes in one store, before and after the rest.
    /// The file is read only after that death, so it is enough that the compiler keeps this order.
    template <class Change>
    static void change(WillSlot& slot, const Change& change_and_seal) noexcept {
        __atomic_store_n(&slot.seal, WillSlot::is_changing, __ATOMIC_RELAXED);
        std::atomic_signal_fence(std::memory_order_seq_cst);
        const std::uint32_t seal = change_and_seal(slot);
        std::atomic_signal_fence(std::memory_order_seq_cst);
        __atomic_store_n(&slot.seal, seal, __ATOMIC_RELAXED);
    }

    /// Moves the first slot of one chain to the front of another.
    void move_first(Place& from, Place& to) noexcept {
        REDLOCK_ASSERT(is_locked(mutex_) && from != 0);
        const Place number = std::exchange(from, next_[from]);
        next_[number] = std::exchange(to, number);
    }

    LockedMapping file_;
    std::mutex mutex_;
    std::vector<Place> next_;  ///< chains the slots of each lock, and the free ones; 0 ends a chain
    Place first_free_ = 1;
    std::size_t free_count_;
};

class WillDirectory final : public Will {
   public:
    /// Throws as will_in() says.
    WillDirectory(const std::filesystem::path& directory, std::uint32_t slots) : slots_{slots} {
        if (directory.empty() || directory.native().find('\0') != std::string::npos)
            throw std::invalid_argument{"redlock: the directory of a will is empty or has a NUL"};
        if (slots < 1 || slots > will_slots_max) {
            throw std::invalid_argument{joined(
                {"redlock: WillOptions::capacity is ", slots, ", but must be from 1 to ", will_slots_max})};
        }
        directory_ = std::filesystem::absolute(directory);  // the program may change its working directory
        make_directory();
    }

    [[nodiscard]] Ref<WillWriter> open(const Options& options, std::string_view digest,
                                       std::size_t node_count) const override {
        make_directory();  // again, because something else may be mounted there by now
        WillHeader header{
            .format = will_format, .slots = slots_, .node_count = as_size<std::uint32_t>(node_count)};
        will_magic.copy(header.magic.data(), header.magic.size());
        digest.copy(header.nodes.data(), header.nodes.size());
        options.fence_suffix.copy(header.fence_suffix.data(), header.fence_suffix.size());
        if (options.notify) options.queue_suffix.copy(header.queue_suffix.data(), header.queue_suffix.size());
        return make_ref<WillFile>(directory_, header);
    }

    [[nodiscard]] std::shared_ptr<const Will> for_shard(std::string_view name) const override {
        return std::make_shared<const WillDirectory>(directory_ / directory_name_of(name), slots_);
    }

   private:
    void make_directory() const {
        std::error_code error;
        std::filesystem::create_directories(directory_, error);
        if (error) {
            throw std::system_error{
                error, joined({"redlock: cannot create the directory ", path_in_quotes(directory_)})};
        }
        if (const auto why = why_unsuitable(directory_))
            throw std::invalid_argument{joined({"redlock: ", *why})};
    }

    std::filesystem::path directory_;
    const std::uint32_t slots_;
};

}}}  // namespace redlock::detail
