// SPDX-License-Identifier: Apache-2.0
// Asks the resolver of the C library, which differs between glibc, musl and macOS. No name needs a DNS
// server.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <pthread.h>

#include <cstddef>
#include <string>

#include "redlock/detail/transport/resolver.hpp"
#include "support/eventually.hpp"

namespace redlock::test {
namespace {

redlock::detail::LookupOutcome looked_up(const std::string& host) {
    const auto lookup = redlock::detail::Lookups::of_process().begin(host);
    if (!eventually(patience, [&] { return static_cast<bool>(lookup->outcome()); }))
        return {{}, "no answer", true};
    return *lookup->outcome();
}

TEST(Lookups, localhost_has_only_numeric_loopback_addresses) {
    const auto found = looked_up("localhost");
    EXPECT_EQ(found.error, "");
    EXPECT_THAT(found.addresses, ::testing::Contains("127.0.0.1"));
    EXPECT_THAT(found.addresses, ::testing::Each(::testing::AnyOf("127.0.0.1", "::1")));
}

#ifdef __linux__  // macOS asks a daemon about every name
TEST(Lookups, an_impossible_name_fails_for_good_and_with_a_reason) {
    const auto found = looked_up(std::string(300, 'a'));
    EXPECT_THAT(found.addresses, ::testing::IsEmpty());
    EXPECT_NE(found.error, "");
    EXPECT_FALSE(found.is_transient);
}
#endif

#if defined(__linux__) && !defined(__GLIBC__)
// Otherwise the tests with musl would not show that the library's threads fit into their stacks on Alpine.
TEST(Lookups, run_on_the_small_stacks_of_musl) {
    pthread_attr_t defaults{};
    ASSERT_EQ(::pthread_attr_init(&defaults), 0);
    std::size_t size = 0;
    ASSERT_EQ(::pthread_attr_getstacksize(&defaults, &size), 0);
    EXPECT_LE(size, 128U * 1024U);
}
#endif

}  // namespace
}  // namespace redlock::test
