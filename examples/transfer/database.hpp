// SPDX-License-Identifier: Apache-2.0
// The little that the example `transfer` needs from libpq. With libpqxx, use pqxx::work instead, and watch
// for warnings as commit() does.
#pragma once

#include <libpq-fe.h>

#include <array>
#include <concepts>
#include <cstdint>
#include <iostream>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>

namespace bank {

struct DatabaseError : std::runtime_error {
    explicit DatabaseError(const std::string& what, bool in_doubt = false)
        : std::runtime_error{what}, is_in_doubt{in_doubt} {}
    bool is_in_doubt;  ///< COMMIT may have taken effect, or only on the primary
};

/// Rolls back unless you commit it. Each thread needs a connection of its own. Errors throw DatabaseError.
class Transaction {
   public:
    explicit Transaction(PGconn* db) : db_{db} {
        if (PQstatus(db) != CONNECTION_OK) PQreset(db);
        if (PQstatus(db) != CONNECTION_OK) throw DatabaseError{PQerrorMessage(db)};
        // If this process stalls before COMMIT, the server frees its rows for the next holder.
        check(PQexec(db,
                     "BEGIN ISOLATION LEVEL READ COMMITTED;"
                     "SET LOCAL client_min_messages = warning;"  // for commit()
                     "SET LOCAL idle_in_transaction_session_timeout = '5s';"
                     "SET LOCAL statement_timeout = '10s'"));
    }
    Transaction(const Transaction&) = delete;
    Transaction& operator=(const Transaction&) = delete;
    ~Transaction() {
        if (is_open_) PQclear(PQexec(db_, "ROLLBACK"));
    }

    /// Runs a statement with the values bound to $1, $2 and so on. If it has a row, returns the number in its
    /// first column.
    template <class... Values>
    std::optional<std::int64_t> run(std::string_view sql, const Values&... values) {
        const std::array<std::string, sizeof...(Values)> texts{text_of(values)...};
        std::array<const char*, sizeof...(Values)> pointers{};
        auto next = pointers.begin();
        for (const std::string& text : texts) *next++ = text.c_str();
        const Rows rows = check(PQexecParams(db_, std::string{sql}.c_str(), static_cast<int>(texts.size()),
                                             nullptr, pointers.data(), nullptr, nullptr, 0));
        if (PQntuples(rows.get()) == 0) return std::nullopt;
        return std::stoll(PQgetvalue(rows.get(), 0, 0));
    }

    /// If the transaction has written anything, even what it has rolled back to a savepoint, this waits until
    /// the synchronous replica has this commit and all earlier ones. It replaces the connection's notice
    /// receiver, because libpq cannot restore that function's argument.
    void commit() {
        is_open_ = false;
        // If that wait is cancelled, the server reports success, with a warning. The warning has no code of
        // its own and may be translated, so any warning counts.
        std::string warnings;
        const auto collect = [](void* all, const PGresult* notice) {
            *static_cast<std::string*>(all) += PQresultErrorMessage(notice);
        };
        const auto print = [](void*, const PGresult* notice) { std::cerr << PQresultErrorMessage(notice); };
        PQsetNoticeReceiver(db_, collect, &warnings);
        const Rows result{PQexec(db_, "COMMIT"), PQclear};
        PQsetNoticeReceiver(db_, print, nullptr);

        const bool is_committed = PQresultStatus(result.get()) == PGRES_COMMAND_OK;
        if (is_committed && warnings.empty()) return;
        throw DatabaseError{warnings + PQerrorMessage(db_), is_committed || PQstatus(db_) != CONNECTION_OK};
    }

   private:
    using Rows = std::unique_ptr<PGresult, decltype(&PQclear)>;

    static std::string text_of(const std::string& text) { return text; }
    static std::string text_of(std::integral auto number) { return std::to_string(number); }

    Rows check(PGresult* result) const {
        Rows rows{result, PQclear};
        const ExecStatusType status = PQresultStatus(result);
        if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK) throw DatabaseError{PQerrorMessage(db_)};
        return rows;
    }

    PGconn* db_;
    bool is_open_ = true;
};

}  // namespace bank
