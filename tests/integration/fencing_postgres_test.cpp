// SPDX-License-Identifier: Apache-2.0
// The fence in PostgreSQL is one statement, the first in the transaction that writes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

#ifdef REDLOCK_HAS_LIBPQ

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <fstream>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <redlock/fencing.hpp>

#include "../../examples/fencing/postgres_recipe.hpp"
#include "support/eventually.hpp"
#include "support/fence_rule.hpp"
#include "support/places.hpp"
#include "support/postgres_server.hpp"
#include "support/redis_server.hpp"
#include "support/stored.hpp"

namespace redlock::test {
namespace {

using ::testing::ElementsAre;

constexpr std::uint64_t any_day = 1'795'000'000'000'123;

bool admits(PostgresSession& session, const std::string& resource, std::uint64_t token) {
    return !session.run(postgres_fence, {resource, std::to_string(token)}).empty();
}

/// Returns the SQLSTATE of the exception that `action` throws, or an empty string.
template <class Action>
std::string sqlstate_of(Action action) {
    try {
        action();
    } catch (const PostgresError& error) {
        return error.state();
    }
    return "";
}

class FencedPostgres : public ::testing::Test {
   protected:
    static void SetUpTestSuite() {
        if (PostgresServer::objection()) return;
        server = new PostgresServer;
        PostgresSession session{*server};
        session.run(postgres_fence_table);
        session.run(postgres_fence_table);  // the table may exist already
    }
    static void TearDownTestSuite() {
        delete server;
        server = nullptr;
    }
    void SetUp() override {
        if (const auto objection = PostgresServer::objection()) {
            if (std::getenv("CI") != nullptr) FAIL() << *objection;
            GTEST_SKIP() << *objection;
        }
        resource = ::testing::UnitTest::GetInstance()->current_test_info()->name();
    }

    static std::vector<std::string> remembered(PostgresSession& session, const std::string& name) {
        return session.run("SELECT token FROM redlock_fence WHERE resource = $1", {name});
    }
    static void send_fence(PostgresSession& session, const std::string& name, std::uint64_t token) {
        session.send(postgres_fence, {name, std::to_string(token)});
    }
    /// Waits until the session is blocked by another session's transaction.
    static bool comes_to_wait(const PostgresSession& session) {
        PostgresSession witness{*server};
        return eventually(patience, [&] {
            return !witness
                        .run(
                            "SELECT 1 FROM pg_stat_activity WHERE pid = $1::int AND wait_event_type = 'Lock'",
                            {std::to_string(session.backend())})
                        .empty();
        });
    }

    static PostgresServer* server;
    std::string resource;
};

PostgresServer* FencedPostgres::server = nullptr;

TEST_F(FencedPostgres, admits_the_largest_token_again_and_refuses_the_one_below) {
    PostgresSession session{*server};
    EXPECT_TRUE(admits(session, resource, any_day));
    EXPECT_TRUE(admits(session, resource, any_day));
    EXPECT_FALSE(admits(session, resource, any_day - 1));
    EXPECT_THAT(remembered(session, resource), ElementsAre(std::to_string(any_day)));
    EXPECT_TRUE(admits(session, resource, any_day + 1));
    EXPECT_FALSE(admits(session, resource, any_day));
    EXPECT_TRUE(admits(session, resource + " of another", 1));
    EXPECT_TRUE(admits(session, resource, fencing_token_max));
    EXPECT_FALSE(admits(session, resource, fencing_token_max - 1));
}

TEST_F(FencedPostgres, an_invalid_token_is_an_error_and_is_not_stored) {
    PostgresSession session{*server};
    constexpr const char* check_violation = "23514";
    for (const std::uint64_t token : {std::uint64_t{0}, fencing_token_max + 1}) {
        EXPECT_EQ(sqlstate_of([&] { admits(session, resource, token); }), check_violation) << token;
    }
    EXPECT_THAT(remembered(session, resource), ElementsAre())
        << "an invalid token must not be stored: it could lock out all writers";
    EXPECT_TRUE(admits(session, resource, 1));
    EXPECT_EQ(sqlstate_of([&] { admits(session, resource, fencing_token_max + 1); }), check_violation);
    EXPECT_THAT(remembered(session, resource), ElementsAre("1"));
}

TEST_F(FencedPostgres, a_rolled_back_transaction_leaves_no_token) {
    PostgresSession session{*server};
    EXPECT_TRUE(admits(session, resource, any_day));
    session.run("BEGIN");
    EXPECT_TRUE(admits(session, resource, any_day + 5));
    session.run("ROLLBACK");
    EXPECT_TRUE(admits(session, resource, any_day + 1));
}

// Such a name is an error (see docs/guide/fencing-postgres.md), so no resource is written without a fence.
TEST_F(FencedPostgres, a_name_that_PostgreSQL_cannot_store_is_an_error) {
    PostgresSession session{*server};
    constexpr const char* not_in_repertoire = "22021";
    constexpr const char* limit_exceeded = "54000";
    EXPECT_EQ(sqlstate_of([&] { admits(session, "caf\xe9", any_day); }), not_in_repertoire);
    std::string name;  // without repetition, so that PostgreSQL cannot compress it
    for (std::uint64_t i = 0; name.size() < 5'000; ++i) {
        name += std::to_string(i * i * 0x9E3779B97F4A7C15U);
    }
    EXPECT_EQ(sqlstate_of([&] { admits(session, name, any_day); }), limit_exceeded);
    name.resize(2'600);
    EXPECT_TRUE(admits(session, name, any_day));
    EXPECT_FALSE(admits(session, name, any_day - 1));
}

// IF NOT EXISTS alone checks before it waits for the other session's transaction.
TEST_F(FencedPostgres, two_sessions_may_create_the_table_at_once) {
    PostgresSession first{*server};
    PostgresSession second{*server};
    first.run("CREATE SCHEMA made_at_once");
    first.run("SET search_path TO made_at_once");
    second.run("SET search_path TO made_at_once");
    first.run("BEGIN");
    first.run(postgres_fence_table);
    second.send(postgres_fence_table);
    EXPECT_TRUE(comes_to_wait(second));
    first.run("COMMIT");
    EXPECT_EQ(sqlstate_of([&] { second.rows(); }), "");
    EXPECT_TRUE(admits(second, resource, any_day));
    EXPECT_TRUE(admits(first, resource, any_day));
}

TEST_F(FencedPostgres, an_existing_table_needs_no_right_to_create) {
    PostgresSession session{*server};
    session.run("CREATE ROLE plain");
    session.run("REVOKE CREATE ON SCHEMA public FROM PUBLIC");
    session.run("SET ROLE plain");
    EXPECT_EQ(sqlstate_of([&] { session.run(postgres_fence_table); }), "");
}

TEST_F(FencedPostgres, a_table_later_in_the_search_path_is_not_shadowed) {
    PostgresSession session{*server};
    ASSERT_TRUE(admits(session, resource, any_day));
    session.run("CREATE SCHEMA earlier");
    session.run("SET search_path TO earlier, public");
    session.run(postgres_fence_table);
    EXPECT_FALSE(admits(session, resource, any_day - 1));
}

TEST_F(FencedPostgres, a_table_that_another_session_is_creating_is_not_shadowed) {
    PostgresSession first{*server};
    PostgresSession second{*server};
    first.run("CREATE SCHEMA own");
    first.run("CREATE SCHEMA common");
    first.run("SET search_path TO common");
    second.run("SET search_path TO own, common");
    second.run("BEGIN ISOLATION LEVEL REPEATABLE READ");
    second.run("SELECT to_regclass('redlock_fence')");  // caches that there is none
    first.run("BEGIN");
    first.run(postgres_fence_table);
    ASSERT_TRUE(admits(first, resource, any_day));
    second.send(postgres_fence_table);
    EXPECT_TRUE(comes_to_wait(second));
    first.run("COMMIT");
    second.rows();
    second.run("COMMIT");
    EXPECT_FALSE(admits(second, resource, any_day - 1));
}

// --- the guide's recipe ------------------------------------------------------------------------------------

TEST_F(FencedPostgres, the_recipe_pays_an_order) {
    const RedisServer node;
    Redlock locks{node.uri(), {.node_timeout = std::chrono::seconds{2}}};
    PostgresSession session{*server};
    session.run("CREATE TEMPORARY TABLE orders AS SELECT 42 AS id, 'open' AS state");
    EXPECT_TRUE(pay_order(locks, session.get()));
    EXPECT_THAT(session.run("SELECT state FROM orders"), ElementsAre("paid"));
    EXPECT_FALSE(admits(session, "orders/42", 1));
}

TEST_F(FencedPostgres, the_recipe_refuses_a_token_of_0) {
    PostgresSession session{*server};
    const auto write = [] { ADD_FAILURE() << "it has written"; };
    EXPECT_THROW(write_fenced(session.get(), resource, 0, patience, write), std::runtime_error);
}

/// Runs the two statements that docs/guide/fencing.md starts with, on an account that has 100.
class GuidesAccount {
   public:
    explicit GuidesAccount(const PostgresServer& server) : session_{server} {
        std::ifstream page{project_folder() / "docs/guide/fencing.md"};
        for (std::string line; std::getline(page, line);) {
            if (line.starts_with("UPDATE ")) statements_.push_back(line);
        }
        session_.run(
            "CREATE TEMPORARY TABLE accounts (id int, balance int, fence BIGINT NOT NULL DEFAULT 0)");
        session_.run("INSERT INTO accounts (id, balance) VALUES (42, 100)");
    }

    std::vector<std::string> read(std::uint64_t token) {
        return session_.run(statements_.at(0), {std::to_string(token)});
    }
    bool writes(std::uint64_t token, const std::string& balance) {
        session_.run(statements_.at(1), {std::to_string(token), balance});
        return session_.run("SELECT balance FROM accounts").at(0) == balance;
    }

   private:
    PostgresSession session_;
    std::vector<std::string> statements_;
};

TEST_F(FencedPostgres, the_guides_updates_refuse_a_late_token_and_0) {
    GuidesAccount account{*server};
    EXPECT_THAT(account.read(0), ElementsAre());
    EXPECT_FALSE(account.writes(0, "1"));
    EXPECT_THAT(account.read(any_day), ElementsAre("100"));
    EXPECT_TRUE(account.writes(any_day, "90"));
    EXPECT_THAT(account.read(any_day), ElementsAre("90"));
    EXPECT_TRUE(account.writes(any_day, "80"));
    for (const std::uint64_t token : {any_day - 1, std::uint64_t{0}}) {
        EXPECT_THAT(account.read(token), ElementsAre());
        EXPECT_FALSE(account.writes(token, "1"));
    }
}

TEST_F(FencedPostgres, the_guides_updates_lose_no_update) {
    GuidesAccount account{*server};
    EXPECT_THAT(account.read(33), ElementsAre("100"));
    EXPECT_FALSE(account.writes(34, "1")) << "a holder has written without recording its token";
    EXPECT_THAT(account.read(34), ElementsAre("100"));
    EXPECT_FALSE(account.writes(33, "90"));
    EXPECT_TRUE(account.writes(34, "80"));
}

TEST_F(FencedPostgres, a_stalled_holder_lets_its_successor_in_and_cannot_commit) {
    PostgresSession stalled{*server};
    PostgresSession next{*server};
    next.run("CREATE TABLE authors (name text)");
    next.run("SET statement_timeout = '20s'");
    const auto write_and_stall = [&] {
        stalled.run("INSERT INTO authors VALUES ('stalled')");
        EXPECT_TRUE(write_fenced(next.get(), resource, 2, patience,
                                 [&] { next.run("INSERT INTO authors VALUES ('next')"); }));
    };
    EXPECT_THROW(write_fenced(stalled.get(), resource, 1, std::chrono::seconds{3}, write_and_stall),
                 std::runtime_error);
    EXPECT_THAT(next.run("SELECT name FROM authors"), ElementsAre("next"));
}

TEST_F(FencedPostgres, a_successor_gives_up_on_a_holder_without_a_limit) {
    PostgresSession stalled{*server};
    PostgresSession next{*server};
    stalled.run("BEGIN");
    ASSERT_TRUE(admits(stalled, resource, 1));
    next.run("SET statement_timeout = '20s'");
    EXPECT_THAT([&] { write_fenced(next.get(), resource, 2, std::chrono::seconds{2}, [] {}); },
                ::testing::ThrowsMessage<std::runtime_error>(::testing::HasSubstr("lock timeout")));
}

TEST_F(FencedPostgres, the_recipe_throws_if_its_wait_for_the_replica_is_cancelled) {
    const PostgresServer primary;
    PostgresSession admin{primary};
    admin.run(postgres_fence_table);
    admin.run("ALTER SYSTEM SET synchronous_standby_names = 'away'");
    admin.run("SELECT pg_reload_conf()");
    PostgresSession writer{primary};
    PQsetNoticeReceiver(writer.get(), [](void*, const PGresult*) {}, nullptr);  // the application's own
    const std::jthread canceller{[&](const std::stop_token& stop) {
        static_cast<void>(eventually(patience, [&] {
            admin.run("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
            return stop.stop_requested();
        }));
    }};
    // The server takes the new setting a moment later.
    EXPECT_TRUE(eventually(patience, [&] {
        try {
            return !write_fenced(writer.get(), resource, 1, patience, [] {});
        } catch (const std::runtime_error& error) {
            return std::string_view{error.what()}.contains("synchronous replication");
        }
    }));
}

TEST_F(FencedPostgres, the_recipe_never_calls_a_notice_receiver_without_its_argument) {
    PostgresSession session{*server};
    int argument = 0;
    PQsetNoticeReceiver(
        session.get(), [](void* own, const PGresult*) { EXPECT_NE(own, nullptr); }, &argument);
    EXPECT_TRUE(write_fenced(session.get(), resource, 1, patience, [] {}));
    session.run("DO $$ BEGIN RAISE WARNING 'after the commit'; END $$");
}

TEST_F(FencedPostgres, the_recipe_leaves_a_connection_as_it_was) {
    PostgresSession session{*server};
    session.run("SET idle_in_transaction_session_timeout = '1h'");
    EXPECT_TRUE(write_fenced(session.get(), resource, 2, patience, [] {}));
    EXPECT_FALSE(write_fenced(session.get(), resource, 1, patience, [] { ADD_FAILURE() << "a late write"; }));
    EXPECT_EQ(PQtransactionStatus(session.get()), PQTRANS_IDLE);
    EXPECT_THROW(write_fenced(session.get(), resource, 3, patience, [&] { session.run("nonsense"); }),
                 PostgresError);
    EXPECT_THAT(remembered(session, resource), ElementsAre("2"));
    EXPECT_THAT(session.run("SHOW idle_in_transaction_session_timeout"), ElementsAre("1h"));
    EXPECT_THAT(session.run("SHOW lock_timeout"), ElementsAre("0"));
}

// --- whatever the isolation level --------------------------------------------------------------------------

/// At READ COMMITTED, a late writer gets no row. At higher levels, PostgreSQL aborts a transaction that
/// conflicts with another's commit, with 40001. The whole transaction is retried, and then gets no row.
class FencedPostgresAt : public FencedPostgres, public ::testing::WithParamInterface<const char*> {
   protected:
    static constexpr const char* serialization_failure = "40001";

    static void begin(PostgresSession& session) {
        session.run(std::string{"BEGIN ISOLATION LEVEL "} + GetParam());
    }
    [[nodiscard]] static bool is_read_committed() { return GetParam() == std::string_view{"READ COMMITTED"}; }

    /// Returns true if the fence that was sent within a transaction admits the token. After a serialization
    /// failure, asks again in a second transaction.
    bool is_admitted(PostgresSession& session, const std::string& name, std::uint64_t token) const {
        std::optional<bool> is_in;
        const std::string state = sqlstate_of([&] { is_in = !session.rows().empty(); });
        EXPECT_EQ(state, is_read_committed() ? "" : serialization_failure);
        if (!is_in) {
            session.run("ROLLBACK");
            begin(session);
            is_in = admits(session, name, token);
        }
        session.run(*is_in ? "COMMIT" : "ROLLBACK");
        return *is_in;
    }
};

TEST_P(FencedPostgresAt, admits_and_refuses_in_sequence) {
    PostgresSession session{*server};
    const auto is_in = [&](std::uint64_t token) {
        begin(session);
        const bool is_admitted = admits(session, resource, token);
        session.run(is_admitted ? "COMMIT" : "ROLLBACK");
        return is_admitted;
    };
    EXPECT_TRUE(is_in(any_day));
    EXPECT_TRUE(is_in(any_day));
    EXPECT_FALSE(is_in(any_day - 1));
    EXPECT_TRUE(is_in(any_day + 1));
}

// Check and write are one step: the second writer waits for the first one's commit, and then sees its token.
TEST_P(FencedPostgresAt, a_late_writer_waits_for_the_newer_transaction_and_is_refused) {
    for (const bool is_first_token : {true, false}) {
        const std::string name = resource + (is_first_token ? ", first" : ", second");
        PostgresSession newer{*server};
        PostgresSession late{*server};
        ASSERT_TRUE(is_first_token || admits(newer, name, any_day));
        begin(newer);
        ASSERT_TRUE(admits(newer, name, any_day + 2));
        begin(late);
        send_fence(late, name, any_day + 1);
        EXPECT_TRUE(comes_to_wait(late));
        newer.run("COMMIT");
        EXPECT_FALSE(is_admitted(late, name, any_day + 1));
        EXPECT_THAT(remembered(newer, name), ElementsAre(std::to_string(any_day + 2)));
    }
}

TEST_P(FencedPostgresAt, a_newer_writer_waits_for_the_earlier_transaction_and_proceeds) {
    for (const bool is_first_token : {true, false}) {
        const std::string name = resource + (is_first_token ? ", first" : ", second");
        PostgresSession earlier{*server};
        PostgresSession newer{*server};
        ASSERT_TRUE(is_first_token || admits(earlier, name, any_day));
        begin(earlier);
        ASSERT_TRUE(admits(earlier, name, any_day + 1));
        begin(newer);
        send_fence(newer, name, any_day + 2);
        EXPECT_TRUE(comes_to_wait(newer));
        earlier.run("COMMIT");
        EXPECT_TRUE(is_admitted(newer, name, any_day + 2));
        EXPECT_THAT(remembered(earlier, name), ElementsAre(std::to_string(any_day + 2)));
    }
}

// A transaction that has read before the fence sees an old snapshot, and must not write over newer data.
TEST_P(FencedPostgresAt, a_read_before_the_fence_does_not_allow_a_late_write) {
    PostgresSession newer{*server};
    PostgresSession late{*server};
    ASSERT_TRUE(admits(newer, resource, any_day));
    begin(late);
    ASSERT_THAT(remembered(late, resource), ElementsAre(std::to_string(any_day)));
    ASSERT_TRUE(admits(newer, resource, any_day + 2));
    send_fence(late, resource, any_day + 1);
    EXPECT_FALSE(is_admitted(late, resource, any_day + 1));
}

TEST_P(FencedPostgresAt, tokens_never_go_back_with_many_concurrent_writers) {
    constexpr std::uint64_t writers = 4;
    constexpr std::uint64_t writes = 40;
    PostgresSession{*server}.run(
        "CREATE TABLE IF NOT EXISTS written (at bigserial PRIMARY KEY, resource text, token bigint)");
    {
        std::vector<std::jthread> threads;
        for (std::uint64_t writer = 0; writer < writers; ++writer) {
            threads.emplace_back([this, writer] {
                PostgresSession session{*server};
                const auto write = [&](std::uint64_t token) {
                    begin(session);
                    if (admits(session, resource, token)) {
                        session.run("INSERT INTO written (resource, token) VALUES ($1, $2)",
                                    {resource, std::to_string(token)});
                    }
                    session.run("COMMIT");
                };
                for (std::uint64_t i = 0; i < writes; ++i) {
                    const std::uint64_t token = any_day + i * writers + writer;
                    while (sqlstate_of([&] { write(token); }) == serialization_failure)
                        session.run("ROLLBACK");
                }
            });
        }
    }
    PostgresSession session{*server};
    std::uint64_t last = 0;
    for (const auto& token :
         session.run("SELECT token FROM written WHERE resource = $1 ORDER BY at", {resource})) {
        EXPECT_GT(std::stoull(token), last);
        last = std::stoull(token);
    }
    EXPECT_EQ(last, any_day + writers * writes - 1);
}

auto isolation_levels() { return ::testing::Values("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"); }

std::string name_of_level(const ::testing::TestParamInfo<const char*>& level) {
    std::string name{level.param};
    std::replace(name.begin(), name.end(), ' ', '_');
    return name;
}

INSTANTIATE_TEST_SUITE_P(Isolation, FencedPostgresAt, isolation_levels(), name_of_level);

// --- readers -----------------------------------------------------------------------------------------------

void begin_reading(PostgresSession& session, const std::string& resource, std::uint64_t token) {
    session.run(postgres_read_begin, {resource, std::to_string(token)});
}

bool has_read(PostgresSession& session, const std::string& resource, std::uint64_t token) {
    return !session.run(postgres_read_check, {resource, std::to_string(token)}).empty();
}

bool admits_reader(PostgresSession& session, const std::string& resource, std::uint64_t token) {
    begin_reading(session, resource, token);
    return has_read(session, resource, token);
}

/// Each test has a schema of its own, with the fence table that 0.2.0 wrote and a row of data.
class FencedPostgresReaders : public FencedPostgresAt {
   public:
    void SetUp() override {
        FencedPostgresAt::SetUp();
        if (IsSkipped() || HasFailure()) return;
        static int schemas = 0;
        schema = "\"Readers " + std::to_string(++schemas) + "\"";
        PostgresSession session = connect();
        session.run("CREATE SCHEMA " + schema);
        session.run("SET client_min_messages TO error");
        load_table(session, stored_by("0.2") / "postgres.sql");
        session.run("CREATE TABLE stock AS SELECT 'old'::text AS state");
    }

    /// A statement that waits for a lock for good fails, and does not hang the test.
    [[nodiscard]] PostgresSession connect() const {
        PostgresSession session{*server};
        session.run("SET search_path TO " + schema);
        session.run("SET lock_timeout TO '10s'");
        session.run(std::string{"SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL "} + GetParam());
        return session;
    }
    [[nodiscard]] PostgresSession set_up() const {
        PostgresSession session = connect();
        session.run(postgres_read_setup);
        return session;
    }

    std::string schema;
};

TEST_P(FencedPostgresReaders, R50_every_sequence_of_reads_and_writes_follows_the_rule) {
    PostgresSession session = set_up();
    const auto is_in = [&](const std::string& name, bool is_write, std::uint64_t token) {
        return is_write ? admits(session, name, token) : admits_reader(session, name, token);
    };
    EXPECT_EQ(first_breach_of_the_fence_rule(is_read_committed() ? 4 : 3, is_in), "");
}

TEST_P(FencedPostgresReaders, R50_a_write_with_the_token_that_last_read_is_seen_within_one_transaction) {
    PostgresSession session = set_up();
    begin(session);
    ASSERT_TRUE(admits_reader(session, resource, any_day));
    ASSERT_TRUE(admits(session, resource, any_day));
    session.run("COMMIT");
    EXPECT_FALSE(admits_reader(session, resource, any_day - 1));
}

TEST_P(FencedPostgresReaders, two_sessions_may_set_up_at_once_and_keep_the_tokens) {
    PostgresSession first = connect();
    PostgresSession second = connect();
    second.run("PREPARE released AS " + std::string{postgres_fence});
    ASSERT_THAT(second.run("EXECUTE released('a', 5)"), ElementsAre("5"));
    begin(first);
    first.run(postgres_read_setup);
    second.send(postgres_read_setup);
    EXPECT_TRUE(comes_to_wait(second));
    first.run("COMMIT");
    second.rows();
    EXPECT_FALSE(admits_reader(first, "a", 4));
    EXPECT_TRUE(admits_reader(first, "a", 7));
    EXPECT_THAT(second.run("EXECUTE released('a', 6)"), ElementsAre());
    EXPECT_THAT(second.run("EXECUTE released('a', 7)"), ElementsAre("7"));
    EXPECT_FALSE(admits_reader(first, "a", 6));
}

TEST_P(FencedPostgresReaders, only_the_first_setup_needs_the_owner_or_waits_for_writers) {
    PostgresSession owner = connect();
    PostgresSession user = connect();
    owner.run("CREATE ROLE " + schema);
    owner.run("GRANT USAGE ON SCHEMA " + schema + " TO " + schema);
    user.run("SET ROLE " + schema);
    EXPECT_EQ(sqlstate_of([&] { user.run(postgres_read_setup); }), "42501");
    owner.run("SET search_path TO pg_temp, " + schema);  // a function there would vanish with the session
    owner.run(postgres_read_setup);
    EXPECT_THAT(user.run("SELECT 'redlock_fence_written'::regproc"), ElementsAre("redlock_fence_written"));
    EXPECT_EQ(sqlstate_of([&] { user.run(postgres_read_setup); }), "");
    owner.run("GRANT SELECT, INSERT, UPDATE ON redlock_fence TO " + schema);
    begin(owner);
    ASSERT_TRUE(admits(owner, "another", any_day));
    user.run(postgres_read_setup);
    EXPECT_TRUE(admits_reader(user, resource, any_day));
    EXPECT_TRUE(admits(user, resource, any_day));
}

TEST_P(FencedPostgresReaders, an_invalid_or_unrecorded_token_is_not_admitted) {
    PostgresSession session = set_up();
    EXPECT_FALSE(has_read(session, resource, any_day));
    ASSERT_TRUE(admits_reader(session, resource, any_day));
    for (const std::uint64_t token : {std::uint64_t{0}, fencing_token_max + 1}) {
        EXPECT_EQ(sqlstate_of([&] { begin_reading(session, resource, token); }), "23514") << token;
        EXPECT_FALSE(has_read(session, resource, token)) << token;
    }
}

TEST_P(FencedPostgresReaders, a_reader_waits_for_an_earlier_writer_and_sees_its_data) {
    PostgresSession writer = set_up();
    PostgresSession reader = connect();
    begin(writer);
    ASSERT_TRUE(admits(writer, resource, any_day));
    writer.run("UPDATE stock SET state = 'new'");
    reader.send(postgres_read_begin, {resource, std::to_string(any_day + 1)});
    EXPECT_TRUE(comes_to_wait(reader));
    writer.run("COMMIT");
    EXPECT_EQ(sqlstate_of([&] { reader.rows(); }), is_read_committed() ? "" : serialization_failure);
    if (!is_read_committed()) begin_reading(reader, resource, any_day + 1);
    EXPECT_THAT(reader.run("SELECT state FROM stock"), ElementsAre("new"));
    EXPECT_TRUE(has_read(reader, resource, any_day + 1));
    EXPECT_FALSE(admits_reader(reader, resource, any_day - 1));
}

TEST_P(FencedPostgresReaders, R50_an_open_reader_blocks_nobody_and_is_refused_if_it_saw_a_later_write) {
    PostgresSession other = set_up();
    PostgresSession reader = connect();
    begin_reading(other, resource, any_day);
    begin(reader);
    ASSERT_TRUE(admits_reader(reader, resource, any_day - 1));
    EXPECT_TRUE(admits_reader(other, resource, any_day + 1));
    EXPECT_TRUE(has_read(reader, resource, any_day - 1));
    begin(other);
    ASSERT_TRUE(admits(other, resource, any_day + 2));
    other.run("UPDATE stock SET state = 'new'");
    other.run("COMMIT");
    // The higher levels read the data and the fence from one snapshot, which precedes the write.
    EXPECT_THAT(reader.run("SELECT state FROM stock"), ElementsAre(is_read_committed() ? "new" : "old"));
    EXPECT_EQ(has_read(reader, resource, any_day - 1), !is_read_committed());
    reader.run("COMMIT");
    EXPECT_FALSE(has_read(reader, resource, any_day - 1));
}

INSTANTIATE_TEST_SUITE_P(Isolation, FencedPostgresReaders, isolation_levels(), name_of_level);

// --- the tables that releases have stored ------------------------------------------------------------------

/// Loads the table into a new schema, and runs what a program runs at its start.
void open_stored(PostgresSession& session, const std::string& release, const std::string& purpose) {
    const std::string schema = "\"" + purpose + " of " + release + "\"";
    session.run("CREATE SCHEMA " + schema);
    session.run("SET search_path TO " + schema);
    load_table(session, stored_by(release) / "postgres.sql");
    session.run(postgres_fence_table);
}

TEST_F(FencedPostgres, the_table_of_each_release_refuses_late_tokens_and_can_take_readers) {
    for (const char* release : {"0.1", "0.2", "0.3", "0.7"}) {
        SCOPED_TRACE(release);
        PostgresSession session{*server};
        open_stored(session, release, "writers");
        EXPECT_FALSE(admits(session, "written", stored_writer - 1));
        EXPECT_TRUE(admits(session, "written", stored_writer));
        EXPECT_TRUE(admits(session, "written", stored_writer + 1));
        session.run(postgres_read_setup);
        EXPECT_FALSE(admits_reader(session, "written", stored_writer));
        EXPECT_TRUE(admits_reader(session, "written", stored_writer + 3));
        EXPECT_TRUE(admits_reader(session, "written", stored_writer + 2));
        EXPECT_FALSE(admits(session, "written", stored_writer + 2));
        EXPECT_TRUE(admits(session, "written", stored_writer + 3));
        EXPECT_FALSE(admits_reader(session, "written", stored_writer + 2));
    }
}

TEST_F(FencedPostgres, a_stored_readers_row_tells_its_token_from_the_writers) {
    for (const char* release : {"0.3", "0.7"}) {
        SCOPED_TRACE(release);
        PostgresSession session{*server};
        open_stored(session, release, "readers");
        session.run(postgres_read_setup);
        EXPECT_FALSE(admits_reader(session, "read", stored_writer - 1));
        EXPECT_TRUE(admits_reader(session, "read", stored_writer));
        EXPECT_FALSE(admits(session, "read", stored_reader - 1));
        // Only the release's trigger records this write.
        EXPECT_TRUE(admits(session, "read", stored_reader));
        EXPECT_FALSE(admits_reader(session, "read", stored_reader - 1));
    }
}

}  // namespace
}  // namespace redlock::test

#else

TEST(FencedPostgres, needs_libpq) {
    constexpr const char* why = "built without libpq: install libpq-dev";
    if (std::getenv("CI") != nullptr) FAIL() << why;
    GTEST_SKIP() << why;
}

#endif
