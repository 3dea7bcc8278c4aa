// SPDX-License-Identifier: Apache-2.0
// The set of visited states. It is exact: it stores whole states, packed into the bits they need, and never
// just a hash.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <vector>

#include "common.hpp"

namespace model {

// ---- packing -----------------------------------------------------------------------------------

constexpr std::size_t words_max = 6;
using Packed = std::array<std::uint64_t, words_max>;

template <class Model>
std::size_t words_needed(const Model& m) {
    auto state = initial_state(m);
    std::size_t used = 0;
    for_each_field(m, state, [&](int&, int bits, int) { used += static_cast<std::size_t>(bits); });
    const std::size_t words = (used + 63) / 64;
    if (words > words_max) {
        die("a state of this model does not fit; raise words_max");
    }
    return words;
}

// Each field is stored as its offset from its minimum. A field that this model cannot change gets no bits and
// must be at its minimum.
template <class Model, class State>
Packed pack(const Model& m, State& state) {
    Packed packed{};
    std::size_t at = 0;
    for_each_field(m, state, [&](int field, int bits, int least) {
        const auto value = static_cast<std::uint64_t>(field - least);
        if ((value >> bits) != 0) {
            die("a number has outgrown its field");
        }
        const std::size_t shift = at % 64;
        packed[at / 64] |= bits == 0 ? 0 : value << shift;
        if (bits != 0 && shift + static_cast<std::size_t>(bits) > 64) {
            packed[at / 64 + 1] |= value >> (64 - shift);
        }
        at += static_cast<std::size_t>(bits);
    });
    return packed;
}

template <class Model>
auto unpack(const Model& m, const std::uint64_t* words) {
    auto state = initial_state(m);
    std::size_t at = 0;
    for_each_field(m, state, [&](int& field, int bits, int least) {
        if (bits == 0) {
            return;
        }
        const std::size_t shift = at % 64;
        std::uint64_t value = words[at / 64] >> shift;
        if (shift + static_cast<std::size_t>(bits) > 64) {
            value |= words[at / 64 + 1] << (64 - shift);
        }
        field = static_cast<int>(value & ((std::uint64_t{1} << bits) - 1)) + least;
        at += static_cast<std::size_t>(bits);
    });
    return state;
}

// ---- the visited states, which are also the queue of the search --------------------------------

class Visited {
   public:
    explicit Visited(std::size_t words) : words_{words}, slots_(1U << 16, 0) {}

    [[nodiscard]] std::uint32_t size() const { return size_; }
    [[nodiscard]] std::uint32_t parent(std::uint32_t i) const { return parents_[i]; }
    [[nodiscard]] const std::uint64_t* state(std::uint32_t i) const {
        return &chunks_[i / per_chunk][(i % per_chunk) * words_];
    }

    [[nodiscard]] std::size_t bytes() const {
        return slots_.capacity() * sizeof slots_[0] + parents_.capacity() * sizeof parents_[0] +
               chunks_.size() * per_chunk * words_ * sizeof(std::uint64_t);
    }

    // Returns true if the state is new.
    bool insert(const Packed& packed, std::uint32_t parent) {
        if (size_ >= slots_.size() / 10 * 7) {
            grow();
        }
        std::uint32_t& slot = find(packed.data());
        if (slot != 0) {
            return false;
        }
        if (size_ == std::numeric_limits<std::uint32_t>::max() - 1) {
            die("too many states");
        }
        if (size_ % per_chunk == 0) {
            chunks_.push_back(std::make_unique<std::uint64_t[]>(per_chunk * words_));
        }
        std::copy_n(packed.data(), words_, &chunks_.back()[(size_ % per_chunk) * words_]);
        parents_.push_back(parent);
        slot = ++size_;  // a slot holds the number plus one; 0 means empty
        return true;
    }

   private:
    static constexpr std::uint32_t per_chunk = 1U << 16;

    [[nodiscard]] std::uint64_t hash(const std::uint64_t* packed) const {
        std::uint64_t h = 0x9e3779b97f4a7c15U;
        for (std::size_t i = 0; i < words_; ++i) {
            h = (std::rotl(h, 29) ^ packed[i]) * 0xbf58476d1ce4e5b9U;
            h ^= h >> 31;
        }
        return h;
    }

    std::uint32_t& find(const std::uint64_t* packed) {
        const std::size_t mask = slots_.size() - 1;
        std::size_t i = hash(packed) & mask;
        while (slots_[i] != 0 && !std::equal(packed, packed + words_, state(slots_[i] - 1))) {
            i = (i + 1) & mask;
        }
        return slots_[i];
    }

    void grow() {
        slots_.assign(slots_.size() * 2, 0);
        for (std::uint32_t i = 0; i < size_; ++i) {
            find(state(i)) = i + 1;
        }
    }

    std::size_t words_;
    std::uint32_t size_ = 0;
    std::vector<std::uint32_t> slots_;
    std::vector<std::uint32_t> parents_;
    std::vector<std::unique_ptr<std::uint64_t[]>> chunks_;
};

}  // namespace model
