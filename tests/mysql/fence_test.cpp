// SPDX-License-Identifier: Apache-2.0
// The fence in MySQL and MariaDB, and the guide's recipe.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <tuple>
#include <vector>

#include <redlock/fencing.hpp>
#include <redlock/redlock.hpp>

#include "../../examples/fencing/mysql_recipe.hpp"
#include "support/eventually.hpp"
#include "support/mysql_server.hpp"
#include "support/redis_server.hpp"
#include "support/stored.hpp"

namespace redlock::test {
namespace {

using namespace std::chrono_literals;
using ::testing::AnyOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;

constexpr std::uint64_t any_day = 1'795'000'000'000'123;
constexpr unsigned concurrent_commit = 1020;
constexpr unsigned deadlock = 1213;

const MysqlServer& server() {
    static const MysqlServer only;
    return only;
}

/// Runs the fence as text, in the session's transaction.
bool admits(const MysqlSession& session, const std::string& resource, std::uint64_t token) {
    const std::string digits = std::to_string(token);
    session.run(mysql_fence_record, {resource, digits, digits});
    return !session.run(mysql_fence_check, {resource, digits}).empty();
}

void add_entry(const MysqlSession& session, std::uint64_t token) {
    session.run("INSERT INTO ledger (token) VALUES (?)", {std::to_string(token)});
}

/// Runs the recipe, which prepares its statements.
bool recipe_writes(const MysqlSession& session, const std::string& resource, std::uint64_t token) {
    return write_fenced(session.get(), resource, token, 1h, [&] { add_entry(session, token); });
}

/// Completes an open transaction, and repeats it after the errors that the guide names.
bool completes(const MysqlSession& session, const std::string& resource, std::uint64_t token) {
    for (;;) {
        try {
            const bool is_admitted = admits(session, resource, token);
            if (is_admitted) add_entry(session, token);
            session.run("COMMIT");
            return is_admitted;
        } catch (const std::runtime_error&) {
            const unsigned number = mysql_errno(session.get());
            if (number != deadlock && number != concurrent_commit) throw;
            session.run("ROLLBACK");
            session.run("BEGIN");
        }
    }
}

bool text_writes(const MysqlSession& session, const std::string& resource, std::uint64_t token) {
    session.run("BEGIN");
    return completes(session, resource, token);
}

std::string error_of(const std::function<void()>& action) {
    try {
        action();
    } catch (const std::runtime_error& error) {
        return error.what();
    }
    return "";
}

/// Sets the variable if the server has it.
void set_if_known(const MysqlSession& session, const std::string& name, const std::string& value) {
    if (!session.run("SHOW VARIABLES LIKE ?", {name}).empty()) session.run("SET " + name + " = " + value);
}

class FencedMysql : public ::testing::Test {
   protected:
    void SetUp() override {
        witness_.run("DROP DATABASE IF EXISTS shop");
        witness_.run("CREATE DATABASE shop");
        witness_.run("USE shop");
        witness_.run("CREATE TABLE ledger (id SERIAL, token BIGINT)");
        // The fence must not depend on these defaults.
        witness_.run("SET default_storage_engine = MyISAM, GLOBAL innodb_default_row_format = COMPACT");
        witness_.run(mysql_fence_table);
    }

    static MysqlSession connect(unsigned flags = 0) {
        MysqlSession session{server(), flags};
        session.run("USE shop");
        session.run("SET innodb_lock_wait_timeout = " + std::to_string(patience.count()));
        return session;
    }

    [[nodiscard]] std::vector<std::string> ledger() const {
        return witness_.run("SELECT token FROM ledger ORDER BY id");
    }
    [[nodiscard]] std::vector<std::string> remembered() const {
        return witness_.run("SELECT token FROM redlock_fence");
    }

    [[nodiscard]] bool come_to_wait(int sessions) const {
        return eventually(patience, [&] {
            const auto waits = witness_.run(
                "SELECT count FROM information_schema.innodb_metrics WHERE name = "
                "'lock_row_lock_current_waits'");
            return waits.at(0) == std::to_string(sessions);
        });
    }

   private:
    MysqlSession witness_{server()};
};

TEST_F(FencedMysql, sessions_may_create_the_table_at_once_and_again) {
    const MysqlSession session = connect();
    session.run("DROP TABLE redlock_fence");
    std::vector<std::future<void>> creators(4);
    for (auto& creator : creators)
        creator = std::async(std::launch::async, [] { run_sql(connect().get(), mysql_fence_table); });
    for (auto& creator : creators) creator.get();
    EXPECT_TRUE(recipe_writes(session, "a", 2));
    session.run(mysql_fence_table);
    EXPECT_FALSE(recipe_writes(session, "a", 1));
}

TEST_F(FencedMysql, the_table_of_each_release_refuses_late_tokens_and_admits_the_others) {
    const MysqlSession session = connect();
    for (const char* release : {"0.5", "0.7"}) {
        SCOPED_TRACE(release);
        session.run("DROP TABLE redlock_fence");
        load_table(session, stored_by(release) / "mysql.sql");
        session.run(mysql_fence_table);
        EXPECT_FALSE(recipe_writes(session, "written", stored_writer - 1));
        EXPECT_TRUE(recipe_writes(session, "written", stored_writer));
        EXPECT_TRUE(recipe_writes(session, "written", stored_writer + 1));
        EXPECT_FALSE(recipe_writes(session, "written", stored_writer));
    }
}

// Some drivers turn warnings into errors.
TEST_F(FencedMysql, a_transaction_raises_no_warning) {
    const MysqlSession session = connect();
    for (const auto statement :
         {mysql_idle_limit, mysql_fence_record, mysql_fence_check, mysql_idle_limit_reset}) {
        session.run(statement, {"100", "100", "100"});
        EXPECT_EQ(mysql_warning_count(session.get()), 0U) << statement;
    }
}

TEST_F(FencedMysql, the_recipe_pays_an_order_and_a_reader_can_pass_as_a_writer) {
    const RedisServer node;
    Redlock locks{node.uri(), {.node_timeout = 2s}};
    const MysqlSession session = connect();
    session.run("CREATE TABLE orders AS SELECT 42 AS id, 'open' AS state");
    const auto token_of = [&](const auto& access) {
        const auto held = locks.lock(access, {.wait = patience}).value();
        return held.fencing_token();
    };
    const std::uint64_t writer = token_of("orders/42");
    const std::uint64_t reader = token_of(shared("orders/42"));
    EXPECT_TRUE(recipe_writes(session, "orders/42", reader));
    EXPECT_FALSE(recipe_writes(session, "orders/42", writer));
    EXPECT_TRUE(pay_order(locks, session.get()));
    EXPECT_THAT(session.run("SELECT state FROM orders"), ElementsAre("paid"));
    EXPECT_FALSE(recipe_writes(session, "orders/42", reader));
}

// --- a stalled holder --------------------------------------------------------------------------------------

void set_own_timeouts(const MysqlSession& session) {
    session.run("SET wait_timeout = 1000");
    set_if_known(session, "idle_transaction_timeout", "2000");
    set_if_known(session, "idle_write_transaction_timeout", "3000");
    set_if_known(session, "idle_readonly_transaction_timeout", "4000");
}

std::vector<std::string> timeouts_of(const MysqlSession& session) {
    return session.run(
        "SELECT CONCAT_WS(' ', @@wait_timeout /*M! , @@idle_transaction_timeout, "
        "@@idle_write_transaction_timeout, @@idle_readonly_transaction_timeout */)");
}

TEST_F(FencedMysql, a_stalled_holder_lets_its_successor_in_and_cannot_commit) {
    const MysqlSession stalled = connect();
    const auto write_and_stall = [&] {
        add_entry(stalled, 1);
        EXPECT_TRUE(recipe_writes(connect(), "a", 2));
    };
    EXPECT_NE(error_of([&] { write_fenced(stalled.get(), "a", 1, 3s, write_and_stall); }), "");
    EXPECT_THAT(ledger(), ElementsAre("2"));
}

// With an equal token, the stalled transaction locks the row but has changed nothing.
TEST_F(FencedMysql, longer_timeouts_of_the_session_do_not_lift_the_limit) {
    const MysqlSession stalled = connect();
    set_own_timeouts(stalled);
    ASSERT_TRUE(recipe_writes(stalled, "a", 1));
    const auto stall = [&] { EXPECT_TRUE(recipe_writes(connect(), "a", 2)); };
    EXPECT_NE(error_of([&] { write_fenced(stalled.get(), "a", 1, 3s, stall); }), "");
    EXPECT_THAT(ledger(), ElementsAre("1", "2"));
}

TEST_F(FencedMysql, a_successor_gives_up_on_a_holder_without_a_limit) {
    const MysqlSession stalled = connect();
    const MysqlSession next = connect();
    stalled.run("BEGIN");
    ASSERT_TRUE(admits(stalled, "a", 1));
    next.run("SET innodb_lock_wait_timeout = 1");
    EXPECT_THAT(error_of([&] { recipe_writes(next, "a", 2); }), HasSubstr("Lock wait timeout"));
    stalled.run("COMMIT");
    EXPECT_TRUE(recipe_writes(next, "a", 2));
}

TEST_F(FencedMysql, the_recipe_leaves_a_connection_as_it_was) {
    const MysqlSession session = connect();
    set_own_timeouts(session);
    const auto before = timeouts_of(session);
    EXPECT_TRUE(recipe_writes(session, "a", 2));
    EXPECT_EQ(timeouts_of(session), before);
    EXPECT_FALSE(recipe_writes(session, "a", 1));
    EXPECT_EQ(timeouts_of(session), before);
    EXPECT_THAT(error_of([&] { write_fenced(session.get(), "a", 3, 1h, [&] { session.run("nonsense"); }); }),
                HasSubstr("nonsense"));
    EXPECT_EQ(timeouts_of(session), before);
    EXPECT_TRUE(recipe_writes(connect(), "a", 2)) << "the failed transaction must leave no token and no lock";
}

TEST_F(FencedMysql, the_limit_and_its_reset_may_be_repeated) {
    const MysqlSession session = connect();
    for (int round = 0; round < 2; ++round) {
        const auto before = timeouts_of(session);
        run_sql(session.get(), mysql_idle_limit_reset);
        EXPECT_EQ(timeouts_of(session), before);
        session.run(mysql_idle_limit, {"100"});
        run_sql(session.get(), mysql_idle_limit, {"200"});
        EXPECT_THAT(session.run("SELECT @@wait_timeout"), ElementsAre("200"));
        run_sql(session.get(), mysql_idle_limit_reset);
        EXPECT_EQ(timeouts_of(session), before);
        set_own_timeouts(session);
    }
}

// --- whatever the client -----------------------------------------------------------------------------------

/// The parameters: whether statements are prepared, the connection's flags, and a setting.
class FencedMysqlWith : public FencedMysql,
                        public ::testing::WithParamInterface<std::tuple<bool, unsigned, const char*>> {
   protected:
    [[nodiscard]] static MysqlSession client() {
        MysqlSession session = connect(std::get<1>(GetParam()));
        session.run(std::get<2>(GetParam()));
        return session;
    }
    static bool writes(const std::string& resource, std::uint64_t token) {
        return (std::get<0>(GetParam()) ? recipe_writes : text_writes)(client(), resource, token);
    }
};

TEST_P(FencedMysqlWith, admits_the_largest_token_again_and_refuses_the_one_below) {
    EXPECT_TRUE(writes("a", 1));
    std::vector<std::string> expected{"1"};
    for (const std::uint64_t token : std::vector<std::uint64_t>{9, 10, 1ULL << 31U, 1ULL << 32U, any_day,
                                                                fencing_token_max - 1, fencing_token_max}) {
        EXPECT_TRUE(writes("a", token)) << token;
        EXPECT_FALSE(writes("a", token - 1)) << token;
        EXPECT_TRUE(writes("a", token)) << token;
        expected.insert(expected.end(), 2, std::to_string(token));
    }
    EXPECT_EQ(ledger(), expected);
}

TEST_P(FencedMysqlWith, an_invalid_token_is_an_error_and_is_not_stored) {
    ASSERT_TRUE(writes("known", 5));
    for (const char* name : {"known", "new"}) {
        for (const std::uint64_t token : std::vector<std::uint64_t>{0, fencing_token_max + 1, UINT64_MAX}) {
            EXPECT_THAT(error_of([&] { writes(name, token); }), HasSubstr("redlock_fence_token_range"))
                << name << token;
        }
    }
    EXPECT_THAT(remembered(), ElementsAre("5"));
}

TEST_P(FencedMysqlWith, names_that_differ_in_any_byte_have_their_own_fences) {
    const std::string stem(3'070, 'x');
    const std::vector<std::string> names{
        "o/aB",        "o/Ab",    "o/aB ",   {"o/aB\0", 5}, {"o/aB\0c", 6}, "cafe",
        "caf\xc3\xa9", "caf\xe9", "caf\xff", "caf?",        "caf",          "\xf0\x9f\x94\x92",
        "'\\",         "1",       "01",      stem + "a",    stem + "b"};
    std::uint64_t token = any_day;
    for (const std::string& name : names) {
        EXPECT_TRUE(writes(name, --token)) << name;
        EXPECT_FALSE(writes(name, token - 1)) << name;
    }
    EXPECT_EQ(connect().run("SELECT resource FROM redlock_fence ORDER BY token DESC"), names);
}

TEST_P(FencedMysqlWith, a_name_that_is_too_long_is_an_error) {
    for (const std::string& name :
         {std::string(3'072, 'x'), std::string(70'000, 'x'), std::string(3'073, ' ')}) {
        EXPECT_THAT(error_of([&] { writes(name, 1); }),
                    AnyOf(HasSubstr("redlock_fence_name_length"), HasSubstr("too long")));
    }
    EXPECT_THAT(remembered(), IsEmpty());
}

INSTANTIATE_TEST_SUITE_P(Client, FencedMysqlWith,
                         ::testing::Combine(::testing::Bool(),
                                            ::testing::Values(0U, unsigned{CLIENT_FOUND_ROWS}),
                                            ::testing::Values("SET sql_mode = 'ANSI,TRADITIONAL'",
                                                              "SET sql_mode = ''", "SET autocommit = 0",
                                                              "SET NAMES latin1")));

// --- whatever the isolation level --------------------------------------------------------------------------

/// The parameters: the level, and MariaDB's innodb_snapshot_isolation.
class FencedMysqlAt : public FencedMysql,
                      public ::testing::WithParamInterface<std::tuple<std::string, const char*>> {
   protected:
    static MysqlSession begin() {
        MysqlSession session = connect();
        session.run("SET SESSION TRANSACTION ISOLATION LEVEL " + std::get<0>(GetParam()));
        set_if_known(session, "innodb_snapshot_isolation", std::get<1>(GetParam()));
        session.run("START TRANSACTION WITH CONSISTENT SNAPSHOT");
        return session;
    }
    static std::future<bool> start_writer(const std::string& resource, std::uint64_t token) {
        return std::async(std::launch::async, [=] { return completes(begin(), resource, token); });
    }
};

TEST_P(FencedMysqlAt, a_writer_waits_for_an_open_transaction_and_then_sees_its_token) {
    // The open transaction adds the row, leaves it as it is, or raises it.
    for (const auto& [first, second] : {std::pair{5U, 4U}, {5U, 6U}, {8U, 7U}, {9U, 9U}}) {
        const MysqlSession session = begin();
        ASSERT_TRUE(admits(session, "a", first));
        auto writer = start_writer("a", second);
        EXPECT_TRUE(come_to_wait(1));
        session.run("COMMIT");
        EXPECT_EQ(writer.get(), second >= first);
    }
    EXPECT_THAT(ledger(), ElementsAre("6", "9"));
}

TEST_P(FencedMysqlAt, an_old_snapshot_does_not_allow_a_late_write) {
    ASSERT_TRUE(completes(begin(), "a", 1));
    const MysqlSession late = begin();
    ASSERT_TRUE(completes(begin(), "a", 2));
    EXPECT_FALSE(completes(late, "a", 1));
}

// InnoDB may report a deadlock to one of those that wait.
TEST_P(FencedMysqlAt, first_writers_get_through_if_the_one_before_them_rolls_back) {
    const MysqlSession first = begin();
    ASSERT_TRUE(admits(first, "a", 9));
    auto second = start_writer("a", 2);
    auto third = start_writer("a", 3);
    EXPECT_TRUE(come_to_wait(2));
    first.run("ROLLBACK");
    second.get();
    EXPECT_TRUE(third.get());
    EXPECT_THAT(ledger(), AnyOf(ElementsAre("2", "3"), ElementsAre("3")));
}

TEST_P(FencedMysqlAt, a_transaction_with_several_resources_blocks_no_other_and_rolls_back_whole) {
    ASSERT_TRUE(completes(begin(), "d", 5));
    const MysqlSession session = begin();
    EXPECT_TRUE(admits(session, "b", 4));
    EXPECT_FALSE(admits(session, "d", 4));
    for (const char* name : {"a", "c", "e"}) EXPECT_TRUE(completes(begin(), name, 1)) << name;
    session.run("ROLLBACK");
    EXPECT_THAT(remembered(), UnorderedElementsAre("1", "1", "1", "5"));
}

TEST_P(FencedMysqlAt, tokens_never_go_back_with_many_concurrent_writers) {
    std::vector<std::future<void>> writers(4);
    for (std::uint64_t i = 0; i < writers.size(); ++i) {
        writers[i] = std::async(std::launch::async, [i] {
            const MysqlSession session = begin();
            for (std::uint64_t token = 100 + i; token < 300; token += 4) text_writes(session, "a", token);
        });
    }
    for (auto& writer : writers) writer.get();
    const auto tokens = ledger();
    EXPECT_TRUE(std::is_sorted(tokens.begin(), tokens.end()));
    EXPECT_THAT(tokens, ::testing::Contains("299"));
}

INSTANTIATE_TEST_SUITE_P(Isolation, FencedMysqlAt,
                         ::testing::Combine(::testing::Values("READ UNCOMMITTED", "READ COMMITTED",
                                                              "REPEATABLE READ", "SERIALIZABLE"),
                                            ::testing::Values("OFF", "ON")));

}  // namespace
}  // namespace redlock::test
