// SPDX-License-Identifier: Apache-2.0
// Detects that the process has forked since an object was created.
#pragma once

#include <sys/mman.h>
#include <sys/types.h>
#include <unistd.h>

#include <atomic>
#include <cstddef>
#include <memory>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Remembers the process that created it. A check costs one load, because the kernel wipes a page in a forked
/// child (MADV_WIPEONFORK, Linux 4.14). getpid(), the fallback, costs a system call on every operation.
class ForkMark {
   public:
    [[nodiscard]] bool is_forked() const noexcept {
        return page_ != nullptr ? *page_ == 0 : ::getpid() != pid_;
    }

   private:
    using Byte = volatile unsigned char;

    /// Returns the page that all marks in a process share. It is never freed.
    [[nodiscard]] static Byte* page_of_process() noexcept {
        static std::atomic<Byte*> current{nullptr};
        Byte* page = current.load(std::memory_order_acquire);
        if (page != nullptr && *page != 0) return page;
        Byte* fresh = make_page();
        if (fresh != nullptr && !current.compare_exchange_strong(page, fresh)) {
            ::munmap(const_cast<unsigned char*>(fresh), page_size());  // NOLINT(*-const-cast)
            return page;
        }
        return fresh;
    }

    [[nodiscard]] static Byte* make_page() noexcept {
#if defined(MADV_WIPEONFORK) && !defined(REDLOCK_POSIX)
        void* memory =
            ::mmap(nullptr, page_size(), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (memory == MAP_FAILED) return nullptr;
        // qemu-user 7 reports success for any advice, even an invalid one, but wipes nothing.
        const bool is_honest = ::madvise(memory, page_size(), -1) != 0;
        if (is_honest && ::madvise(memory, page_size(), MADV_WIPEONFORK) == 0) {
            auto* page = static_cast<unsigned char*>(memory);
            *page = 1;
            return page;
        }
        ::munmap(memory, page_size());
#endif
        return nullptr;
    }

    [[nodiscard]] static std::size_t page_size() noexcept {
        return static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
    }

    Byte* page_ = page_of_process();
    pid_t pid_ = page_ == nullptr ? ::getpid() : 0;
};

/// Returns the object in `current`, which is created on first use and never destroyed, because threads may
/// outlive everything else. A forked child gets a new one, because it has none of those threads.
template <class T>
[[nodiscard]] T& of_this_process(std::atomic<T*>& current) {
    T* known = current.load(std::memory_order_acquire);
    while (known == nullptr || known->fork_mark.is_forked()) {
        auto fresh = std::make_unique<T>();
        if (current.compare_exchange_strong(known, fresh.get())) known = fresh.release();
    }
    return *known;
}

/// Holds one T for each process. A forked child gets a new one, and never touches its parent's, in which a
/// thread may have left a mutex locked. Thread-safe.
template <class T>
class PerProcess {
   public:
    PerProcess() = default;
    PerProcess(const PerProcess&) = delete;
    PerProcess& operator=(const PerProcess&) = delete;
    ~PerProcess() {
        if (Marked* const own = current_; own != nullptr && !own->fork_mark.is_forked()) delete own;
    }

    [[nodiscard]] T& get() { return of_this_process(current_).value; }

   private:
    struct Marked {
        T value{};
        ForkMark fork_mark;
    };

    std::atomic<Marked*> current_{nullptr};
};

}}}  // namespace redlock::detail
