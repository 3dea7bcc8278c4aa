// SPDX-License-Identifier: Apache-2.0
// Tests the containers that keep a lock from allocating: SmallVector, Ring and Recycler.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstring>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "redlock/detail/base/recycler.hpp"
#include "redlock/detail/base/ring.hpp"
#include "redlock/detail/base/small_vector.hpp"

namespace redlock::detail {
namespace {

using Shared = std::shared_ptr<std::size_t>;
using Few = SmallVector<Shared, 3>;

// All pairs of sizes, in place and on the heap. The use counts show a lost or a doubled destructor.
TEST(SmallVector, copies_and_moves_keep_the_elements_and_destroy_each_once) {
    for (std::size_t from = 0; from < 9; ++from) {
        for (std::size_t to = 0; to < 9; ++to) {
            std::vector<Shared> originals;
            const Shared replaced = std::make_shared<std::size_t>();
            {
                Few source;
                for (std::size_t i = 0; i < from; ++i)
                    source.push_back(originals.emplace_back(std::make_shared<std::size_t>(i)));
                Few copied(to, replaced);
                Few moved(to, replaced);
                copied = source;
                moved = Few{std::move(source)};
                EXPECT_EQ(replaced.use_count(), 1);
                EXPECT_EQ(std::vector(copied.begin(), copied.end()), originals);
                EXPECT_TRUE(moved == copied);
                for (const Shared& original : originals) EXPECT_EQ(original.use_count(), 3);
            }
            for (const Shared& original : originals) EXPECT_EQ(original.use_count(), 1);
        }
    }
}

TEST(SmallVector, pop_back_destroys_the_last_element_and_keeps_the_memory) {
    const Shared original = std::make_shared<std::size_t>();
    Few few(8, original);
    const Shared* const memory = few.begin();
    for (long left = 8; left > 0; --left) {
        EXPECT_EQ(few.back().use_count(), left + 1);
        few.pop_back();
    }
    EXPECT_EQ(original.use_count(), 1);
    EXPECT_EQ(few.begin(), memory);
}

TEST(SmallVector, append_crosses_the_limit_with_any_length) {
    for (std::size_t length = 0; length < 20; ++length) {
        SmallVector<char, 8> bytes;
        std::string expected;
        for (const char letter : {'a', 'b', 'c'}) {
            const std::string piece(length, letter);
            bytes.append(piece);
            expected += piece;
        }
        EXPECT_EQ(std::string(bytes.begin(), bytes.end()), expected);
    }
}

TEST(Ring, keeps_the_order_while_it_wraps_and_grows) {
    Ring<std::unique_ptr<int>> ring;
    std::deque<int> expected;
    for (int i = 0; i < 1000; ++i) {
        ring.push_back(std::make_unique<int>(i));
        expected.push_back(i);
        if (i % 3 == 1) {
            ASSERT_EQ(*ring.pop_front(), expected.front());
            expected.pop_front();
        }
        if (i % 7 == 6) {
            ASSERT_EQ(*ring.pop_back(), expected.back());
            expected.pop_back();
        }
    }
    ASSERT_EQ(ring.size(), expected.size());
    for (std::size_t i = 0; i < ring.size(); ++i) EXPECT_EQ(*ring[i], expected[i]);
}

// tests/memory checks what a Recycler keeps. Here, AddressSanitizer checks the sizes.
TEST(Recycler, a_block_is_as_large_as_asked_and_any_thread_may_free_it) {
    Recycler recycler;
    std::vector<std::string_view> blocks;
    for (std::size_t size = 1; size < Recycler::block_bytes_max + 40; ++size) {
        Recycler::free(Recycler::allocate(size), size);  // the next size may get this block
        void* const block = std::memset(Recycler::allocate(size), static_cast<char>(size), size);
        blocks.emplace_back(static_cast<const char*>(block), size);
    }
    std::thread{[&] {
        for (const std::string_view block : blocks) {
            EXPECT_EQ(block, std::string(block.size(), static_cast<char>(block.size())));
            Recycler::free(const_cast<char*>(block.data()), block.size());  // NOLINT(*-const-cast)
        }
    }}.join();
}

}  // namespace
}  // namespace redlock::detail
