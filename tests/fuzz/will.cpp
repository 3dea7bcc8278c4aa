// SPDX-License-Identifier: Apache-2.0
// Fuzzes the parser of wills with arbitrary bytes, and with the same bytes under correct checksums.

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "fuzz/fuzz.hpp"
#include "redlock/detail/will/format.hpp"
#include "redlock/detail/will/names.hpp"
#include "support/parse_will.hpp"

namespace redlock::test {
namespace {

using detail::will_block;

// Lets `change` edit the block at this offset.
template <class Block, class Change>
void edit(std::string& bytes, std::size_t at, const Change& change) {
    Block block;
    std::memcpy(static_cast<void*>(&block), bytes.data() + at, sizeof block);
    change(block);
    bytes.replace(at, sizeof block, detail::bytes_of(block));
}

// A fuzzer would never guess a checksum.
[[nodiscard]] std::string sealed(std::string_view input) {
    std::string bytes{input};
    bytes.resize((bytes.size() / will_block + 1) * will_block);
    edit<detail::WillHeader>(bytes, 0, [&](detail::WillHeader& header) {
        if (header.slot_count == 0)
            header.slot_count = static_cast<std::uint32_t>(bytes.size() / will_block - 1);
        header.seal = header.due_seal();
    });
    for (std::size_t at = will_block; at < bytes.size(); at += will_block) {
        edit<detail::WillSlot>(bytes, at, [](detail::WillSlot& slot) {
            if (slot.seal != detail::WillSlot::is_free && slot.seal != detail::WillSlot::is_changing)
                slot.seal = slot.due_seal();
        });
    }
    return bytes;
}

void check(std::string_view bytes) {
    std::string why;
    const auto will = parse_will(bytes, why);
    if (!will) {
        // The file has tokens, so the reason must not quote it.
        must(!why.empty() && why.size() < 80 && detail::printable(why) == why, "a refusal has a plain reason",
             why);
        return;
    }
    must(bytes.size() == detail::will_size(will->header.slot_count), "a will has the size that it states");
    must(will->locks.size() <= will->header.slot_count, "a slot has at most one lock");
    must(!detail::text_in(will->header.fence_suffix).empty(), "a will names the counters");
    for (const detail::ListedLock& lock : will->locks) {
        must(!lock.awaited.empty() && lock.resource.starts_with(lock.awaited),
             "the queue belongs to the resource");
        must(!lock.token.str().empty(), "a lock has a token");
        must(lock.ceiling > 0 && static_cast<std::uint64_t>(lock.ceiling) <= fencing_token_max,
             "a ceiling is in its range");
    }
}

}  // namespace

void try_input(std::string_view input) {
    check(input);
    check(sealed(input));
    static_cast<void>(detail::boot_in(input));
    const std::string name = detail::directory_name_of(input);
    must(name.size() <= 255 && name.find_first_of(std::string_view{"/.\0", 3}) == std::string::npos,
         "a shard's directory is one plain name", name);
}

}  // namespace redlock::test
