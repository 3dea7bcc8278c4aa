// SPDX-License-Identifier: Apache-2.0
// An error that ends a script reads the same before Redis 7 as since.
#include <gtest/gtest.h>

#include <string>

#include "redlock/detail/protocol/reply.hpp"

namespace redlock::test {
namespace {

std::string text_of_refusal(const std::string& error) {
    const redlock::detail::Reply reply{redlock::detail::Reply::Kind::error, 0, error, {}};
    return redlock::detail::read_reply(redlock::detail::time_command(), reply).text;
}

// The texts are those of Redis 6.2.6.
TEST(ScriptErrors, R26_begin_with_their_own_code_before_Redis_7_too) {
    const std::string frame = "ERR Error running script (call to f_87e7): @user_script:76: ";
    EXPECT_EQ(text_of_refusal(frame + "@user_script: 76: -OOM command not allowed"),
              "OOM command not allowed");
    EXPECT_EQ(text_of_refusal(frame + "@user_script: 76: -MISCONF Errors writing to the AOF file: Disk full"),
              "MISCONF Errors writing to the AOF file: Disk full");
    EXPECT_EQ(text_of_refusal(frame + "WRONGTYPE Operation against a key"),
              "WRONGTYPE Operation against a key");
    EXPECT_EQ(text_of_refusal(frame + "ERR syntax error"), "ERR syntax error");
    EXPECT_EQ(text_of_refusal(frame + "@user_script: 76: The user executing the script can't run this"),
              "ERR The user executing the script can't run this");
    EXPECT_EQ(text_of_refusal(frame + "user_script:76: too many results to unpack"),
              "ERR user_script:76: too many results to unpack");
}

TEST(ScriptErrors, R26_stay_as_they_are_if_they_have_no_whole_frame) {
    for (const std::string error : {"OOM command not allowed script: 87e7, on @user_script:76.",
                                    "ERR Error running script (call to f_87", "a proxy says: no"}) {
        EXPECT_EQ(text_of_refusal(error), error);
    }
}

}  // namespace
}  // namespace redlock::test
