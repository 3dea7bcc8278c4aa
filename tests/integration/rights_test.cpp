// SPDX-License-Identifier: Apache-2.0
// The documentation shows a user with minimal rights. The node must refuse that user nothing, and must refuse
// something once any one of the rights is removed.
#include <algorithm>
#include <filesystem>
#include <iterator>

#include "integration/documented_rule.hpp"
#include "integration/waiting_parts.hpp"
#include "redlock/inspect.hpp"
#include "support/command_log.hpp"

namespace redlock::test {
namespace {

using Texts = std::vector<std::string>;

// The documented user, on a private node.
class LimitedUser {
   public:
    explicit LimitedUser(const Texts& rule) {
        if (node().query(rule).text != "OK") throw std::runtime_error("the node does not take the rule");
    }

    [[nodiscard]] Redlock connect(const Options& options = soon_again(), const std::string& query = "") {
        return Redlock{{"unix://locks:secret@" + node().socket_path() + query}, options};
    }

    // The commands, keys and channels that the node refused.
    [[nodiscard]] Texts refused() {
        Texts objects;
        for (const Reply& entry : node().query({"ACL", "LOG"}).elements) {
            const auto& fields = entry.elements;
            const auto name = std::find_if(fields.begin(), fields.end(),
                                           [](const Reply& field) { return field.text == "object"; });
            if (name != fields.end()) objects.push_back(std::next(name)->text);
        }
        return objects;
    }

    // Makes the library send every kind of request, until the node refuses one.
    void do_everything() {
        node().write_old_mark("redlock-since", 1);
        static_cast<void>(connect(soon_again(), "?db=1").try_lock("orders/1", 60s));
        Options plain = soon_again();
        plain.fencing = false;
        hold(plain);
        hold(soon_again());
        if (refused().empty()) wait_and_be_notified();
        if (refused().empty()) reconnect();
    }

    Cluster cluster{1};

   private:
    [[nodiscard]] RedisServer& node() { return cluster[0]; }

    template <class Condition>
    [[nodiscard]] bool eventually_or_refused(Condition&& is_true) {
        return eventually(patience, [&] { return is_true() || !refused().empty(); });
    }

    void hold(const Options& options) {
        Redlock locks = connect(options);
        static_cast<void>(locks.inspect("orders/1"));
        auto lock = locks.try_lock("orders/1", 60s);
        if (!lock) return;
        static_cast<void>(locks.try_lock({"orders/1", "orders/2"}, 60s));
        static_cast<void>(lock->extend(120s));
    }
    void wait_and_be_notified() {
        Redlock holding = connect();
        Redlock locks = connect();
        auto held = holding.try_lock("orders/1", 60s).value();
        std::stop_source source;
        auto waiting = wait_in_thread(locks, "orders/1", {.wait = forever, .stop = source.get_token()});
        EXPECT_TRUE(eventually_or_refused([&] { return queue_lengths(cluster, "orders/1")[0] == 1; }));
        static_cast<void>(held.unlock());
        EXPECT_TRUE(eventually_or_refused([&] { return waiting.wait_for(0s) == std::future_status::ready; }));
        source.request_stop();
    }
    // A client that has lost its connection first kills that connection on the node.
    void reconnect() {
        Redlock locks = connect();
        static_cast<void>(locks.try_lock("orders/1", 60s));
        const CommandLog log{node()};
        node().query({"CLIENT", "KILL", "USER", "locks"});
        EXPECT_TRUE(eventually_or_refused([&] {
            static_cast<void>(locks.try_lock("orders/1", 60s));
            return log.count({"CLIENT", "KILL"}) > 1;
        }));
    }
};

class Rights : public ::testing::Test {
   protected:
    void SetUp() override {
        if (!knows_channel_rights()) GTEST_SKIP() << "this server has no channel permissions";
        ASSERT_GT(rule.size(), 20U) << "docs/operate/access.md has no such rule";
    }

    const Texts rule = documented_rule("operate/access.md", "The recommended user");
};

TEST_F(Rights, of_the_readme_are_enough) {
    LimitedUser user{rule};
    user.do_everything();
    EXPECT_EQ(user.refused(), Texts{});
    auto locks = user.connect(notified_only());
    auto lock = locks.try_lock("orders/1", 1h);
    ASSERT_TRUE(lock) << lock.error().message();
    auto waiting = wait_in_thread(locks, "orders/1");
    EXPECT_TRUE(lock->unlock());
    EXPECT_TRUE(is_soon_over(waiting));
    EXPECT_TRUE(waiting.get());
}

TEST_F(Rights, of_the_readme_are_for_its_locks_only) {
    LimitedUser user{rule};
    const auto lock = user.connect().try_lock("name", 60s);
    ASSERT_FALSE(lock);
    EXPECT_NE(lock.error().message().find("NOPERM"), std::string::npos) << lock.error().message();
}

TEST_F(Rights, of_the_readme_are_all_needed) {
    for (std::size_t i = 0; i < rule.size(); ++i) {
        if (std::string_view{"+~&"}.find(rule[i].front()) == std::string_view::npos) continue;
        Texts less = rule;
        less.erase(less.begin() + static_cast<std::ptrdiff_t>(i));
        LimitedUser user{less};
        user.do_everything();
        EXPECT_NE(user.refused(), Texts{}) << "without " << rule[i];
    }
}

// ---- the minimal rights for locking --------------------------------------------------------------------

class FewestRights : public ::testing::Test {
   protected:
    void SetUp() override {
        if (!knows_channel_rights()) GTEST_SKIP() << "this server has no channel permissions";
        ASSERT_GT(rule.size(), 10U) << "docs/operate/access.md has no such rule";
    }

    // Returns true if everything except notices works, with and without fencing.
    static bool can_lock(LimitedUser& user) {
        for (const bool fencing : {true, false}) {
            Options options = soon_again();
            options.fencing = fencing;
            Redlock locks = user.connect(options);
            auto lock = locks.try_lock({"orders/1", "orders/2"}, 60s);
            if (!lock || !lock->extend(120s)) return false;
            std::stop_source source;
            auto waiting =
                wait_in_thread(locks, "orders/1", {.ttl = 60s, .wait = 20s, .stop = source.get_token()});
            const bool is_released = locks.inspect("orders/1") && lock->unlock();
            if (!is_released) source.request_stop();
            if (!got(waiting.get())) return false;
        }
        return is_clean(user.cluster);
    }

    const Texts rule = documented_rule("operate/access.md", "The minimal user");
};

TEST_F(FewestRights, of_the_document_are_enough_to_lock) {
    LimitedUser user{rule};
    EXPECT_TRUE(can_lock(user));
}

TEST_F(FewestRights, of_the_document_are_all_needed) {
    for (std::size_t i = 0; i < rule.size(); ++i) {
        if (std::string_view{"+~"}.find(rule[i].front()) == std::string_view::npos) continue;
        Texts less = rule;
        less.erase(less.begin() + static_cast<std::ptrdiff_t>(i));
        LimitedUser user{less};
        // If only the plain SET or only the fenced script needs the right, that request is refused.
        EXPECT_FALSE(can_lock(user)) << "without " << rule[i];
    }
}

}  // namespace
}  // namespace redlock::test
