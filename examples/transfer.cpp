// SPDX-License-Identifier: Apache-2.0
// A request handler that moves money between two accounts in PostgreSQL:  transfer CONNINFO
// docs/guide/transfer.md explains it. Run any number of instances.
//
// Each line of the input is a request, "ID PAYER PAYEE CENTS", and gets the answer "ID STATUS TEXT". Four
// threads stand in for your HTTP server. To try it:
//
//     export REDLOCK_NODES=redis://127.0.0.1:6379
//     createdb bank && transfer dbname=bank </dev/null  # creates the tables
//     psql bank -c 'INSERT INTO accounts VALUES (1, 100), (2, 0)'
//     echo 'rent-may 1 2 30' | transfer dbname=bank

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <exception>
#include <iostream>
#include <memory>
#include <mutex>
#include <set>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include <redlock/fencing.hpp>
#include <redlock/production.hpp>

#include "transfer/database.hpp"

namespace bank {
namespace {

using namespace std::chrono_literals;

struct Request {
    std::string id;  ///< the client chooses it, and sends the same one if it repeats the request
    std::int64_t payer = 0;
    std::int64_t payee = 0;
    std::int64_t cents = 0;
};

struct Answer {
    int status;
    std::string text;
};

void create_tables(PGconn* db) {
    Transaction setup{db};
    setup.run(redlock::postgres_fence_table);  // also makes instances that start together take turns
    // The upper limit keeps the sum of two balances within 64 bits.
    setup.run(
        "CREATE TABLE IF NOT EXISTS accounts (id bigint PRIMARY KEY, "
        "balance bigint NOT NULL CHECK (balance BETWEEN 0 AND 1e18))");
    setup.run(
        "CREATE TABLE IF NOT EXISTS transfers (id text PRIMARY KEY, "
        "payer bigint NOT NULL, payee bigint NOT NULL, cents bigint NOT NULL)");
    setup.commit();
}

bool is_valid_id(const std::string& id) {
    const auto is_printable = [](char c) { return c > ' ' && c <= '~'; };
    return !id.empty() && id.size() <= 64 && std::ranges::all_of(id, is_printable);
}

/// Stands in for a call to another service, such as a fraud check. Give that call a timeout of 2 s.
bool approve(const Request& request, std::int64_t balance) {
    return request.cents <= 1'000'000 || request.cents <= balance / 2;
}

// [handler]
// Returns false if a token is late. The set is sorted, which prevents deadlocks.
bool record_tokens(Transaction& tx, const redlock::Lock& lock, const std::set<std::string>& names) {
    for (const std::string& name : names) {
        if (!tx.run(redlock::postgres_fence, name, lock.fencing_token(name))) return false;
    }
    return true;
}

Answer transfer(redlock::Redlock& locks, PGconn* db, const Request& request) try {
    const auto& [id, payer, payee, cents] = request;
    if (!is_valid_id(id)) return {400, "bad id"};
    if (cents <= 0) return {400, "bad amount"};
    if (payer == payee) return {400, "same account twice"};

    const std::set names{"account/" + std::to_string(payer), "account/" + std::to_string(payee)};
    const auto lock = locks.lock(names, {.ttl = 10s, .wait = 2s});
    if (!lock && lock.error() == redlock::errc::contended) return {409, "account busy"};
    if (!lock) return {503, std::string{to_string(lock.error().code())}};

    // Record the tokens before you read. From then on, no earlier holder can write.
    Transaction read{db};
    read.run("SAVEPOINT tokens");
    if (!record_tokens(read, *lock, names)) return {409, "late token"};
    const auto is_same =
        read.run("SELECT (payer = $2 AND payee = $3 AND cents = $4)::int FROM transfers WHERE id = $1", id,
                 payer, payee, cents);
    const auto from = read.run("SELECT balance FROM accounts WHERE id = $1", payer);
    const auto to = read.run("SELECT balance FROM accounts WHERE id = $1", payee);
    if (!from || !to) read.run("ROLLBACK TO tokens");  // unknown accounts must not fill the fence's table
    // Commit before you answer. That waits until the synchronous replica has all that you have read.
    read.commit();

    if (is_same) return *is_same == 1 ? Answer{200, "already paid"} : Answer{422, "id already used"};
    if (!from || !to) return {404, "unknown account"};
    if (*from < cents) return {402, "too little money"};
    if (lock->remaining() < 2s) return {503, "lock expired"};
    if (!approve(request, *from)) return {403, "not approved"};  // another service, at most 2 s

    Transaction write{db};
    if (!record_tokens(write, *lock, names)) return {409, "late token"};
    write.run("UPDATE accounts SET balance = $2 WHERE id = $1", payer, *from - cents);
    write.run("UPDATE accounts SET balance = $2 WHERE id = $1", payee, *to + cents);
    write.run("INSERT INTO transfers VALUES ($1, $2, $3, $4)", id, payer, payee, cents);
    write.commit();
    return {200, "paid"};
} catch (const DatabaseError& error) {
    std::cerr << error.what();
    return {500, error.is_in_doubt ? "outcome unknown" : "database error"};
}
// [handler end]

// ---- the server: replace it with yours --------------------------------------------------------------------

using Connection = std::unique_ptr<PGconn, decltype(&PQfinish)>;

Connection connect(const char* conninfo) { return {PQconnectdb(conninfo), PQfinish}; }

bool next_line(std::string& line) {
    static std::mutex input;
    const std::scoped_lock guard{input};
    return static_cast<bool>(std::getline(std::cin, line));
}

void serve(redlock::Redlock& locks, const Connection& db) {
    static std::mutex output;
    for (std::string line; next_line(line);) {
        std::istringstream words{line};
        Request request;
        std::string rest;
        const bool is_parsed =
            words >> request.id >> request.payer >> request.payee >> request.cents && !(words >> rest);
        const Answer answer = is_parsed ? transfer(locks, db.get(), request) : Answer{400, "bad request"};
        const std::scoped_lock guard{output};
        std::cout << request.id << ' ' << answer.status << ' ' << answer.text << std::endl;
    }
}

}  // namespace
}  // namespace bank

int main(int argc, char** argv) try {
    if (argc != 2) {
        std::cerr << "usage: transfer CONNINFO\n";
        return 2;
    }
    redlock::Redlock locks{redlock::Settings::from_environment()};  // one for all threads
    bank::create_tables(bank::connect(argv[1]).get());
    std::vector<std::jthread> threads(4);
    for (std::jthread& thread : threads) {
        thread = std::jthread{[&] { bank::serve(locks, bank::connect(argv[1])); }};
    }
} catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
}
