// SPDX-License-Identifier: Apache-2.0
// A fenced transaction in PostgreSQL, as docs/guide/fencing-postgres.md shows it.
#pragma once

#include <chrono>
#include <cstdint>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include <libpq-fe.h>
#include <redlock/fencing.hpp>
#include <redlock/redlock.hpp>

// Runs a statement, and returns the number of its rows.
inline int run_sql(PGconn* db, std::string_view sql, const std::vector<const char*>& values = {}) {
    const std::unique_ptr<PGresult, decltype(&PQclear)> result{
        PQexecParams(db, sql.data(), static_cast<int>(values.size()), nullptr, values.data(), nullptr,
                     nullptr, 0),
        PQclear};
    const ExecStatusType status = PQresultStatus(result.get());
    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK) throw std::runtime_error{PQerrorMessage(db)};
    return PQntuples(result.get());
}

// If the wait for a synchronous replica is cancelled, COMMIT succeeds with a warning. The warning has no code
// of its own and may be translated, so any warning makes this function throw. If it throws, the transaction
// may have committed.
//
// libpq cannot restore a notice receiver's argument. So later notices go to stderr, until you set yours
// again.
inline void commit(PGconn* db) {
    run_sql(db, "SET LOCAL client_min_messages = warning");
    std::string warnings;
    const auto collect = [](void* all, const PGresult* notice) {
        *static_cast<std::string*>(all) += PQresultErrorMessage(notice);
    };
    const auto print = [](void*, const PGresult* notice) { std::cerr << PQresultErrorMessage(notice); };
    PQsetNoticeReceiver(db, collect, &warnings);
    const std::unique_ptr<PGresult, decltype(&PQclear)> result{PQexec(db, "COMMIT"), PQclear};
    PQsetNoticeReceiver(db, print, nullptr);
    if (PQresultStatus(result.get()) != PGRES_COMMAND_OK || !warnings.empty())
        throw std::runtime_error{warnings + PQerrorMessage(db)};
}

// [recipe]
// Calls work(), which reads and writes, in a transaction. Returns false if the token is late.
bool write_fenced(PGconn* db, const std::string& resource, std::uint64_t token,
                  std::chrono::milliseconds idle_limit, const auto& work) {
    const std::string digits = std::to_string(token);
    run_sql(db, "BEGIN");
    try {
        run_sql(db, "SET LOCAL idle_in_transaction_session_timeout = " + std::to_string(idle_limit.count()));
        run_sql(db, "SET LOCAL lock_timeout = " + std::to_string(2 * idle_limit.count()));
        if (run_sql(db, redlock::postgres_fence, {resource.c_str(), digits.c_str()}) == 0) {
            run_sql(db, "ROLLBACK");
            return false;
        }
        work();
        commit(db);
        return true;
    } catch (...) {
        PQclear(PQexec(db, "ROLLBACK"));
        throw;
    }
}

inline bool pay_order(redlock::Redlock& locks, PGconn* db) {
    using namespace std::chrono_literals;
    const auto held = locks.lock("orders/42", {.ttl = 10s, .wait = 2s}).value();
    return write_fenced(db, "orders/42", held.fencing_token(), 10s,
                        [&] { run_sql(db, "UPDATE orders SET state = 'paid' WHERE id = 42"); });
}
// [recipe end]
