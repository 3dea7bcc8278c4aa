// SPDX-License-Identifier: Apache-2.0
// Tests when a node gets a conditional delete in place of the release script, and its bytes (R41).
#include "redlock/detail/nodes/request_forms.hpp"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/protocol/info.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock::detail {
namespace {

Command release_of_ours(const LockSpec& spec = {{"orders/42"}, {}}) {
    return release_command(spec, Token::parse("ours"));
}

void connect_native(NativeRelease& native, const char* run_id,
                    ConditionalDelete how = ConditionalDelete::delex) {
    NodeInfo info;
    info.run_id = run_id;
    info.conditional_delete = how;
    native.on_up(info);
}

// Returns the state of a connection whose trial got this answer.
NativeRelease after_trial(Vote vote, ConditionalDelete how = ConditionalDelete::delex) {
    NativeRelease native;
    connect_native(native, "first", how);
    EXPECT_TRUE(native.begin_trial(release_of_ours()));
    native.on_answer(native.replacement_of(release_of_ours()), vote);
    return native;
}

TEST(NativeRelease, R41_the_commands_compare_with_the_token) {
    EXPECT_EQ(after_trial(Vote::denied).replacement_of(release_of_ours()).bytes(),
              "*4\r\n$5\r\nDELEX\r\n$9\r\norders/42\r\n$4\r\nIFEQ\r\n$4\r\nours\r\n");
    EXPECT_EQ(after_trial(Vote::denied, ConditionalDelete::delifeq).replacement_of(release_of_ours()).bytes(),
              "*3\r\n$7\r\nDELIFEQ\r\n$9\r\norders/42\r\n$4\r\nours\r\n");
}

TEST(NativeRelease, R41_a_name_is_sent_unchanged) {
    const std::string name{"a\0b\r\n$5\r\nx", 10};
    const Command command =
        conditional_delete_command(release_of_ours({{name}, {}}), ConditionalDelete::delifeq);
    EXPECT_EQ(command.bytes(), "*3\r\n$7\r\nDELIFEQ\r\n$10\r\n" + name + "\r\n$4\r\nours\r\n");
}

TEST(NativeRelease, R41_the_trial_compares_with_another_value) {
    NativeRelease native;
    connect_native(native, "first");
    ASSERT_TRUE(native.begin_trial(release_of_ours()));
    EXPECT_EQ(native.replacement_of(release_of_ours()).bytes(),
              "*4\r\n$5\r\nDELEX\r\n$9\r\norders/42\r\n$4\r\nIFEQ\r\n$12\r\nours (trial)\r\n");
}

TEST(NativeRelease, R41_the_script_stays_until_the_trial_is_answered) {
    NativeRelease native;
    connect_native(native, "first");
    EXPECT_FALSE(native.replaces(release_of_ours()));
    ASSERT_TRUE(native.begin_trial(release_of_ours()));
    native.on_answer(release_of_ours(), Vote::granted);
    EXPECT_FALSE(native.replaces(release_of_ours()));
    EXPECT_FALSE(native.begin_trial(release_of_ours()));
    native.on_answer(native.replacement_of(release_of_ours()), Vote::denied);
    EXPECT_TRUE(native.replaces(release_of_ours()));
}

TEST(NativeRelease, R41_an_old_server_gets_no_trial) {
    NativeRelease native;
    connect_native(native, "first", ConditionalDelete::none);
    EXPECT_FALSE(native.begin_trial(release_of_ours()));
    EXPECT_FALSE(native.replaces(release_of_ours()));
}

TEST(NativeRelease, R41_replaces_only_the_release_of_one_resource_without_a_queue) {
    const NativeRelease native = after_trial(Vote::denied);
    EXPECT_TRUE(native.replaces(release_of_ours({{"a"}, "redlock-fence"})));
    EXPECT_FALSE(native.replaces(release_of_ours({{"a", "b"}, {}})));
    EXPECT_FALSE(native.replaces(release_of_ours({{"a"}, {}, "redlock-queue"})));
    EXPECT_FALSE(native.replaces(probe_command({{"a", "b"}, {}})));  // also has five words
}

TEST(NativeRelease, R41_a_refusal_holds_until_another_process_answers) {
    NativeRelease withdrawn = after_trial(Vote::denied);
    withdrawn.on_answer(release_of_ours(), Vote::refused);
    for (NativeRelease native : {after_trial(Vote::refused), withdrawn}) {
        EXPECT_FALSE(native.replaces(release_of_ours()));
        connect_native(native, "first");
        EXPECT_FALSE(native.begin_trial(release_of_ours()));
        connect_native(native, "second");
        EXPECT_TRUE(native.begin_trial(release_of_ours()));
    }
}

TEST(NativeRelease, R41_a_success_holds_for_one_connection) {
    NativeRelease native = after_trial(Vote::denied);
    connect_native(native, "first");
    EXPECT_FALSE(native.replaces(release_of_ours()));
    EXPECT_TRUE(native.begin_trial(release_of_ours()));
}

TEST(NativeRelease, R41_a_key_of_another_type_is_not_ours) {
    for (const char* text : {"WRONGTYPE Operation against a key holding the wrong kind of value",
                             "ERR Key should be of string type if conditions are specified"}) {
        EXPECT_EQ(read_reply(release_of_ours(), {Reply::Kind::error, 0, text, {}}).vote, Vote::denied)
            << text;
    }
    EXPECT_EQ(read_reply(release_of_ours(), {Reply::Kind::error, 0, "ERR other", {}}).vote, Vote::refused);
}

TEST(NativeRelease, R31_key_and_token_are_secret) {
    for (const ConditionalDelete how : {ConditionalDelete::delex, ConditionalDelete::delifeq}) {
        const Command command = conditional_delete_command(release_of_ours(), how);
        EXPECT_EQ(command.secrets(), (detail::SmallVector<std::string_view, 6>{"orders/42", "ours"}));
    }
}

TEST(NativeRelease, R41_versions_are_compared_as_numbers) {
    for (const char* version : {"8.4", "8.4.0", "8.10.1", "9.0.0", "10.0.0", "255.255.255"})
        EXPECT_TRUE(is_at_least(version, 8, 4)) << version;
    for (const char* version : {"8.3.240", "7.9.9", "0.0.0", "", "9", "9.", ".9", "v9.0.0", "9.x", "-9.0.0",
                                "99999999999999999999.0.0"})
        EXPECT_FALSE(is_at_least(version, 8, 4)) << version;
}

}  // namespace
}  // namespace redlock::detail
