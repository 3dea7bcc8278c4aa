// SPDX-License-Identifier: Apache-2.0
// Tests what the other tests in this program rely on: every kind of allocation is counted and fails on
// demand.
#include "memory/failing_memory.hpp"

#include <gtest/gtest.h>
#include <malloc.h>

#include <cerrno>
#include <cstdlib>
#include <functional>
#include <new>

namespace redlock::test {
namespace {

using memory::Source;

struct Allocator {
    const char* name;
    Source source;
    std::function<void*()> allocate;
    std::function<void(void*)> release = std::free;
};

// These are volatile because a compiler may omit an allocation whose size it knows.
volatile std::size_t size = 64;
volatile std::size_t alignment = 64;
const std::align_val_t aligned{64};

const Allocator allocators[] = {
    {"malloc", Source::malloc, [] { return std::malloc(size); }},
    {"calloc", Source::malloc, [] { return std::calloc(2, size); }},
    {"realloc", Source::malloc, [] { return std::realloc(nullptr, size); }},
    {"aligned_alloc", Source::malloc, [] { return std::aligned_alloc(alignment, size); }},
    {"memalign", Source::malloc, [] { return ::memalign(alignment, size); }},
    {"posix_memalign", Source::malloc,
     [] {
         void* memory = nullptr;
         return ::posix_memalign(&memory, alignment, size) == 0 ? memory : nullptr;
     }},
    {"new", Source::operator_new, [] { return ::operator new(size, std::nothrow); },
     [](void* memory) { ::operator delete(memory); }},
    {"aligned new", Source::operator_new, [] { return ::operator new(size, aligned, std::nothrow); },
     [](void* memory) { ::operator delete(memory, aligned); }},
};

TEST(FailingMemory, every_way_to_allocate_is_counted) {
    for (const Allocator& allocator : allocators) {
        const long before = memory::blocks_in_use();
        void* memory = allocator.allocate();
        const long with_it = memory::blocks_in_use();
        allocator.release(memory);
        const long after = memory::blocks_in_use();
        EXPECT_EQ(with_it - before, 1) << allocator.name;
        EXPECT_EQ(after - before, 0) << allocator.name;
    }
}

TEST(FailingMemory, every_way_to_allocate_fails_on_demand) {
    for (const Allocator& allocator : allocators) {
        memory::fail_after(0, allocator.source);
        void* failed = allocator.allocate();
        memory::fail_never();
        EXPECT_TRUE(memory::has_failed()) << allocator.name;
        EXPECT_EQ(failed, nullptr) << allocator.name;
        allocator.release(failed);
    }
}

TEST(FailingMemory, realloc_to_size_zero_frees_the_block) {
    volatile std::size_t nothing = 0;
    const long before = memory::blocks_in_use();
    void* const rest = std::realloc(std::malloc(size), nothing);
    const long after = memory::blocks_in_use();
    EXPECT_EQ(rest, nullptr);
    EXPECT_EQ(after - before, 0);
}

TEST(FailingMemory, posix_memalign_returns_the_error_and_leaves_the_pointer_unchanged) {
    int something = 0;
    void* const untouched = &something;
    void* memory = untouched;
    volatile std::size_t no_alignment = 3;
    EXPECT_EQ(::posix_memalign(&memory, no_alignment, size), EINVAL);
    memory::fail_after(0, Source::malloc);
    const int result = ::posix_memalign(&memory, alignment, size);
    memory::fail_never();
    EXPECT_EQ(result, ENOMEM);
    EXPECT_EQ(memory, untouched);
}

}  // namespace
}  // namespace redlock::test
