// SPDX-License-Identifier: Apache-2.0
// Compares the plain loops with the standard algorithms that they replace, on all short lists.
#include "redlock/detail/base/loops.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

namespace redlock::detail {
namespace {

// Returns every word of up to five letters out of "aAbc".
std::vector<std::string> short_words() {
    std::vector<std::string> words{""};
    for (std::size_t i = 0; words[i].size() < 5; ++i) {
        for (const char letter : {'a', 'A', 'b', 'c'}) words.push_back(words[i] + letter);
    }
    return words;
}

bool is_an_a(char letter) { return letter == 'a' || letter == 'A'; }

TEST(Loops, count_like_the_standard_algorithm) {
    for (const std::string& word : short_words()) {
        const auto count = static_cast<std::size_t>(std::count_if(word.begin(), word.end(), is_an_a));
        EXPECT_EQ(count_if(word, is_an_a), count) << word;
    }
}

TEST(Loops, remove_like_the_standard_algorithms) {
    for (const std::string& word : short_words()) {
        std::string ours = word;
        std::string standard = word;
        EXPECT_EQ(drop_if(ours, is_an_a), std::erase_if(standard, is_an_a)) << word;
        EXPECT_EQ(ours, standard) << word;
        EXPECT_EQ(drop_equal(ours, 'b'), std::erase(standard, 'b')) << word;
        EXPECT_EQ(ours, standard) << word;
    }
}

TEST(Loops, sort_and_keep_the_order_of_equal_items) {
    const auto is_before = [](char one, char other) { return !is_an_a(other) && one < other; };
    for (const std::string& word : short_words()) {
        std::string ours = word;
        std::string standard = word;
        sort_few(ours, is_before);
        std::stable_sort(standard.begin(), standard.end(), is_before);
        EXPECT_EQ(ours, standard) << word;
        sort_few(ours);
        EXPECT_TRUE(std::is_sorted(ours.begin(), ours.end())) << word;
    }
}

}  // namespace
}  // namespace redlock::detail
