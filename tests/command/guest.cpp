// SPDX-License-Identifier: Apache-2.0
// Uses each part of the library on one server, for check_guest.sh. It then exits with a lock and a will.
//
//   redlock_guest SOCKET WILLS NAME...      each NAME is a key that holds somebody's data
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <exception>
#include <future>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <redlock/hiredis/fenced.hpp>
#include <redlock/redlock.hpp>
#include <redlock/will.hpp>

namespace {

using namespace std::chrono_literals;
using Connection = std::unique_ptr<redisContext, decltype(&redisFree)>;

redlock::hiredis::ReplyPtr query(const Connection& connection, const std::vector<std::string>& words) {
    auto reply = redlock::detail::ask(*connection, words);
    if (!reply) throw std::runtime_error{"the server has closed a connection of the application"};
    return reply;
}

template <class Condition>
void await(const std::string& what, const Condition& condition) {
    const auto end = std::chrono::steady_clock::now() + 20s;
    while (!condition()) {
        if (std::chrono::steady_clock::now() > end) throw std::runtime_error{"waited in vain for " + what};
        std::this_thread::sleep_for(2ms);
    }
}

void try_foreign_key(redlock::Redlock& locks, const std::string& name) {
    static_cast<void>(locks.check(name).value());
    static_cast<void>(locks.inspect(name));
    for (const redlock::Resources& resources :
         {redlock::Resources{name}, {redlock::shared(name)}, {"locks/free", name}}) {
        const auto lock = locks.lock(resources, {.wait = 10ms});
        if (lock) throw std::runtime_error{"it has locked the data " + name};
    }
}

/// A second client queues for `wanted`, and gets it after the release.
void hand_over(redlock::Lock held, const redlock::Resources& wanted, const std::string& uri,
               const Connection& connection) {
    auto waiter = std::async(std::launch::async, [&] {
        redlock::Redlock other{uri, {.node_timeout = 5s}};
        other.lock(wanted, {.wait = 20s}).value().unlock().value();
    });
    const std::string queue = "{" + wanted.names().front() + "}:redlock-queue";
    await(queue, [&] { return query(connection, {"EXISTS", queue})->integer == 1; });
    held.unlock().value();
    waiter.get();
}

void take_locks(redlock::Redlock& locks, const std::string& uri, const Connection& connection) {
    redlock::Redlock plain{uri, {.node_timeout = 5s, .fencing = false, .notify = false}};
    plain.lock("locks/plain", {.wait = 20s}).value().unlock().value();

    redlock::Lock several = locks.lock({"locks/a", "locks/b"}, {.ttl = 1min, .wait = 20s}).value();
    several.extend(2min).value();
    several.share().value();
    redlock::Lock reader = locks.lock(redlock::shared("locks/a"), {.ttl = 1min, .wait = 20s}).value();
    several.unlock().value();
    hand_over(std::move(reader), "locks/a", uri, connection);

    const redlock::Resources pool = redlock::one_of("locks/pool", 1);
    hand_over(locks.lock(pool, {.ttl = 1min, .wait = 20s}).value(), pool, uri, connection);

    const redlock::Lock renewed =
        locks.lock("locks/renewed", {.ttl = 1500ms, .wait = 20s, .renew = true}).value();
    auto left = renewed.remaining();
    await("a renewal", [&] {
        const auto before = std::exchange(left, renewed.remaining());
        return left > before;
    });

    const std::uint64_t token = renewed.fencing_token();
    static_cast<void>(
        redlock::hiredis::fenced(*connection, "locks/fence", token, {"INCR", "locks/data"}).value());
    static_cast<void>(
        redlock::hiredis::fenced_read(*connection, "locks/fence", token + 1, {"GET", "locks/data"}).value());
}

}  // namespace

int main(int argc, char** argv) try {
    if (argc < 3) return 2;
    const std::string uri = std::string{"unix://"} + argv[1];
    const Connection connection{redisConnectUnix(argv[1]), &redisFree};
    redlock::Redlock locks{uri, {.node_timeout = 5s, .will = redlock::will_in(argv[2])}};
    static_cast<void>(locks.check().value());
    for (int i = 3; i < argc; ++i) try_foreign_key(locks, argv[i]);
    take_locks(locks, uri, connection);
    const redlock::Lock bequeathed = locks.lock("locks/will", {.ttl = 10min, .wait = 20s}).value();
    std::_Exit(0);
} catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
}
