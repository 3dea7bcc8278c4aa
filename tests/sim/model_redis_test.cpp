// SPDX-License-Identifier: Apache-2.0
// Compares the Redis model with a real server. The same commands at the same time must get the same replies.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/protocol/command.hpp"
#include "sim/model.hpp"
#include "sim/node.hpp"
#include "sim/random.hpp"
#include "sim/request_source.hpp"
#include "support/redis_client.hpp"
#include "support/redis_server.hpp"

namespace {

using namespace redlock;
using namespace redlock::sim;
using namespace std::chrono_literals;
using std::chrono::milliseconds;

/// Returns the first word of an error. Inside a script, some versions report a permission error as ERR.
std::string error_word(const std::string& text) {
    const std::string word = text.substr(0, text.find(' '));
    return "error " + (word == "NOPERM" ? "ERR" : word);
}

/// Rounds the score of a called writer down to its millisecond. It holds the microsecond at which a script
/// read the clock, which the model cannot know. The counters in these tests are outside that range.
std::string number_word(std::int64_t number) {
    const bool is_call = number >= ModelChannels::called && number < 2 * ModelChannels::called;
    return std::to_string(is_call ? number - number % 1000 : number);
}

/// Formats a reply from the model or the server as text for comparison.
std::string words_of(const ModelReply& reply) {
    switch (reply.kind) {
        case ModelReply::Kind::nil: return "nil";
        case ModelReply::Kind::integer: return number_word(reply.integer);
        case ModelReply::Kind::error: return error_word(reply.text);
        case ModelReply::Kind::text: return reply.text;
        case ModelReply::Kind::array: break;
    }
    std::string words = reply.has_text ? "[ " + reply.text : "[";
    for (const std::int64_t element : reply.elements) words += " " + number_word(element);
    return words;
}

std::string words_of(const test::Reply& reply) {
    using Kind = test::Reply::Kind;
    switch (reply.kind) {
        case Kind::nil: return "nil";
        case Kind::integer: return number_word(reply.integer);
        case Kind::error: return error_word(reply.text);
        case Kind::array: break;
        default: return reply.text;
    }
    std::string words = "[";
    for (const auto& element : reply.elements) words += " " + words_of(element);
    return words;
}

/// The model has no fast paths, which grant with a text in place of {1, value}.
test::Reply in_general_form(const std::vector<std::string>& request, test::Reply reply) {
    using Kind = test::Reply::Kind;
    const std::vector<std::string_view> words{request.begin(), request.end()};
    if (reply.kind != Kind::string || (name_of(words) != "acquire" && name_of(words) != "read")) return reply;
    return {
        Kind::array, {}, 0, {{Kind::integer, {}, 1, {}}, {Kind::integer, {}, std::stoll(reply.text), {}}}};
}

std::int64_t time_of(const test::Reply& reply) {
    return std::stoll(reply.elements.at(0).text) * 1'000'000 + std::stoll(reply.elements.at(1).text);
}

class ModelAgainstRedis : public testing::Test {
   protected:
    /// Sends a command to the real server as `user`, and reads the server's clock in the same transaction.
    test::Reply ask(test::RedisClient& user, const std::vector<std::string>& words) {
        user.query({"MULTI"});
        user.query({"TIME"});
        const test::Reply queued = user.query(words);
        if (queued.is_error()) {  // the whole command is not permitted
            user.query({"DISCARD"});
            now_us_ = time_of(server_.query({"TIME"}));
            return queued;
        }
        user.query({"TIME"});
        const std::int64_t before_us = early_in_a_millisecond();
        test::Reply replies = user.query({"EXEC"});
        now_us_ = time_of(replies.elements.at(0));
        is_blurred_ = before_us / 1000 != time_of(replies.elements.at(2)) / 1000;
        // A command still sees a key in its last millisecond, but Redis 8 may remove it beforehand.
        is_expiring_ = std::ranges::any_of(model_.store().entries(), [&](const auto& pair) {
            return pair.second.expires_ms == now_us_ / 1000;
        });
        return in_general_form(words, replies.elements.at(1));
    }
    test::Reply ask(const std::vector<std::string>& words) { return ask(client_, words); }

    /// Returns the real server's reply, and the model's reply at the same wall-clock time.
    std::pair<test::Reply, ModelReply> replies_to(const detail::Command& command) {
        const std::string request = command.with_script_text();
        std::string_view stream = request;
        EXPECT_TRUE(take_request(stream, words_));
        const std::vector<std::string> words{words_.begin(), words_.end()};
        test::Reply real = ask(words);
        return {std::move(real), model_.execute(words_, now_us_)};
    }

    /// Redis reads its clock several times per request, so the request must finish within one millisecond.
    static std::int64_t early_in_a_millisecond() {
        for (;;) {
            const auto now = std::chrono::system_clock::now().time_since_epoch();
            const std::int64_t now_us = std::chrono::duration_cast<std::chrono::microseconds>(now).count();
            if (now_us % 1000 < 700) return now_us;
        }
    }

    /// Returns true if the model, at the time of the real request, gives the same reply and publishes the
    /// same messages.
    bool agrees(const std::string& request, const std::string& wanted, const std::string& published = "| ") {
        std::string_view stream = request;
        EXPECT_TRUE(take_request(stream, words_));
        got_ = words_of(model_.execute(words_, now_us_));
        notices_ = {};
        for (const ModelChannels::Notice& notice : model_.channels().take_notices()) {
            notices_[notice.subscriber] += notice.payload + "; ";
        }
        return got_ == wanted && notices_[0] + "| " + notices_[1] == published;
    }

    /// Runs a request on both servers as `user`. The replies and the published messages must match. Returns
    /// false if the time was ambiguous, so that both servers were reset.
    bool compare(const std::string& request, test::RedisClient& user) {
        std::string_view stream = request;
        EXPECT_TRUE(take_request(stream, words_));
        EXPECT_TRUE(stream.empty());
        const std::string wanted = words_of(ask(user, {words_.begin(), words_.end()}));
        const std::string published = hear(0) + "| " + hear(1);
        if (reset_if_ambiguous()) return false;
        notice_count_ += published.size() > 2 ? 1 : 0;
        EXPECT_TRUE(agrees(request, wanted, published))
            << "Redis: " << wanted << ", published " << published << "\nmodel: " << got_ << ", published "
            << notices_[0] << "| " << notices_[1] << "\nrequest: " << request;
        return true;
    }

    /// Compares one command. Returns false if both servers were reset, or if the test has already failed.
    bool runs(const detail::Command& command) {
        const bool is_script = command.script() != nullptr;
        return !HasFailure() &&
               compare(is_script ? command.with_script_text() : std::string{command.bytes()}, client_);
    }

    /// Compares up to `count` requests, and stops at the first difference.
    void compare(RequestSource& source, test::RedisClient& user, int count) {
        for (int i = 0; i < count && !HasFailure(); ++i) {
            if (i % 500 == 499) {
                server_.query({"SCRIPT", "FLUSH"});
                model_.forget_scripts();
            }
            if (i % 100 == 99 && &user == &client_) change_subscription(i / 100 % 2);
            compare(source.next(), user);
            if (i % 3 == 0) compare(RequestSource::request({"PTTL", "{red}:redlock-fence"}), user);
        }
    }

    /// Resets both servers and returns true if it is unclear in which millisecond the real server ran a
    /// request, or whether a key still existed.
    bool reset_if_ambiguous() {
        const bool is_expiring = std::exchange(is_expiring_, false);
        if (!std::exchange(is_blurred_, false) && !is_expiring) return false;
        server_.query({"DEL", "red", "blue", "{red}:redlock-fence", "{blue}:redlock-fence",
                       "{red}:redlock-queue", "{blue}:redlock-queue", "{red}:redlock-readers",
                       "{blue}:redlock-readers", "red/0", "red/1", "{red/0}:redlock-fence",
                       "{red/1}:redlock-fence"});
        server_.query({"SCRIPT", "FLUSH"});
        model_.store().forget_all();
        model_.forget_scripts();
        return true;
    }

    /// Returns what the real server has published since the last call.
    std::string hear(std::size_t id) {
        std::string heard;
        if (!is_subscribed_[id]) return heard;
        test::Reply reply = subscribers_[id].query({"PING"});
        for (; reply.elements.at(0).text == "message"; reply = subscribers_[id].listen()) {
            heard += reply.elements.at(2).text + "; ";
        }
        return heard;
    }

    /// Each of the two channels sometimes has no subscriber.
    void change_subscription(int which) {
        const char* channel = RequestSource::channels[static_cast<std::size_t>(which)];
        const auto id = static_cast<std::uint32_t>(which);
        is_subscribed_[id] = !is_subscribed_[id];
        subscribers_[id].query({is_subscribed_[id] ? "SUBSCRIBE" : "UNSUBSCRIBE", channel});
        if (is_subscribed_[id]) {
            EXPECT_TRUE(model_.channels().subscribe(id, channel));
        } else {
            model_.channels().unsubscribe(id);
        }
    }

    test::RedisServer server_;
    test::Address address_ = test::Address::unix_path(server_.socket_path());
    test::RedisClient client_{address_};
    std::array<test::RedisClient, 2> subscribers_{test::RedisClient{address_}, test::RedisClient{address_}};
    std::array<bool, 2> is_subscribed_{};
    std::array<std::string, 2> notices_;  ///< what the model published for the last request
    std::size_t notice_count_ = 0;
    ModelRedis model_;
    std::vector<std::string_view> words_;
    std::string got_;
    std::int64_t now_us_ = 0;
    bool is_blurred_ = false;
    bool is_expiring_ = false;
};

TEST_F(ModelAgainstRedis, gives_the_same_replies) {
    RequestSource source{7};
    compare(source, client_, 5000);
    // On a busy machine more keys expire before they are released.
    for (int i = 0; i < 250 && notice_count_ <= 20; ++i) compare(source, client_, 1000);
    EXPECT_GT(notice_count_, 20U);
    EXPECT_GT(source.foreign_count(), 200U);
}

TEST_F(ModelAgainstRedis, agrees_on_readers_and_permits) {
    RequestSource source{11, /*has_readers=*/true};
    compare(source, client_, 15'000);
    for (int i = 0; i < 250 && notice_count_ <= 100; ++i) compare(source, client_, 1000);
    EXPECT_GT(notice_count_, 100U);
}

// After each random request, a writer and a reader ask whether they hold the key.
TEST_F(ModelAgainstRedis, agrees_on_who_holds_a_watched_key) {
    RequestSource source{13, /*has_readers=*/true};
    const detail::LockSpec writing{{"red"}};
    detail::LockSpec reading = writing;
    reading.modes = "1";
    const auto holds = [&](const detail::LockSpec& spec) {
        return runs(detail::watch_command(spec, Token::parse("ours"))) && got_ == "1" ? 1 : 0;
    };
    int writes = 0;
    int reads = 0;
    for (int i = 0; i < 100'000 && std::min(writes, reads) < 20 && !HasFailure(); ++i) {
        compare(source.next(), client_);
        writes += holds(writing);
        reads += holds(reading);
        EXPECT_LE(holds(detail::LockSpec{{"blue", "red"}}), holds(writing));
    }
    EXPECT_GE(std::min(writes, reads), 20);
}

// Each request finds the server full. If it is refused, it runs again with room, so that there are locks.
TEST_F(ModelAgainstRedis, agrees_on_what_a_full_node_refuses) {
    RequestSource source{12, /*has_readers=*/true};
    std::map<std::string, int> served;
    const std::array needs_no_room{"extend", "share", "leave", "release", "will"};
    const auto was_served = [&](const char* what) { return served[what] > 0; };
    // A random request seldom names the token that holds the lock.
    for (int i = 0; i < 4000 || (i < 100'000 && !std::ranges::all_of(needs_no_room, was_served)); ++i) {
        const std::string request = source.next();
        std::string_view stream = request;
        ASSERT_TRUE(take_request(stream, words_));
        const std::vector<std::string> words{words_.begin(), words_.end()};
        client_.query({"CONFIG", "SET", "maxmemory", "1"});
        const test::Reply reply = in_general_form(words, client_.query(words));
        client_.query({"CONFIG", "SET", "maxmemory", "0"});
        const std::string what{name_of(words_)};
        if (reply.is_error() && detail::has_code(reply.text, "OOM")) {
            ASSERT_TRUE(needs_memory(words_)) << request;
            client_.query(words);
        } else if (reply.integer == 1 || (!reply.elements.empty() && reply.elements[0].integer == 1)) {
            ++served[what];
        }
    }
    for (const char* what : needs_no_room) EXPECT_GT(served[what], 0) << what;
    for (const char* what : {"acquire", "adopt"}) EXPECT_EQ(served[what], 0) << what;
}

// A writer is called at any microsecond, but its call runs out in whole milliseconds, as keys do.
TEST_F(ModelAgainstRedis, agrees_on_the_time_that_a_called_writer_has_left) {
    const detail::LockSpec writing{{"red"}, {}, "redlock-queue"};
    detail::LockSpec reading = writing;
    reading.modes = "1";
    const std::string channel = RequestSource::channels[0];
    change_subscription(0);
    int countdowns = 0;
    for (int call = 0; call < 2000 && countdowns < 1000 && !HasFailure(); ++call) {
        const Token token = Token::parse("ours");
        bool is_called = runs(detail::acquire_command(writing, token, 60s, {})) &&
                         runs(detail::enlist_command(writing, channel + " 1", 1, 60s)) &&
                         runs(detail::release_command({{"red"}}, token));
        while (is_called) {
            is_called = runs(detail::enlist_command(reading, channel + " 02", 2, 60s)) && got_ != "0";
            countdowns += is_called ? 1 : 0;
        }
    }
    EXPECT_GE(countdowns, 1000);
}

// The second release notifies the called writer again, and returns its score.
TEST_F(ModelAgainstRedis, agrees_on_the_millisecond_in_which_a_writer_was_called) {
    const detail::LockSpec writing{{"red"}, {}, "redlock-queue"};
    detail::LockSpec reading = writing;
    reading.modes = "1";
    const std::string channel = RequestSource::channels[0];
    const Token token = Token::parse("ours");
    change_subscription(0);
    bool has_run = false;
    for (int attempt = 0; attempt < 2000 && !has_run; ++attempt) {
        has_run = runs(detail::acquire_command(writing, token, 60s, {})) &&
                  runs(detail::enlist_command(writing, channel + " 1", 1, 60s)) &&
                  runs(detail::release_command({{"red"}}, token)) &&
                  runs(detail::enlist_command(reading, channel + " 02", 2, 60s)) &&
                  compare(RequestSource::request({"SET", "red", "ours"}), client_) &&
                  runs(detail::delist_command(reading, channel + " 02")) &&
                  runs(detail::release_command(writing, token));
    }
    ASSERT_TRUE(has_run);
    got_.erase(got_.rfind(' '));  // the index of the resource follows the score
    EXPECT_GT(std::stoll(got_.substr(got_.rfind(' ') + 1)), ModelChannels::called);
}

TEST_F(ModelAgainstRedis, agrees_on_marks) {
    Random random{2, 0};
    const auto one_of = [&](const std::vector<std::string>& words) {
        return words[random.below(words.size())];
    };
    const std::vector<std::string> marks{"0 a 0 -", "5 a 1 p", "5 b - -", "0 - 0 -", "99999999999999 a 0 -"};
    const auto draw = [&]() -> std::vector<std::string> {
        switch (random.below(8)) {
            case 0: return {"DEL", "blue"};
            case 1: return {"SET", "blue", one_of({"since 5 in any", "foreign", "5 a 0"})};
            case 2:
            case 3: return {"SET", "blue", one_of(marks)};
            default: break;
        }
        std::vector<std::string> words{"EVAL", std::string{detail::mark_text}, "1", "blue"};
        words.push_back(one_of({"a", "a", "b", "-"}));
        words.push_back(one_of({"-", "-", "0", "1"}));
        words.push_back(one_of({"-", "-", "p", "q"}));
        words.push_back(random.chance(30) ? "-" : one_of(marks));
        words.push_back(one_of({"0", "5", "6"}));
        words.push_back(one_of({"1", "1", "0"}));
        return words;
    };
    for (int i = 0; i < 3000 && !HasFailure(); ++i)
        compare(std::string{detail::question_command(draw()).bytes()}, client_);
}

// A reader keeps the counter's value only if that is less than half a second below its own proposal.
TEST_F(ModelAgainstRedis, agrees_on_the_token_of_a_joining_reader) {
    detail::LockSpec reading{{"red"}, "redlock-fence"};
    reading.modes = "1";
    const auto reads = [&](std::string_view token, std::int64_t proposal) {
        const std::vector<std::int64_t> proposals{proposal};
        return runs(detail::read_command(reading, token, 60s, {120s, proposals}, 0));
    };
    for (int attempt = 0; attempt < 2000 && !HasFailure(); ++attempt) {
        if (!reads("first", 1000) || !reads("second", 500'999)) continue;
        EXPECT_EQ(got_, "[ 1 1000");
        if (!reads("third", 501'000)) continue;
        EXPECT_EQ(got_, "[ 1 501000");
        return;
    }
    FAIL() << "the time of each attempt was ambiguous";
}

TEST_F(ModelAgainstRedis, agrees_on_lists) {
    Random random{1, 0};
    const auto draw = [&]() -> std::vector<std::string> {
        const std::string list = std::to_string(random.below(24));
        if (random.one_in(16)) return {"EVAL", std::string{detail::lists_text}, "1", "red", list};
        return {"EVAL", std::string{detail::lists_text},  "1",        "red",
                list,   random.chance(50) ? "3" : "3000", "3 1/2, me"};
    };
    for (int i = 0; i < 1500; ++i) {
        std::vector<std::string> words = draw();
        if (i % 500 >= 490 && i % 2 == 0) words = {"SET", "red", "foreign"};
        const std::string wanted = words_of(ask(words));
        is_blurred_ = is_blurred_ || i % 500 == 499;
        if (reset_if_ambiguous()) continue;
        ASSERT_TRUE(agrees(std::string{detail::question_command(words).bytes()}, wanted))
            << i << ": Redis: " << wanted << "\nmodel: " << got_;
    }
}

TEST_F(ModelAgainstRedis, agrees_if_the_user_may_not_publish) {
    server_.query({"ACL", "SETUSER", "quiet", "on", ">any", "~*", "+@all", "resetchannels"});
    test::RedisClient quiet{address_, {"quiet", "any"}};
    RequestSource source{8};
    compare(source, client_, 300);
    model_.permit({.channels = false});
    const auto before = notice_count_;
    compare(source, quiet, 800);
    EXPECT_EQ(notice_count_, before);
    model_.permit({});
    compare(source, client_, 300);
    EXPECT_TRUE(quiet.query({"SUBSCRIBE", RequestSource::channels[0]}).is_error());
}

TEST_F(ModelAgainstRedis, agrees_if_the_user_may_not_access_the_queues) {
    server_.query({"ACL", "SETUSER", "lone", "on", ">any", "~red", "~blue", "~*:redlock-fence", "+@all",
                   "allchannels"});
    test::RedisClient lone{address_, {"lone", "any"}};
    RequestSource source{9};
    source.leave_queues_alone();
    compare(source, client_, 300);
    model_.permit({.queues = false});
    compare(source, lone, 800);
    model_.permit({});
    compare(source, client_, 300);
}

// A proposal is capped at one day ahead of the node's clock, unless it is close to the counter.
TEST_F(ModelAgainstRedis, both_cap_oversized_proposals) {
    constexpr std::int64_t wild = 5'000'000'000'000'000;
    const detail::LockSpec spec{{"red"}, "redlock-fence"};
    const std::array<std::int64_t, 1> proposals{wild};
    const auto [real, modelled] =
        replies_to(detail::acquire_command(spec, Token::parse("ours"), 10s, {1h, proposals}));
    ASSERT_EQ(real.elements.size(), 2U);
    ASSERT_EQ(modelled.elements.size(), 2U);
    EXPECT_NEAR(static_cast<double>(modelled.elements[1]), static_cast<double>(real.elements[1].integer),
                1e6);
    EXPECT_LT(modelled.elements[1], wild);

    constexpr std::int64_t day = 86'400'000'000;
    const std::int64_t counter = modelled.elements[1];
    for (const std::int64_t ahead : {std::int64_t{-7}, std::int64_t{1}, day, day + 1, 5 * day}) {
        for (const std::vector<std::string>& words :
             {std::vector<std::string>{"DEL", "red"},
              {"SET", detail::fence_key("red"), std::to_string(counter)}}) {
            ask(words);
            const std::vector<std::string_view> same{words.begin(), words.end()};
            model_.execute(same, now_us_);
        }
        const std::array<std::int64_t, 1> next{counter + ahead};
        const auto [there, here] =
            replies_to(detail::acquire_command(spec, Token::parse("ours"), 10s, {1h, next}));
        ASSERT_EQ(there.elements.size(), 2U) << ahead;
        ASSERT_EQ(here.elements.size(), 2U) << ahead;
        const bool is_cut = ahead > day;
        EXPECT_NEAR(static_cast<double>(here.elements[1]), static_cast<double>(there.elements[1].integer),
                    is_cut ? 1e6 : 0)
            << ahead;
        if (!is_cut) {
            EXPECT_EQ(here.elements[1], counter + std::max<std::int64_t>(ahead, 1));
        }
        if (is_cut) {
            EXPECT_LT(here.elements[1], counter + day / 2);
        }
    }
}

// Puts various values at the queue's key and compares what release, enlist and delist do with them.
TEST_F(ModelAgainstRedis, both_leave_foreign_queues_alone) {
    const std::string key = detail::queue_key("red");
    const detail::LockSpec spec{{"red"}, {}, "redlock-queue"};
    const Token token = Token::parse("ours");
    const std::string waiter = std::string{RequestSource::channels[2]} + " 7";
    const auto request = [](const std::vector<std::string>& words) {
        detail::RequestWriter writer;
        for (const std::string& word : words) writer.arg(word);
        return std::string{writer.finish()};
    };
    const std::vector<std::string> asked{
        detail::release_command(spec, token).with_script_text(),
        detail::enlist_command(spec, waiter, 5, 60s).with_script_text(),
        detail::delist_command(spec, waiter).with_script_text(),
    };
    for (const char* first : {"job", "job 1", "redlock:1 1", RequestSource::channels[2]}) {
        for (const bool has_ttl : {true, false}) {
            for (const bool is_ours_first : {true, false}) {
                for (const std::string& what : asked) {
                    std::vector<std::string> requests{
                        request({"DEL", key}), request({"SET", "red", "ours"}),
                        request({"ZADD", key, is_ours_first ? "9" : "1", first}),
                        request({"ZADD", key, "3", std::string{RequestSource::channels[2]} + " 1"})};
                    if (has_ttl) requests.push_back(request({"PEXPIRE", key, "60000"}));
                    if (&what == &asked[2]) requests.push_back(request({"DEL", "red"}));
                    requests.push_back(what);
                    requests.push_back(request({"ZCARD", key}));
                    for (const std::string& each : requests) {
                        std::string_view stream = each;
                        ASSERT_TRUE(take_request(stream, words_));
                        const std::string wanted = words_of(ask({words_.begin(), words_.end()}));
                        ASSERT_TRUE(agrees(each, wanted))
                            << each << "\nRedis: " << wanted << "\nmodel: " << got_;
                    }
                }
            }
        }
    }
}

// The commit of an adoption must be above the counter; the commit of an acquisition need not.
TEST_F(ModelAgainstRedis, agrees_on_commits_above_the_counter) {
    const detail::LockSpec spec{{"red"}, "redlock-fence"};
    const Token token = Token::parse("ours");
    using Both = std::pair<std::int64_t, std::int64_t>;
    const auto says_both = [&](const detail::Command& command) {
        const auto [real, modelled] = replies_to(command);
        return Both{real.integer, modelled.integer};
    };
    const auto commit = [&](std::int64_t fence, bool above) {
        return detail::commit_command(spec, token, 1h, std::array{fence}, above);
    };
    says_both(detail::acquire_command(spec, token, 60s, {1h, std::array{std::int64_t{7}}}));
    EXPECT_EQ(says_both(commit(7, false)), (Both{1, 1}));
    EXPECT_EQ(says_both(commit(7, true)), (Both{0, 0}));
    EXPECT_EQ(says_both(commit(8, true)), (Both{1, 1}));
    EXPECT_EQ(says_both(commit(7, false)), (Both{0, 0}));
}

TEST_F(ModelAgainstRedis, expires_at_the_same_millisecond) {
    for (int i = 0; i < 20; ++i) {
        const std::string set{detail::RequestWriter{}
                                  .arg("SET")
                                  .arg("red")
                                  .arg("x")
                                  .arg("NX")
                                  .arg("PX")
                                  .arg(1 + i % 4)
                                  .finish()};
        const std::string stored = words_of(ask({"SET", "red", "x", "NX", "PX", std::to_string(1 + i % 4)}));
        if (reset_if_ambiguous()) continue;
        ASSERT_TRUE(agrees(set, stored));
        const std::string get{detail::RequestWriter{}.arg("PTTL").arg("red").finish()};
        for (std::string left; left != "-2";) {
            left = words_of(ask({"PTTL", "red"}));
            if (is_expiring_) continue;
            if (reset_if_ambiguous()) break;
            ASSERT_TRUE(agrees(get, left)) << "Redis: " << left << ", model: " << got_;
        }
    }
}

}  // namespace
