// SPDX-License-Identifier: Apache-2.0
// A raise writes its number with a leading zero, and so tells its own work from a draw (R52).
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/protocol/every_script.hpp"
#include "redlock/detail/testing/model_redis.hpp"
#include "support/cluster.hpp"

namespace redlock::test {

namespace core = ::redlock::detail;

namespace {

// Each request runs on a real server and on the model of Redis, which must then have the same values.
// The token "ours" writes x, with the ceiling 10. As a mixed lock it also reads y.
class RaisedCounter : public ::testing::Test {
   protected:
    using Words = std::vector<std::string>;

    RaisedCounter() { reset("10"); }

    void reset(const std::string& counter) {
        send({"SET", "x", "ours", "PX", "600000"});
        send({"SET", "x:fence", counter});
        send({"SET", "y", "redlock:readers 9 ours", "PX", "600000"});
        send({"SET", "y:fence", "10"});
    }

    Reply send(const Words& words) {
        model_.execute(std::vector<std::string_view>{words.begin(), words.end()}, now_us);
        Reply reply = server_.query(words);
        for (const char* key : {"x", "x:fence", "y", "y:fence"}) {
            const auto* entry = model_.store().find(key);
            EXPECT_EQ(entry == nullptr ? "" : entry->value, get(key)) << "the model differs in " << key;
        }
        return reply;
    }

    Reply run(const core::Script& script, const Words& keys, const Words& arguments) {
        Words words{"EVAL", std::string{text_of(script)}, std::to_string(keys.size())};
        words.insert(words.end(), keys.begin(), keys.end());
        words.insert(words.end(), arguments.begin(), arguments.end());
        return send(words);
    }

    Reply on_x(const core::Script& script, const Words& arguments) {
        return run(script, {"x", "x:fence"}, arguments);
    }

    // Returns true if the node says yes. With `raise_to`, the extension is a raise.
    bool extend(bool is_mixed, const std::string& ceiling, const std::string& raise_to = "") {
        Words arguments = is_mixed ? Words{"ours", "01", "1", "600000", ceiling, ceiling}
                                   : Words{"ours", "1", "600000", ceiling};
        if (!raise_to.empty()) arguments.push_back(raise_to);
        const Reply reply = is_mixed ? run(core::reader_extend_script,
                                           {"x", "y", "x:fence", "y:fence", "x:set", "y:set"}, arguments)
                                     : on_x(core::extend_script, arguments);
        return (reply.elements.empty() ? reply : reply.elements[0]).number() == 1;
    }

    std::string get(const std::string& key) { return server_.get(key).value_or(""); }

   private:
    static constexpr std::int64_t now_us = 1'750'000'000'000'000;

    RedisServer server_;
    core::ModelRedis model_;
};

TEST_F(RaisedCounter, R52_a_raise_refuses_its_number_if_another_request_drew_it) {
    for (const bool is_mixed : {false, true}) {
        SCOPED_TRACE(is_mixed);
        reset("10");
        on_x(core::adopt_script, {"ours", "600000", "20"});
        EXPECT_FALSE(extend(is_mixed, "10", "20")) << "after an adopter";

        reset("19");
        send({"DEL", "x"});
        on_x(core::fenced_acquire_script, {"ours", "600000", "600000", "10"});
        EXPECT_FALSE(extend(is_mixed, "10", "20")) << "after a late acquire";
        EXPECT_EQ(get("x:fence"), "20");
        EXPECT_EQ(get("y:fence"), "10");
    }
}

TEST_F(RaisedCounter, R52_a_raise_can_be_repeated_but_only_with_its_number) {
    for (const bool is_mixed : {false, true}) {
        SCOPED_TRACE(is_mixed);
        reset("10");
        for (int i = 0; i < 3; ++i) EXPECT_TRUE(extend(is_mixed, "10", "20"));
        EXPECT_FALSE(extend(is_mixed, "10"));
        EXPECT_FALSE(extend(is_mixed, "10", "19"));
        EXPECT_FALSE(extend(is_mixed, "10", "21"));
        EXPECT_EQ(get("x:fence"), "020");
        EXPECT_EQ(get("y:fence"), is_mixed ? "20" : "10");
    }
}

TEST_F(RaisedCounter, the_next_raise_keeps_one_zero_and_an_extension_removes_it) {
    const std::string largest = "9007199254740991";
    for (const bool is_mixed : {false, true}) {
        SCOPED_TRACE(is_mixed);
        reset("020");
        EXPECT_TRUE(extend(is_mixed, "20", largest));
        EXPECT_EQ(get("x:fence"), "0" + largest);
        EXPECT_TRUE(extend(is_mixed, largest));
        EXPECT_EQ(get("x:fence"), largest);
    }
}

TEST_F(RaisedCounter, a_writer_counts_on_from_it_without_the_zero) {
    for (const char* proposal : {"21", "1"}) {
        reset("020");
        send({"DEL", "x"});
        on_x(core::fenced_acquire_script, {"next", "600000", "600000", proposal});
        EXPECT_EQ(get("x:fence"), "21");
    }
}

TEST_F(RaisedCounter, a_reader_takes_it_as_its_floor) {
    const Words keys{"x", "x:fence", "x:set"};
    for (const char* proposal : {"21", "1"}) {
        reset("020");
        send({"DEL", "x"});
        run(core::read_script, keys, {"first", "1", "600000", "600000", "0", proposal});
        EXPECT_EQ(run(core::reader_extend_script, keys, {"first", "1", "700000", "600000", "19"}).number(),
                  0);
        EXPECT_EQ(run(core::reader_extend_script, keys, {"first", "1", "700000", "600000", "21"}).number(),
                  1);
        run(core::read_script, keys, {"second", "1", "600000", "600000", "0", proposal});
        EXPECT_EQ(get("x"), "redlock:readers 20");
        EXPECT_EQ(get("x:fence"), "21");
    }
}

TEST_F(RaisedCounter, the_other_scripts_read_it_as_a_decimal_number) {
    reset("020");
    EXPECT_EQ(on_x(core::peek_script, {"x:set"}).elements.at(2).number(), 20);
    EXPECT_EQ(on_x(core::commit_script, {"ours", "600000", "20", "above"}).number(), 0);
    on_x(core::will_script, {"ours", "19"});
    EXPECT_EQ(get("x"), "ours");
    on_x(core::will_script, {"ours", "20"});
    EXPECT_EQ(get("x"), "");
    EXPECT_EQ(on_x(core::restore_script, {"ours", "600000", "600000", "19"}).elements.at(1).number(), 20);
    EXPECT_EQ(on_x(core::restore_script, {"ours", "600000", "600000", "20"}).number(), 1);
    EXPECT_EQ(get("x:fence"), "20");

    reset("020");
    run(core::share_script, {"x", "x:fence", "x:set"}, {"ours", "0", "600000", "1", "20"});
    EXPECT_EQ(get("x"), "redlock:readers 20 ours");
    EXPECT_EQ(get("x:fence"), "21");
}

}  // namespace
}  // namespace redlock::test
