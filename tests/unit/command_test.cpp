// SPDX-License-Identifier: Apache-2.0
// Tests the requests to a node, byte by byte.
#include <gtest/gtest.h>

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/protocol/command.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::detail {
namespace {

using namespace std::chrono_literals;
using test::Request;
using test::words_of;

const Token some_token = Token::parse("0123456789abcdef0123456789abcdef01234567");
const LockSpec one_unfenced{{"orders/42"}, {}};
const LockSpec fenced{{"orders/42"}, "redlock-fence"};
const LockSpec two{{"a", "b"}, {}};
const LockSpec two_fenced{{"a", "b"}, "redlock-fence"};

std::string name_of(const Script& script) { return std::string{sha1_of(script)}; }

TEST(RequestWriter, counts_the_arguments_and_finds_the_secrets_at_both_ends) {
    for (const std::size_t keys : {1U, 6U, 7U, 96U, 97U, 1000U}) {
        RequestWriter writer;
        writer.arg("EVALSHA");
        for (std::size_t i = 0; i < keys; ++i) writer.secret(std::string(i, 'k'));
        writer.arg(10ms).secret("token");

        const Request words = words_of(writer.finish());
        ASSERT_EQ(words.size(), keys + 3);
        EXPECT_EQ(words[keys], std::string(keys - 1, 'k'));
        for (std::size_t i = 0; i < words.size(); ++i)
            EXPECT_EQ(writer.is_secret(i), i != 0 && i != keys + 1) << i << " of " << words.size();
    }
}

TEST(Command, a_plain_acquire_is_set_nx_px) {
    const Command command = acquire_command(one_unfenced, some_token, 10s);
    EXPECT_EQ(command.bytes(),
              "*6\r\n$3\r\nSET\r\n$9\r\norders/42\r\n$40\r\n0123456789abcdef0123456789abcdef01234567\r\n"
              "$2\r\nNX\r\n$2\r\nPX\r\n$5\r\n10000\r\n");
    EXPECT_EQ(command.kind(), Command::Kind::acquire);
    EXPECT_EQ(command.script(), nullptr);
}

TEST(Command, a_name_is_sent_unchanged) {
    const std::string name{"a\0b\r\n$5\r\nx", 11};
    const Command command = acquire_command({{name}, {}}, some_token, 10s);
    EXPECT_EQ(words_of(command.bytes()).at(1), name);
    EXPECT_NE(command.bytes().find("$11\r\n" + name + "\r\n"), std::string::npos);
    const std::string large(1U << 20U, 'x');
    EXPECT_EQ(words_of(acquire_command({{large}, {}}, some_token, 10s).bytes()).at(1), large);
}

TEST(Command, a_fenced_acquire_is_a_script_with_resource_and_counter_as_keys) {
    const std::vector<std::int64_t> proposals{1'700'000'000'000'000};
    const Command command = acquire_command(fenced, some_token, 10s, {24h, proposals});
    EXPECT_EQ(words_of(command.bytes()), (Request{"EVALSHA", name_of(fenced_acquire_script), "2", "orders/42",
                                                  "{orders/42}:redlock-fence", some_token.str(), "10000",
                                                  "86400000", "1700000000000000"}));
}

TEST(Command, several_resources_are_taken_by_one_script) {
    EXPECT_EQ(words_of(acquire_command(two, some_token, 5s).bytes()),
              (Request{"EVALSHA", name_of(acquire_script), "2", "a", "b", some_token.str(), "5000"}));
    const std::vector<std::int64_t> proposals{7, 8};
    EXPECT_EQ(words_of(acquire_command(two_fenced, some_token, 5s, {24h, proposals}).bytes()),
              (Request{"EVALSHA", name_of(fenced_acquire_script), "4", "a", "b", "{a}:redlock-fence",
                       "{b}:redlock-fence", some_token.str(), "5000", "86400000", "7", "8"}));
}

TEST(Command, commit_extend_restore_and_release) {
    const std::vector<std::int64_t> fences{42};
    EXPECT_EQ(words_of(commit_command(fenced, some_token, 24h, fences).bytes()),
              (Request{"EVALSHA", name_of(commit_script), "2", "orders/42", "{orders/42}:redlock-fence",
                       some_token.str(), "86400000", "42"}));
    EXPECT_EQ(words_of(hold_command(Command::Kind::extend, one_unfenced, some_token, 9s, 24h, {}).bytes()),
              (Request{"EVALSHA", name_of(extend_script), "1", "orders/42", some_token.str(), "9000"}));
    EXPECT_EQ(words_of(hold_command(Command::Kind::extend, fenced, some_token, 9s, 24h, fences).bytes()),
              (Request{"EVALSHA", name_of(extend_script), "2", "orders/42", "{orders/42}:redlock-fence",
                       some_token.str(), "9000", "86400000", "42"}));
    EXPECT_EQ(words_of(hold_command(Command::Kind::restore, one_unfenced, some_token, 9s, 24h, {}).bytes()),
              (Request{"EVALSHA", name_of(restore_script), "1", "orders/42", some_token.str(), "9000"}));
    EXPECT_EQ(words_of(release_command(fenced, some_token).bytes()),
              (Request{"EVALSHA", name_of(release_script), "1", "orders/42", some_token.str()}))
        << "a release must not touch the fencing counter";
}

TEST(Command, the_eval_form_replaces_only_the_sha1_with_the_script_text) {
    const std::vector<std::int64_t> one{1};
    const Command commands[] = {
        release_command(two, some_token),
        hold_command(Command::Kind::extend, one_unfenced, some_token, 9s, 24h, {}),
        acquire_command({{std::string{"\r\nEVALSHA\0", 10}}, "redlock-fence"}, some_token, 10s, {24h, one}),
    };
    for (const Command& command : commands) {
        Request expected = words_of(command.bytes());
        expected[0] = "EVAL";
        expected[1] = text_of(*command.script());
        EXPECT_EQ(words_of(command.with_script_text()), expected);
    }
}

TEST(Command, a_script_is_named_by_the_sha1_of_its_text) {
    for (std::size_t i = 0; i < every_script.size(); ++i) {
        const Script& script = *every_script[i];
        EXPECT_EQ(script.index, i);
        const auto hex = sha1_hex(text_of(script));
        EXPECT_EQ(sha1_of(script), (std::string_view{hex.data(), hex.size()}));
    }
}

// Uses the largest number that Lua prints exactly, and the largest integer that its doubles can hold.
TEST(Command, numbers_are_written_with_all_their_digits) {
    const std::vector<std::int64_t> fences{(std::int64_t{1} << 53U) - 1};
    EXPECT_EQ(words_of(commit_command(fenced, some_token, 24h, fences).bytes()).back(), "9007199254740991");
    EXPECT_EQ(words_of(RequestWriter{}.arg(INT64_MIN).finish()).front(), "-9223372036854775808");
}

TEST(FenceKey, is_on_the_hash_slot_of_its_resource) {
    EXPECT_EQ(fence_key("orders/42"), "{orders/42}:redlock-fence");
    EXPECT_EQ(fence_key("{tenant}/orders"), "{tenant}/orders::redlock-fence");
    EXPECT_EQ(fence_key("a{b}c{d}"), "a{b}c{d}::redlock-fence");
    EXPECT_EQ(fence_key("{}x"), "{{}x}:redlock-fence")
        << "empty braces are not a hash tag, so the whole name is hashed";
    EXPECT_EQ(fence_key("a}b"), "{a}b}:redlock-fence");
    EXPECT_EQ(fence_key("a{b"), "{a{b}:redlock-fence");
}

/// Computes the hash slot as servers do: CRC-16/XMODEM of the tag, or of the whole key if it has no tag.
unsigned slot_by_specification(std::string_view key) {
    const std::size_t open = key.find('{');
    const std::size_t close = open == std::string_view::npos ? open : key.find('}', open);
    if (close != std::string_view::npos && close > open + 1) key = key.substr(open + 1, close - open - 1);
    unsigned crc = 0;
    for (const char letter : key) {
        crc ^= static_cast<unsigned>(static_cast<unsigned char>(letter)) << 8U;
        for (int bit = 0; bit < 8; ++bit)
            crc = ((crc << 1U) ^ ((crc & 0x8000U) != 0 ? 0x1021U : 0U)) & 0xFFFFU;
    }
    return crc % 16384;
}

// Tries all names of up to 6 characters. Only the braces matter.
TEST(KeysBesideAResource, are_unique_and_share_its_slot_unless_it_has_a_closing_brace_but_no_tag) {
    ASSERT_EQ(slot_by_specification("123456789"), 0x31C3U % 16384);
    std::map<std::string, std::string> owners;
    std::vector<std::string> names{""};
    for (std::size_t i = 0; i < names.size(); ++i) {
        const std::string name = names[i];
        if (name.size() < 6) {
            for (const char letter : {'a', ':', '{', '}'}) names.push_back(name + letter);
        }
        if (name.empty()) continue;
        const std::string key = fence_key(name);
        EXPECT_TRUE(owners.emplace(key, name).second) << name << " and " << owners[key];
        const std::size_t open = name.find('{');
        const std::size_t close = open == std::string::npos ? open : name.find('}', open);
        const bool is_tagged = close != std::string::npos && close > open + 1;
        if (is_tagged || name.find('}') == std::string::npos) {
            EXPECT_EQ(slot_by_specification(key), slot_by_specification(name)) << name;
        } else {
            EXPECT_EQ(key, "{" + name + "}:redlock-fence")
                << "the key must keep the usual form, even if its slot differs";
        }
    }
}

// Follows Redis Cluster's rule: the text between the first '{' and the next '}', unless it is empty.
std::string hashed_part(const std::string& key) {
    const std::size_t open = key.find('{');
    if (open == std::string::npos) return key;
    const std::size_t close = key.find('}', open + 1);
    if (close == std::string::npos || close == open + 1) return key;
    return key.substr(open + 1, close - open - 1);
}

TEST(FenceKey, hashes_by_the_rule_of_redis_cluster_to_the_same_slot) {
    for (const char* name : {"orders/42", "{tenant}/orders", "a{b}c{d}", "a{b", "plain"}) {
        EXPECT_EQ(hashed_part(fence_key(name)), hashed_part(name)) << name;
    }
}

TEST(FenceKey, differs_between_resources) {
    EXPECT_NE(fence_key("a"), fence_key("b"));
    EXPECT_NE(fence_key("a"), fence_key("{a}"));
}

}  // namespace
}  // namespace redlock::detail
