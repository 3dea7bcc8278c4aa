// SPDX-License-Identifier: Apache-2.0
// The file format of a will: a header, its slots, and their checks. docs/internals/wills.md has the layout.
//
// Later releases must read format 1. The numbers are in the machine's byte order, because no other machine
// may execute the file.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/hash.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

inline constexpr std::uint32_t will_format = 1;
inline constexpr std::string_view will_magic = "redlock will";
inline constexpr std::size_t will_block = 512;  ///< the size of the header, and of each slot
inline constexpr std::uint32_t will_slots_max = 131'072;

template <class Block>
[[nodiscard]] std::string_view bytes_of(const Block& block) noexcept {
    static_assert(sizeof block == will_block && std::has_unique_object_representations_v<Block>);
    return {reinterpret_cast<const char*>(&block), sizeof block};
}

/// Returns a checksum that is neither WillSlot::is_free nor WillSlot::is_changing.
[[nodiscard]] inline std::uint32_t seal_of(std::string_view bytes) noexcept {
    const std::uint64_t hash = hash_of(bytes);
    return (static_cast<std::uint32_t>(hash ^ (hash >> 32U)) >> 2U) | (1U << 30U);
}

/// Returns the text of a field that is padded with zeros.
template <std::size_t Size>
[[nodiscard]] std::string_view text_in(const std::array<char, Size>& field) noexcept {
    const std::string_view all{field.data(), Size};
    return all.substr(0, all.find('\0'));
}

/// Distinguishes the file that a holder has locked from a copy of that file (R61).
struct FileIdentity {
    std::uint64_t boot = 0;  ///< a hash of the kernel's boot id
    std::uint64_t device = 0;
    std::uint64_t inode = 0;

    bool operator==(const FileIdentity&) const = default;
};

struct WillHeader {
    std::array<char, 12> magic{};
    std::uint32_t format = 0;
    std::uint32_t seal = 0;  ///< a checksum of all that follows
    std::uint32_t slot_count = 0;
    FileIdentity file{};
    std::array<char, 16> nodes{};  ///< ListWatch::digest()
    std::array<char, 64> fence_suffix{};
    std::array<char, 64> queue_suffix{};  ///< empty if Options::notify is off
    std::uint32_t node_count = 0;
    std::array<char, 316> unused{};

    [[nodiscard]] std::uint32_t due_seal() const noexcept {
        return seal_of(bytes_of(*this).substr(offsetof(WillHeader, slot_count)));
    }
};

/// One resource of a lock. All bytes that it does not use are zero.
struct WillSlot {
    static constexpr std::uint32_t is_free = 0;
    static constexpr std::uint32_t is_changing = 0xFFFF'FFFF;  ///< the other bytes may be anything

    std::uint32_t seal = is_free;  ///< a checksum of all that follows, up to the end of the name
    std::uint32_t token_size = 0;
    std::uint32_t name_size = 0;
    std::uint32_t awaited_size = 0;  ///< waiters queue for this prefix of the name: a permit's pool, or all
    std::int64_t ceiling = 0;
    std::array<char, 128> token{};
    std::array<char, 360> name{};

    [[nodiscard]] std::size_t used_size() const noexcept { return offsetof(WillSlot, name) + name_size; }
    [[nodiscard]] std::uint32_t due_seal() const noexcept {
        return seal_of(bytes_of(*this).substr(0, used_size()).substr(sizeof seal));
    }
};

inline constexpr std::size_t will_name_max = sizeof(WillSlot::name);

[[nodiscard]] constexpr std::size_t will_size(std::uint32_t slot_count) noexcept {
    return (std::size_t{slot_count} + 1) * will_block;
}

// ---- reading ---------------------------------------------------------------------------------------

/// A resource that the dead process held.
struct ListedLock {
    std::string resource;
    std::string awaited;
    Token token;
    std::int64_t ceiling = 0;
};

struct WillContents {
    WillHeader header{};
    std::vector<ListedLock> locks{};
};

[[nodiscard]] inline bool is_all_zeros(std::string_view bytes) noexcept {
    static constexpr std::array<char, will_block> zeros{};
    return bytes == std::string_view{zeros.data(), bytes.size()};
}

/// Adds the slot's lock, if it has one. Returns false if the slot is damaged.
[[nodiscard]] inline bool read_slot(std::string_view bytes, std::vector<ListedLock>& locks) {
    if (is_all_zeros(bytes)) return true;
    WillSlot slot;
    std::memcpy(static_cast<void*>(&slot), bytes.data(), sizeof slot);
    if (slot.seal == WillSlot::is_changing) return true;
    if (slot.name_size > slot.name.size() || slot.token_size > slot.token.size()) return false;
    if (slot.seal != slot.due_seal() || !is_all_zeros(bytes.substr(slot.used_size()))) return false;
    if (slot.awaited_size == 0 || slot.awaited_size > slot.name_size) return false;
    if (slot.ceiling <= 0 || static_cast<std::uint64_t>(slot.ceiling) > fencing_token_max) return false;
    try {
        locks.push_back({{slot.name.data(), slot.name_size},
                         {slot.name.data(), slot.awaited_size},
                         Token::parse({slot.token.data(), slot.token_size}),
                         slot.ceiling});
        return true;
    } catch (const std::invalid_argument&) {
        return false;
    }
}

/// Parses a file of `size` bytes. `next(count)` returns its next bytes, and fewer than `count` only at its
/// end. If the result is empty, `why` completes the sentence that begins with the file's name.
template <class Next>
[[nodiscard]] std::optional<WillContents> parse_will(std::uint64_t size, const Next& next, std::string& why) {
    constexpr std::size_t piece = 128 * will_block;
    const auto refuse = [&why](std::string text) {
        why = std::move(text);
        return std::nullopt;
    };
    std::string_view bytes = next(will_block);
    if (!will_magic.starts_with(bytes.substr(0, will_magic.size()))) return refuse("is not a will");
    if (bytes.size() < will_block) return refuse(joined({"is truncated to ", bytes.size(), " bytes"}));
    WillContents will;
    const WillHeader& header = will.header;
    std::memcpy(static_cast<void*>(&will.header), bytes.data(), sizeof header);
    if (header.format != will_format) {
        return refuse(
            joined({"has format ", header.format, ", but this release reads format ", will_format}));
    }
    const bool is_sound = header.slot_count <= will_slots_max && !text_in(header.fence_suffix).empty();
    if (header.seal != header.due_seal() || !is_sound) return refuse("has a damaged header");
    const std::size_t due = will_size(header.slot_count);
    if (size > due) return refuse(joined({"is longer than its ", due, " bytes"}));
    for (std::size_t at = will_block; at < due; at += will_block) {
        bytes = bytes.size() > will_block ? bytes.substr(will_block) : next(piece);
        if (bytes.size() < will_block)
            return refuse(joined({"is truncated to ", at + bytes.size(), " of ", due, " bytes"}));
        if (!read_slot(bytes.substr(0, will_block), will.locks))
            return refuse(joined({"has a damaged slot at byte ", at}));
    }
    return will;
}

}}}  // namespace redlock::detail
