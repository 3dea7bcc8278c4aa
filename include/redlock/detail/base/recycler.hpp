// SPDX-License-Identifier: Apache-2.0
// Reuses the memory of coroutine frames, rounds and calls.
//
// Coroutines advance in waves: hundreds end, then hundreds start. That overflows the per-thread cache of
// malloc, which keeps only a few blocks of each size.
#pragma once

#include <array>
#include <cstddef>
#include <new>
#include <utility>

#include "redlock/version.hpp"

#if defined(__SANITIZE_ADDRESS__)
#define REDLOCK_SANITIZES_ADDRESSES true
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define REDLOCK_SANITIZES_ADDRESSES true
#endif
#endif

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// While a Recycler exists, its thread keeps the blocks that it frees and hands them out again. It must be a
/// local variable of a plain function, so nothing is left behind when the thread returns from the library.
/// If Recyclers are nested, the outermost does the work.
///
/// Every block comes from operator new, so any thread may free it, with or without a Recycler.
class Recycler {
   public:
    static constexpr std::size_t block_bytes_max = 2048;
#ifdef REDLOCK_SANITIZES_ADDRESSES
    static constexpr std::size_t kept_bytes_max = 0;  // reuse would hide a use after free
#else
    static constexpr std::size_t kept_bytes_max = std::size_t{2} << 20U;
#endif

    Recycler() noexcept {
        if (current() == nullptr) current() = this;
    }
    Recycler(const Recycler&) = delete;
    Recycler& operator=(const Recycler&) = delete;
    ~Recycler() {
        if (current() == this) current() = nullptr;
        free_kept();
    }

    // allocate() and free() are not inlined, because a coroutine may change threads between two calls, and a
    // compiler may cache the address of a thread-local variable.

    [[nodiscard, gnu::noinline]] static void* allocate(std::size_t size) {
        if (size > block_bytes_max) return ::operator new(size);
        Recycler* const self = current();
        const std::size_t list = list_of(size);
        if (self == nullptr || self->kept_[list] == nullptr) return ::operator new(bytes_of(list));
        self->kept_bytes_ -= bytes_of(list);
        return std::exchange(self->kept_[list], self->kept_[list]->next);
    }

    [[gnu::noinline]] static void free(void* memory, std::size_t size) noexcept {
        Recycler* const self = current();
        const std::size_t list = list_of(size);
        if (self == nullptr || size > block_bytes_max ||
            self->kept_bytes_ + bytes_of(list) > kept_bytes_max) {
            return ::operator delete(memory);
        }
        self->kept_bytes_ += bytes_of(list);
        self->kept_[list] = ::new (memory) Block{self->kept_[list]};
    }

   private:
    struct Block {
        Block* next;
    };

    /// The lists hold blocks of 8, 24, 40 … bytes, the sizes that glibc's malloc serves without waste.
    [[nodiscard]] static constexpr std::size_t list_of(std::size_t size) noexcept { return (size + 7) / 16; }
    [[nodiscard]] static constexpr std::size_t bytes_of(std::size_t list) noexcept { return 16 * list + 8; }

    [[nodiscard]] static Recycler*& current() noexcept {
        thread_local Recycler* recycler = nullptr;
        return recycler;
    }

    [[gnu::noinline]] void free_kept() noexcept {
        for (Block* block : kept_) {
            while (block != nullptr) ::operator delete(std::exchange(block, block->next));
        }
    }

    std::array<Block*, block_bytes_max / 16 + 1> kept_{};
    std::size_t kept_bytes_ = 0;
};

/// The base of every class, and of every coroutine promise, whose memory a Recycler may reuse.
struct Recycled {
    [[nodiscard]] static void* operator new(std::size_t size) { return Recycler::allocate(size); }
    static void operator delete(void* memory, std::size_t size) noexcept { Recycler::free(memory, size); }

    // For over-aligned frames, if the compiler asks for them (clang++ -fcoro-aligned-allocation).
    [[nodiscard]] static void* operator new(std::size_t size, std::align_val_t to) {
        return ::operator new(size, to);
    }
    static void operator delete(void* memory, std::size_t /*size*/, std::align_val_t to) noexcept {
        ::operator delete(memory, to);
    }
};

}}}  // namespace redlock::detail

#undef REDLOCK_SANITIZES_ADDRESSES
