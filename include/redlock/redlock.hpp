// SPDX-License-Identifier: Apache-2.0
// Redlock: mutual exclusion between processes over one or more independent Redis or Valkey masters (the
// nodes). With several, "Redis" stands for a majority of them, the quorum.
//
// Construct one Redlock, and share it between your threads. It connects on first use. The code below needs
// <iostream> and `using namespace std::chrono_literals;`.
//
//     redlock::Redlock locks{"redis://10.0.0.1"};
//
// try_lock() asks once. The lock is released at the end of its scope, or expires after its ttl (time to live)
// if that comes first.
//
//     if (auto lock = locks.try_lock("reports/daily", 5s)) std::cout << "ours for almost 5 s\n";
//
// lock() can wait for another holder, and renew the lock in the background until it is released.
//
//     auto lock = locks.lock("orders/42", {.ttl = 10s, .wait = 2s, .renew = true});
//
// If renewals keep failing, the lock is lost, so test owns_lock() before each piece of work. A process may
// still be paused after that test. So send the fencing token, which grows with each holder, with every write.
// Your database can then refuse a token that is smaller than the largest it has seen.
//
//     for (int step = 0; lock && step < 3 && lock->owns_lock(); ++step)
//         std::cout << "writes with the fencing token " << lock->fencing_token() << '\n';
//
// Both calls return a Result, even if the network fails. If you prefer exceptions, call its value().
//
//     if (!lock && lock.error() == redlock::errc::contended) std::cout << "another client has it\n";
//     else if (!lock) std::cerr << lock.error().message() << '\n';
//
// docs/reference/api.md lists all calls. This header includes interface.hpp (Redlock), lock.hpp (Lock),
// options.hpp, resources.hpp (readers and permits) and result.hpp (errors); read those for details. A file
// that only uses a `Redlock&` compiles faster with interface.hpp alone. Include these headers for more:
// - production.hpp: settings from the environment or your configuration.
// - signals.hpp: a stop token that SIGTERM and SIGINT fire.
// - mutex.hpp, leader.hpp: mutexes for std::unique_lock and std::shared_lock, and leader election.
// - async.hpp, asio.hpp, boost_asio.hpp: calls for coroutines and for Asio.
// - fencing.hpp: checks of the fencing token for Redis, PostgreSQL, MySQL and your own process.
// - observer.hpp, prometheus.hpp, opentelemetry.hpp: logs, metrics and traces.
// - fmt.hpp, format.hpp: printing errors with fmt or std::format.
// - tls.hpp: encrypted connections.
// - will.hpp: releasing the locks of a crashed process at once.
// - shards.hpp: spreading locks over several sets of nodes.
// - testing.hpp: nodes in memory, for your tests.
#pragma once

#include "redlock/interface.hpp"

#ifndef REDLOCK_COMPILED
#include "redlock/detail/api/binding.hpp"
#include "redlock/detail/client/client.hpp"
#endif
