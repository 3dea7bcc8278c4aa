// SPDX-License-Identifier: Apache-2.0
// The numbers in a reply.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <vector>

#include "redlock/version.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Needs no memory of its own for as many as most replies have: there is one of these per node and round.
class Numbers {
   public:
    Numbers() = default;
    Numbers(std::initializer_list<std::int64_t> numbers) {
        for (const std::int64_t number : numbers) push_back(number);
    }
    Numbers(const std::vector<std::int64_t>& numbers) {  // NOLINT(google-explicit-constructor)
        for (const std::int64_t number : numbers) push_back(number);
    }
    Numbers(std::size_t count, std::int64_t number) {
        while (size() < count) push_back(number);
    }

    void push_back(std::int64_t number) {
        if (many_.empty() && few_count_ < few_.size()) {
            few_[few_count_++] = number;
            return;
        }
        if (many_.empty()) many_.assign(few_.begin(), few_.end());
        many_.push_back(number);
    }

    [[nodiscard]] std::size_t size() const noexcept { return many_.empty() ? few_count_ : many_.size(); }
    [[nodiscard]] bool empty() const noexcept { return size() == 0; }
    [[nodiscard]] const std::int64_t* begin() const noexcept {
        return many_.empty() ? few_.data() : many_.data();
    }
    [[nodiscard]] const std::int64_t* end() const noexcept { return begin() + size(); }
    [[nodiscard]] std::int64_t front() const noexcept { return *begin(); }
    [[nodiscard]] std::int64_t operator[](std::size_t i) const noexcept { return begin()[i]; }
    [[nodiscard]] std::int64_t& operator[](std::size_t i) noexcept {
        return many_.empty() ? few_[i] : many_[i];
    }
    void clear() noexcept { *this = {}; }

    friend bool operator==(const Numbers& a, const Numbers& b) noexcept {
        return std::equal(a.begin(), a.end(), b.begin(), b.end());
    }

   private:
    std::array<std::int64_t, 3> few_{};
    std::vector<std::int64_t> many_;  ///< all of them, where they are more
    std::size_t few_count_ = 0;
};

}}}  // namespace redlock::detail
