// SPDX-License-Identifier: Apache-2.0
// Keeps the shared library that has this code from being unloaded.
#pragma once

#include <pthread.h>
// musl unloads no library, and macOS none that has thread-local variables.
#if defined(__GLIBC__) || defined(__FreeBSD__)
#define REDLOCK_PINS_MODULES
#include <dlfcn.h>
#endif

#include <cstddef>
#include <cstdint>
#include <utility>

#include "redlock/version.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

#ifdef REDLOCK_PINS_MODULES

/// The start of dl_phdr_info. <link.h> would define thousands of macros in the user's files, such as EV_NONE.
struct LoadedModule {
    std::uintptr_t base;
    const char* name;
};

// The references are weak, so that no program needs -ldl. One that lacks these functions unloads nothing.
[[gnu::weakref("dlopen")]] static void* open_module(const char* name, int flags) noexcept;
[[gnu::weakref("dlclose")]] static int close_module(void* handle) noexcept;
[[gnu::weakref("dl_iterate_phdr")]] static int visit_modules(int (*visit)(LoadedModule*, std::size_t, void*),
                                                             void* data) noexcept;

/// Returns the name of the shared library that has this code, or null in the main program. dladdr() would
/// wait for a dlopen() whose constructors may be waiting for this thread.
[[nodiscard, gnu::visibility("hidden")]] inline const char* this_module() noexcept {
    static const char* const name = [] {
        const auto visit = [](LoadedModule* next, std::size_t /*size*/, void* data) {
            LoadedModule& nearest = *static_cast<LoadedModule*>(data);
            if (next->base > nearest.base && next->base <= reinterpret_cast<std::uintptr_t>(&name))
                nearest = *next;
            return 0;
        };
        LoadedModule ours{0, ""};
        if (&visit_modules != nullptr) visit_modules(visit, &ours);
        return *ours.name == '\0' ? nullptr : ours.name;
    }();
    return name;
}

/// Returns null if nothing can unload this code.
[[nodiscard]] inline void* open_this_module() noexcept {
    if (this_module() == nullptr || &open_module == nullptr) return nullptr;
    return open_module(this_module(), RTLD_LAZY | RTLD_NOLOAD);
}

#else

[[nodiscard]] inline const char* this_module() noexcept { return nullptr; }
[[nodiscard]] inline void* open_this_module() noexcept { return nullptr; }
inline int close_module(void* /*handle*/) noexcept { return 0; }

#endif

/// One reference to this shared library, or none. Taking and dropping it waits for the dynamic loader, so do
/// neither in the engine or with a mutex.
class ModulePin {
   public:
    ModulePin() = default;
    ModulePin(ModulePin&& other) noexcept : handle_{std::exchange(other.handle_, nullptr)} {}
    ModulePin& operator=(ModulePin&& other) noexcept {
        std::swap(handle_, other.handle_);
        return *this;
    }
    /// Another reference must exist, because this returns into the library.
    ~ModulePin() {
        if (handle_ != nullptr) close_module(handle_);
    }

    [[nodiscard]] static ModulePin take() noexcept {
        ModulePin pin;
        pin.handle_ = open_this_module();
        return pin;
    }

    [[nodiscard]] explicit operator bool() const noexcept { return handle_ != nullptr; }

    /// Lets the C library drop the reference when this thread has left our code. If that fails, it stays.
    [[gnu::visibility("hidden")]] void drop_at_thread_exit() noexcept {
        static const ExitKey key;
        void* const handle = std::exchange(handle_, nullptr);
        if (key.exists) ::pthread_setspecific(key.id, handle);
    }

   private:
    struct ExitKey {
        using Destructor = void (*)(void*);

        ExitKey() = default;
        ExitKey(const ExitKey&) = delete;
        ExitKey& operator=(const ExitKey&) = delete;
        ~ExitKey() {
            if (exists) ::pthread_key_delete(id);
        }

        pthread_key_t id{};
        bool exists = ::pthread_key_create(
                          &id, reinterpret_cast<Destructor>(reinterpret_cast<void*>(&close_module))) == 0;
    };

    void* handle_ = nullptr;
};

}}}  // namespace redlock::detail
