// SPDX-License-Identifier: Apache-2.0
// A whole service to copy. Run it on several machines: one instance works, and the others stand by.
//
//   REDLOCK_NODES=URI,URI,... REDLOCK_PASSWORD=... ORDERS_STORE=redis://:PASSWORD@host service
//
// It settles a batch of orders each second, which here means that it counts the batches in a Redis. That
// server stands for your database. Link redlock::compiled (or redlock::redlock) and hiredis::hiredis.
//
// It stands by through outages, and after it has lost the lock. The exit status is 0 after SIGTERM or Ctrl-C,
// 2 if a setting is malformed, and 1 if the database refuses its fencing token. Let your service manager
// restart it after a 1.

#include <hiredis/hiredis.h>
#include <signal.h>
#include <sys/time.h>

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <cstdlib>
#include <exception>
#include <iostream>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <stop_token>
#include <string>

#include <redlock/hiredis/fenced.hpp>
#include <redlock/leader.hpp>
#include <redlock/production.hpp>
#include <redlock/signals.hpp>

using namespace std::chrono_literals;

namespace {

/// The longest that one batch can take: three steps at the store, of a second each.
constexpr auto batch_time = 3s;
constexpr timeval store_timeout{.tv_sec = 1, .tv_usec = 0};

/// Sleeps, but wakes up for a stop request.
void pause(std::chrono::milliseconds time, const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock{mutex};
    std::condition_variable_any{}.wait_for(lock, stop, time, [] { return false; });
}

// ---- the store: replace it with your database (docs/guide/fencing.md) ------------------------------------

using Connection = std::unique_ptr<redisContext, decltype(&redisFree)>;

redlock::Endpoint store_from_environment() {
    const char* uri = std::getenv("ORDERS_STORE");
    if (uri == nullptr || *uri == '\0') throw std::invalid_argument{"set ORDERS_STORE to the URI of a Redis"};
    redlock::Endpoint store{uri};
    const bool has_address = !store.host().empty() || !store.path().empty();
    if (store.uses_tls() || !has_address || !store.user().empty() || store.db() != 0)
        throw std::invalid_argument{"ORDERS_STORE takes only a host or a socket, and a password"};
    return store;
}

Connection connect(const redlock::Endpoint& store) {
    Connection redis{store.path().empty()
                         ? redisConnectWithTimeout(store.host().c_str(), store.port(), store_timeout)
                         : redisConnectUnixWithTimeout(store.path().c_str(), store_timeout),
                     redisFree};
    if (!redis || redis->err != 0 || redisSetTimeout(redis.get(), store_timeout) != REDIS_OK)
        return {nullptr, redisFree};
    // If this fails, the write says so.
    if (!store.password().empty())
        freeReplyObject(redisCommand(redis.get(), "AUTH %s", store.password().c_str()));
    return redis;
}

/// The store refuses the write with errc::fenced if a later holder of the lock has written.
redlock::Result<long long> settle_batch(const redlock::Endpoint& store, std::uint64_t fencing_token) {
    const Connection redis = connect(store);
    if (!redis) return redlock::Failure{redlock::errc::unreachable, store.display()};
    const auto reply = redlock::hiredis::fenced(*redis, "batches:fence", fencing_token, {"INCR", "batches"});
    if (!reply) return reply.error();
    return (*reply)->integer;
}

// ---- the service -----------------------------------------------------------------------------------------

/// Works for as long as this instance leads.
void lead(const redlock::Endpoint& store, const redlock::Lock& lock, const std::stop_token& end) {
    std::cout << "holds the lock, fencing token " << lock.fencing_token() << std::endl;
    // Begin a batch only if it can end before the lock does. After a pause of the process, `end` fires late,
    // but remaining() is exact.
    for (; !end.stop_requested() && lock.remaining() > batch_time; pause(1s, end)) {
        // A pause within a batch can make it late even so. The fencing token stops its write.
        const auto batch = settle_batch(store, lock.fencing_token());
        if (batch) {
            std::cout << "settled batch " << *batch << std::endl;
        } else if (batch.error() == redlock::errc::fenced) {
            throw redlock::Error{batch.error()};
        } else {  // a standby would fare no better
            std::cerr << "a batch may have failed at the store: " + batch.error().message() + '\n';
        }
    }
    std::cout << "steps down" << std::endl;
}

int serve(const redlock::Settings& settings, const redlock::Endpoint& store) try {
    redlock::Redlock locks{settings};
    const auto work = [&](const redlock::Lock& lock, const std::stop_token& end) { lead(store, lock, end); };
    // A standby takes over at once after SIGTERM, and within the ttl after a crash.
    redlock::LeaderElection election{locks, "orders/42", work};
    election.run(redlock::stop_on_signals());
    return 0;
} catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
}

}  // namespace

int main() try {
    const auto settings = redlock::Settings::from_environment();
    const auto store = store_from_environment();
    static_cast<void>(signal(SIGPIPE, SIG_IGN));  // a closed connection must not kill the holder
    return serve(settings, store);
} catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 2;
}
