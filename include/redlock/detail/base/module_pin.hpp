// SPDX-License-Identifier: Apache-2.0
// Keeps the shared library that has this code from being unloaded.
#pragma once

#include <pthread.h>
// musl never unloads a library, and macOS never unloads one that has thread-local variables.
#if (defined(__GLIBC__) || defined(__FreeBSD__)) && defined(__PIC__) && !defined(__PIE__)
#define REDLOCK_PINS_MODULES
#include <dlfcn.h>
#endif

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

struct ThisModule {
    /// Is null if there is nothing to pin: in the main program, and once the library is being unloaded.
    std::atomic<const char*> name{nullptr};
    void* (*open)(const char*, int) = nullptr;
    int open_flags = 0;
    void* close = nullptr;
};
[[gnu::visibility("hidden")]] inline ThisModule this_module;

/// One reference to this shared library, or none. Taking or dropping a reference waits for the dynamic
/// loader, so do neither in the engine or while holding a mutex.
class ModulePin {
   public:
    ModulePin() = default;
    ModulePin(ModulePin&& other) noexcept { *this = std::move(other); }
    ModulePin& operator=(ModulePin&& other) noexcept {
        std::swap(handle_, other.handle_);
        std::swap(close_, other.close_);
        return *this;
    }
    /// Another reference must exist, because dlclose() returns into this library's code.
    ~ModulePin() {
        if (handle_ != nullptr) reinterpret_cast<int (*)(void*)>(close_)(handle_);
    }

    [[nodiscard, gnu::visibility("hidden")]] static ModulePin take() noexcept {
        ModulePin pin;
        if (const char* const name = this_module.name)
            pin.handle_ = this_module.open(name, this_module.open_flags);
        pin.close_ = this_module.close;
        return pin;
    }

    [[nodiscard]] explicit operator bool() const noexcept { return handle_ != nullptr; }

    /// Lets libc drop the reference once this thread has left our code. On failure the reference is kept.
    [[gnu::visibility("hidden")]] void drop_at_thread_exit() noexcept {
        static const ExitKey key{close_};
        void* const handle = std::exchange(handle_, nullptr);
        if (key.exists) ::pthread_setspecific(key.id, handle);
    }

   private:
    struct ExitKey {
        explicit ExitKey(void* close) noexcept
            : exists{::pthread_key_create(&id, reinterpret_cast<void (*)(void*)>(close)) == 0} {}
        ExitKey(const ExitKey&) = delete;
        ExitKey& operator=(const ExitKey&) = delete;
        ~ExitKey() {
            if (exists) ::pthread_key_delete(id);
        }

        pthread_key_t id{};
        bool exists;
    };

    void* handle_ = nullptr;
    void* close_ = nullptr;
};

#ifdef REDLOCK_PINS_MODULES

/// The start of dl_phdr_info. <link.h> would define thousands of macros in the user's files, such as EV_NONE.
struct LoadedModule {
    std::uintptr_t base;
    const char* name;
};

/// With a weak reference, no program needs -ldl, and a static one gets no warning about dlopen().
[[gnu::weakref("dlsym")]] static void* find_symbol(void* handle, const char* name) noexcept;
[[gnu::weakref("dl_iterate_phdr")]] static int visit_modules(int (*visit)(LoadedModule*, std::size_t, void*),
                                                             void* data) noexcept;

/// Runs before the constructors of globals, once for each file that includes this.
[[gnu::constructor(101), gnu::visibility("hidden")]] inline void on_module_loaded() noexcept {
    if (this_module.name != nullptr || &find_symbol == nullptr || &visit_modules == nullptr) return;
    const auto keep_nearest = [](LoadedModule* next, std::size_t /*size*/, void* data) {
        LoadedModule& nearest = *static_cast<LoadedModule*>(data);
        if (next->base > nearest.base && next->base <= reinterpret_cast<std::uintptr_t>(&this_module))
            nearest = *next;
        return 0;
    };
    LoadedModule ours{0, ""};
    visit_modules(keep_nearest, &ours);
    if (*ours.name == '\0') return;
    this_module.open = reinterpret_cast<decltype(this_module.open)>(find_symbol(RTLD_DEFAULT, "dlopen"));
    this_module.open_flags = RTLD_LAZY | RTLD_NOLOAD;
    this_module.close = find_symbol(RTLD_DEFAULT, "dlclose");
    if (this_module.open == nullptr || this_module.close == nullptr) return;
    this_module.name = ours.name;
    // If a library's first dlopen() came during the exit, glibc would run its constructors again.
    if (!ModulePin::take()) this_module.name = nullptr;
}

/// Runs before dlclose() destroys the globals. A pin would come too late then, and could deadlock.
[[gnu::destructor, gnu::visibility("hidden")]] inline void on_module_unloading() noexcept {
    this_module.name = nullptr;
}

#endif

}}}  // namespace redlock::detail
