// SPDX-License-Identifier: Apache-2.0
// A fenced transaction in MySQL or MariaDB, as docs/guide/fencing-mysql.md shows it.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include <mysql.h>
#include <redlock/fencing.hpp>
#include <redlock/redlock.hpp>

// Runs a statement, and returns the number of its rows.
inline std::uint64_t run_sql(MYSQL* db, std::string_view sql, std::vector<std::string> values = {}) {
    std::vector<MYSQL_BIND> binds(values.size());
    for (std::size_t i = 0; i < values.size(); ++i) {
        binds[i].buffer_type = MYSQL_TYPE_STRING;
        binds[i].buffer = values[i].data();
        binds[i].buffer_length = values[i].size();
    }
    const std::unique_ptr<MYSQL_STMT, decltype(&mysql_stmt_close)> statement{mysql_stmt_init(db),
                                                                             mysql_stmt_close};
    if (!statement) throw std::runtime_error{mysql_error(db)};
    if (mysql_stmt_prepare(statement.get(), sql.data(), sql.size()) != 0 ||
        mysql_stmt_bind_param(statement.get(), binds.data()) != 0 ||
        mysql_stmt_execute(statement.get()) != 0 || mysql_stmt_store_result(statement.get()) != 0) {
        throw std::runtime_error{mysql_stmt_error(statement.get())};
    }
    return mysql_stmt_num_rows(statement.get());
}

// [recipe]
// Calls work(), which reads and writes, in a transaction. Returns false if the token is late.
bool write_fenced(MYSQL* db, const std::string& resource, std::uint64_t token,
                  std::chrono::seconds idle_limit, const auto& work) {
    const std::string digits = std::to_string(token);
    bool is_admitted = false;
    run_sql(db, redlock::mysql_idle_limit, {std::to_string(idle_limit.count())});
    try {
        if (mysql_query(db, "START TRANSACTION") != 0) throw std::runtime_error{mysql_error(db)};
        run_sql(db, redlock::mysql_fence_record, {resource, digits, digits});
        is_admitted = run_sql(db, redlock::mysql_fence_check, {resource, digits}) == 1;
        if (is_admitted) work();
        if (mysql_query(db, is_admitted ? "COMMIT" : "ROLLBACK") != 0) {
            throw std::runtime_error{mysql_error(db)};
        }
    } catch (...) {
        mysql_rollback(db);
        mysql_query(db, redlock::mysql_idle_limit_reset.data());
        throw;
    }
    mysql_query(db, redlock::mysql_idle_limit_reset.data());
    return is_admitted;
}

inline bool pay_order(redlock::Redlock& locks, MYSQL* db) {
    using namespace std::chrono_literals;
    const auto held = locks.lock("orders/42", {.ttl = 10s, .wait = 2s}).value();
    return write_fenced(db, "orders/42", held.fencing_token(), 10s,
                        [&] { run_sql(db, "UPDATE orders SET state = 'paid' WHERE id = 42"); });
}
// [recipe end]
