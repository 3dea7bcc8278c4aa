// SPDX-License-Identifier: Apache-2.0
// From random states, a bundle must give the same replies, keys and notices as its members do alone (R84).
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <initializer_list>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "integration/fixture.hpp"
#include "redlock/detail/protocol/bundle.hpp"
#include "redlock/detail/testing/resp.hpp"

namespace redlock::test::bundle_script {
namespace {

using redlock::detail::Command;
using redlock::detail::joined;
using Words = std::vector<std::string>;

const std::string channel = "redlock:" + std::string(40, 'a');

Words words_of(std::string_view request) {
    std::vector<std::string_view> words;
    EXPECT_TRUE(redlock::detail::take_request(request, words));
    return {words.begin(), words.end()};
}

// The data on a node, and the requests that meet it.
struct Case {
    explicit Case(std::uint32_t seed) : random{seed} {
        const std::size_t count = pick({3U, 3U, 5U, 8U, seed % 16 == 0 ? 32U : 4U});
        const std::size_t acquires = random() % (count + 1);
        for (std::size_t i = 0; i < count; ++i) add_member(i, i < acquires);
    }

    template <class T>
    T pick(std::initializer_list<T> choices) {
        return choices.begin()[random() % choices.size()];
    }

    void add_member(std::size_t number, bool is_acquire) {
        const std::string name = joined({"n", number, pick({"", "", "{tag}", " \xC2\r\n"})});
        const redlock::detail::LockSpec spec{{name}, "redlock-fence", "redlock-queue"};
        const Token token = Token::parse(joined({"ours", number}));
        const std::string counter = redlock::detail::fence_key(name);
        const std::string queue = redlock::detail::queue_key(name);
        keys.insert(keys.end(), {name, counter, queue});

        const Words ours{"SET", name, token.str(), "PX", "300000"};
        const Words usual = is_acquire ? Words{} : ours;
        add(pick<Words>({usual,
                         usual,
                         usual,
                         usual,
                         usual,
                         ours,
                         {},
                         {"SET", name, "other"},
                         {"SET", name, "redlock:readers 5 x", "PX", "300000"},
                         {"HSET", name, "1", "1"}}));
        const std::string before = joined({now - 5});
        const auto value =
            pick<std::string>({before, before, before, before, joined({now - 1}), joined({now}),
                               joined({now + 7}), "0" + before, "0" + before.substr(1), "7", "",
                               before.substr(0, 15) + "x", "1e3", "9007199254740991"});
        add(pick<Words>({{},
                         {},
                         {"HSET", counter, "1", "1"},
                         {"SET", counter, value},
                         {"SET", counter, value, "PX", "200000"},
                         {"SET", counter, value, "PX", "900000"}}));
        if (random() % 16 == 0) add({"SET", queue, "x"});
        if (random() % 8 == 0) {
            add({"ZADD", queue, "1", channel + " 7", "2", channel + " 8"});
            add({"PEXPIRE", queue, "400000"});
        }
        // A node caps a proposal at a day ahead of its clock.
        const std::vector<std::int64_t> proposal{random() % 64 == 0 ? now + 300'000'000'000 : now};
        members.push_back(is_acquire ? acquire_command(spec, token, 100s, {600s, proposal})
                                     : release_command(spec, token, random() % 4 != 0));
    }

    void add(const Words& command) {
        if (!command.empty()) setup.push_back(command);
    }

    std::mt19937 random;
    const std::int64_t now = LeaseClock::wall_us();
    std::vector<Words> setup;
    Words keys;
    std::vector<Command> members;
};

class BundleScript : public ::testing::Test {
   protected:
    void SetUp() override {
        for (const auto* script : redlock::detail::every_script)
            server_.query({"SCRIPT", "LOAD", std::string{text_of(*script)}});
        listener_.query({"SUBSCRIBE", channel});
    }

    std::vector<Reply> singly(const Case& what) {
        std::vector<Reply> replies;
        for (const Command& member : what.members) replies.push_back(user_.query(words_of(member.bytes())));
        return replies;
    }

    std::vector<Reply> together(const Case& what) {
        std::vector<const Command*> members;
        for (const Command& member : what.members) members.push_back(&member);
        return user_.query(words_of(writer_.write(members))).elements;
    }

    // Returns a line for each reply, key and notice.
    Words outcome(const Case& what, bool is_bundle, const Words& restriction) {
        server_.query({"FLUSHALL"});
        for (const Words& command : what.setup) server_.query(command);
        if (!restriction.empty()) server_.query({"CONFIG", "SET", restriction[0], restriction[1]});
        const std::vector<Reply> replies = is_bundle ? together(what) : singly(what);
        if (!restriction.empty()) server_.query({"CONFIG", "SET", restriction[0], "0"});
        Words lines;
        for (const Reply& reply : replies) lines.push_back(shown(reply, what));
        for (const std::string& key : what.keys) {
            for (const Words& question :
                 {Words{"GET", key}, Words{"ZRANGE", key, "0", "-1"}, Words{"PTTL", key}})
                lines.push_back(key + ": " + shown(server_.query(question), what));
        }
        server_.query({"PUBLISH", channel, "end"});
        while (lines.emplace_back(listener_.listen().elements.at(2).text) != "end") {
        }
        return lines;
    }

    // Rounds ttls and capped proposals, keeps only the code of an error, and has one form for a grant.
    // NOLINTNEXTLINE(misc-no-recursion): as deep as the reply
    std::string shown(const Reply& reply, const Case& what) {
        if (reply.is_error()) return has_plain_errors_ ? reply.text.substr(0, reply.text.find(' ')) : "error";
        if (reply.elements.size() == 2 && reply.elements[0].integer == 1)
            return shown(reply.elements[1], what);
        std::string text = reply.kind == Reply::Kind::integer ? joined({reply.integer}) : reply.text;
        if (reply.integer > 50'000 && reply.integer <= 900'000)
            text = joined({(reply.integer + 50'000) / 100'000, "00 s"});
        if (std::uint64_t us = 0;
            redlock::detail::read_number(text, us) &&
            std::abs(static_cast<std::int64_t>(us) - what.now - 86'400'000'000) < 600'000'000)
            text = "a day ahead";
        for (const Reply& element : reply.elements) text += " " + shown(element, what);
        return text;
    }

    void compare(std::uint32_t first_seed, std::uint32_t count, const Words& restriction = {}) {
        for (std::uint32_t seed = first_seed; seed < first_seed + count; ++seed) {
            const Case what{seed};
            ASSERT_EQ(outcome(what, true, restriction), outcome(what, false, restriction))
                << "seed " << seed << ", after " << testing::PrintToString(what.setup);
        }
    }

    RedisServer server_;
    RedisClient listener_{Address::unix_path(server_.socket_path()), {.timeout = patience}};
    RedisClient user_{Address::unix_path(server_.socket_path()), {.timeout = patience}};
    redlock::detail::BundleWriter writer_;
    const bool has_plain_errors_ = server_.major_version() >= 7;
};

TEST_F(BundleScript, R84_does_what_its_members_do_alone) { compare(0, 150); }

TEST_F(BundleScript, R84_does_what_its_members_do_on_a_full_node) { compare(1000, 40, {"maxmemory", "1"}); }

TEST_F(BundleScript, R84_does_what_its_members_do_on_a_node_that_refuses_all_writes) {
    compare(2000, 40, {"min-replicas-to-write", "1"});
}

// Redis 6 has no selectors, so there the user may set and delete nothing.
TEST_F(BundleScript, R84_does_what_its_members_do_if_only_some_keys_may_be_set_or_deleted) {
    Words rights{"ACL", "SETUSER", "default", "-set", "-del"};
    if (has_plain_errors_) rights.emplace_back("(+set +del ~n[0-2]* ~{n[1-3]*)");
    ASSERT_EQ(server_.query(rights).text, "OK");
    compare(3000, 40);
}

}  // namespace
}  // namespace redlock::test::bundle_script
