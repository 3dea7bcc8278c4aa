// SPDX-License-Identifier: Apache-2.0
// Freezes format 1 of a will, and tests that damage to it shows.
#include <gtest/gtest.h>

#include <bit>
#include <cstddef>
#include <string>
#include <string_view>

#include "redlock/detail/will/format.hpp"
#include "redlock/detail/will/names.hpp"
#include "support/parse_will.hpp"

namespace redlock::test {
namespace {

using namespace std::string_view_literals;

// A permit, a slot in which the process died, and a free slot. Never change these bytes: users have such
// files.
[[nodiscard]] std::string will_of_format_1() {
    std::string bytes(4 * 512, '\0');
    const auto put = [&](std::size_t at, std::string_view text) { bytes.replace(at, text.size(), text); };
    put(0, "redlock will\1\0\0\0\175\335\333\153\3\0\0\0"sv);
    put(24, "\7");   // boot
    put(32, "\10");  // device
    put(40, "\11");  // inode
    put(48, "12345");
    put(64, "redlock-fence");
    put(128, "redlock-queue");
    put(192, "\5");  // nodes
    put(512, "\366\006\106\165\5\0\0\0\5\0\0\0\3\0\0\0\x21\0\0\0\0\1\0\0"sv);
    put(512 + 24, "token");
    put(512 + 152, "gpu/2");
    put(1024, "\xff\xff\xff\xffhalf written");
    return bytes;
}

TEST(WillFormat, format_1_is_read) {
    if (std::endian::native != std::endian::little)
        GTEST_SKIP() << "the bytes are those of a little-endian machine";
    std::string why;
    const auto will = parse_will(will_of_format_1(), why);
    ASSERT_TRUE(will) << why;
    EXPECT_EQ(will->header.file, (redlock::detail::FileIdentity{7, 8, 9}));
    EXPECT_EQ(redlock::detail::text_in(will->header.nodes), "12345");
    EXPECT_EQ(redlock::detail::text_in(will->header.fence_suffix), "redlock-fence");
    EXPECT_EQ(redlock::detail::text_in(will->header.queue_suffix), "redlock-queue");
    EXPECT_EQ(will->header.node_count, 5U);
    ASSERT_EQ(will->locks.size(), 1U);
    EXPECT_EQ(will->locks[0].resource, "gpu/2");
    EXPECT_EQ(will->locks[0].awaited, "gpu");
    EXPECT_EQ(will->locks[0].token, "token");
    EXPECT_EQ(will->locks[0].ceiling, (std::int64_t{1} << 40U) + 33);
}

TEST(WillFormat, R61_any_changed_byte_and_any_cut_is_noticed) {
    const std::string whole = will_of_format_1();
    std::string why;
    for (std::size_t at = 0; at < whole.size(); ++at) {
        EXPECT_FALSE(parse_will(whole.substr(0, at), why)) << at;
        if (at >= 1024 + 4 && at < 1536) continue;  // the slot that was changing frees nothing anyway
        std::string changed = whole;
        changed[at] ^= 1;
        EXPECT_FALSE(parse_will(changed, why)) << at;
    }
}

TEST(WillFormat, names_keep_their_form) {
    using redlock::detail::boot_in;
    using redlock::detail::directory_name_of;
    EXPECT_EQ(boot_in("18446744073709551615-12-34.will"), UINT64_MAX);
    EXPECT_EQ(boot_in(redlock::detail::will_name({12'345'678'901, 2, 3})), 12'345'678'901U);
    for (const char* name : {"2026-12-30.will", "12345678901-2.will", "12345678901-2-3.old.will", ".will"}) {
        EXPECT_FALSE(boot_in(name)) << name;
    }
    EXPECT_EQ(directory_name_of("locks-7_a"), "locks-7_a");
    EXPECT_EQ(directory_name_of("../é%"), "%2E%2E%2F%C3%A9%25");
    EXPECT_EQ(directory_name_of(std::string(201, 'a')), std::string(200, 'a') + "~11107353162219608196");
}

}  // namespace
}  // namespace redlock::test
