// SPDX-License-Identifier: Apache-2.0
#include "memory/failing_memory.hpp"

#include <malloc.h>

#include <atomic>
#include <bit>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <new>

// glibc's allocator, under the names that it provides for programs that replace malloc.
extern "C" {
void* __libc_malloc(std::size_t size);
void* __libc_calloc(std::size_t count, std::size_t size);
void* __libc_realloc(void* memory, std::size_t size);
void* __libc_memalign(std::size_t alignment, std::size_t size);
void __libc_free(void* memory);
}

namespace redlock::test::memory {
namespace {

std::atomic<long> left{-1};  // allocations until one fails; negative means never
std::atomic<Source> failing{Source::operator_new};
std::atomic<Threads> concerned{Threads::this_one};
std::atomic<bool> failed{false};
std::atomic<long> in_use{0};
thread_local bool is_this_one = false;
thread_local int exemptions = 0;
thread_local long allocated = 0;

[[nodiscard]] bool must_fail(Source source) noexcept {
    if (left < 0 || failing != source || exemptions > 0) return false;
    if (concerned == Threads::this_one && !is_this_one) return false;
    if (left-- != 0) return false;
    failed = true;
    return true;
}

[[nodiscard]] void* counted(void* memory) noexcept {
    if (memory != nullptr) ++in_use;
    return memory;
}

void release(void* memory) noexcept {
    if (memory != nullptr) --in_use;
    __libc_free(memory);
}

// Implements operator new.
template <class Allocate>
[[nodiscard]] void* allocate_or_throw(Allocate allocate) {
    if (must_fail(Source::operator_new)) throw std::bad_alloc{};
    ++allocated;
    void* memory = counted(allocate());
    if (memory == nullptr) throw std::bad_alloc{};
    return memory;
}

// Implements malloc.
template <class Allocate>
[[nodiscard]] void* allocate_or_fail(Allocate allocate) noexcept {
    if (!must_fail(Source::malloc)) return allocate();
    errno = ENOMEM;
    return nullptr;
}

}  // namespace

void fail_after(long count, Source source, Threads threads) {
    is_this_one = true;
    failed = false;
    failing = source;
    concerned = threads;
    left = count;
}

void fail_never() {
    left = -1;
    is_this_one = false;
}

bool has_failed() { return failed; }
long blocks_in_use() { return in_use; }
long allocations() { return allocated; }

Exempt::Exempt() { ++exemptions; }
Exempt::~Exempt() { --exemptions; }

}  // namespace redlock::test::memory

namespace memory = redlock::test::memory;

void* operator new(std::size_t size) {
    return memory::allocate_or_throw([=] { return __libc_malloc(size); });
}
void* operator new(std::size_t size, std::align_val_t alignment) {
    return memory::allocate_or_throw(
        [=] { return __libc_memalign(static_cast<std::size_t>(alignment), size); });
}
void operator delete(void* memory) noexcept { memory::release(memory); }
void operator delete(void* memory, std::size_t /*size*/) noexcept { memory::release(memory); }
void operator delete(void* memory, std::align_val_t /*alignment*/) noexcept { memory::release(memory); }
void operator delete(void* memory, std::size_t /*size*/, std::align_val_t /*alignment*/) noexcept {
    memory::release(memory);
}

extern "C" {

void* malloc(std::size_t size) noexcept {
    return memory::allocate_or_fail([=] { return memory::counted(__libc_malloc(size)); });
}

void* calloc(std::size_t count, std::size_t size) noexcept {
    return memory::allocate_or_fail([=] { return memory::counted(__libc_calloc(count, size)); });
}

void* realloc(void* memory, std::size_t size) noexcept {
    if (memory == nullptr) return malloc(size);
    if (size == 0) {
        free(memory);
        return nullptr;
    }
    return memory::allocate_or_fail([=] { return __libc_realloc(memory, size); });
}

void* memalign(std::size_t alignment, std::size_t size) noexcept {
    return memory::allocate_or_fail([=] { return memory::counted(__libc_memalign(alignment, size)); });
}

void* aligned_alloc(std::size_t alignment, std::size_t size) noexcept { return memalign(alignment, size); }

int posix_memalign(void** result, std::size_t alignment, std::size_t size) noexcept {
    if (!std::has_single_bit(alignment) || alignment % sizeof(void*) != 0) return EINVAL;
    const int errno_before = errno;  // posix_memalign must not change errno
    void* memory = memalign(alignment, size);
    errno = errno_before;
    if (memory == nullptr) return ENOMEM;
    *result = memory;
    return 0;
}

void free(void* memory) noexcept { memory::release(memory); }

}  // extern "C"
