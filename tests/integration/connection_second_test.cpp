// SPDX-License-Identifier: Apache-2.0
// Tests the second connect against the kernel, which drops a SYN while a listener's queue is full.
#include <gtest/gtest.h>
#include <sys/socket.h>

#include <string>

#include "integration/connection_parts.hpp"
#include "support/socket.hpp"

namespace redlock::test {
namespace {

using LostSyn = testing::TestWithParam<bool>;

TEST_P(LostSyn, R22_a_second_connect_reaches_the_server_before_the_kernel_resends) {
    Address address = Address::loopback(0);
    const FileDescriptor listener = listen_on(address, 0);
    address.port = local_port(listener.get());
    const FileDescriptor in_queue = connect_to(address);
    const std::string seed = "redis+sentinel://127.0.0.1:" + std::to_string(address.port) + "/name";
    DrivenTransport driven{{GetParam() ? seed : address.uri()}, {.connect_timeout = 950ms}};
    ASSERT_EQ(driven.connect(), redlock::detail::Sent::connecting);

    const auto accept = [&] { return FileDescriptor{::accept(listener.get(), nullptr, nullptr)}; };
    ASSERT_GE(accept().get(), 0);
    FileDescriptor second = accept();
    ASSERT_LT(second.get(), 0) << "the kernel has not dropped the SYN";
    char first_byte = 0;
    ASSERT_TRUE(driven.poll_until([&] {
        if (second.get() < 0) second = accept();
        return ::recv(second.get(), &first_byte, 1, MSG_DONTWAIT) == 1 || !driven.downs.empty();
    }));
    EXPECT_EQ(first_byte, '*');
}

INSTANTIATE_TEST_SUITE_P(Of, LostSyn, testing::Bool(),
                         [](const auto& test) { return test.param ? "seed" : "node"; });

}  // namespace
}  // namespace redlock::test
