// SPDX-License-Identifier: Apache-2.0
// Takes a writer, readers and a permit through one fault, so that they share the servers and the waiting.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <future>
#include <string>
#include <vector>

#include "integration/fixture.hpp"

namespace redlock::test {

struct LockKind {
    std::string key;  // on the nodes; it also names the kind in messages
    Resources resources;
    Resources rival;  // cannot be held beside `resources`
};

// Each kind has a resource of its own.
[[nodiscard]] inline std::vector<LockKind> every_kind(const std::string& prefix = {}) {
    const Resources pool = one_of(prefix + "permit", 1);
    return {{prefix + "writer", prefix + "writer", prefix + "writer"},
            {prefix + "reader", shared(prefix + "reader"), prefix + "reader"},
            {prefix + "permit/0", pool, pool}};
}

// Calls `work` for all kinds at once, each on its own thread.
template <class Work>
void for_every_kind_at_once(const Work& work, const std::string& prefix = {}) {
    std::vector<std::future<void>> calls;
    for (const LockKind& kind : every_kind(prefix)) {
        calls.push_back(std::async(std::launch::async, [&work, kind] {
            SCOPED_TRACE(kind.key);
            work(kind);
        }));
    }
    for (auto& call : calls) call.get();
}

struct HeldKind : LockKind {
    Lock lock;
};

// Holds a lock of each kind, and two readers of one more resource, because the nodes store a sole reader in
// another form. Throws if a lock is not granted.
[[nodiscard]] inline std::vector<HeldKind> hold_every_kind(Redlock& locks, LockOptions how = {.ttl = 60s},
                                                           const std::string& prefix = {}) {
    std::vector<HeldKind> all;
    const auto hold = [&](const LockKind& kind) {
        all.push_back({kind, locks.lock(kind.resources, how).value()});
    };
    for (const LockKind& kind : every_kind(prefix)) hold(kind);
    const std::string key = prefix + "readers";
    how.at_least = 1ms;  // keeps the second from joining the lease of the first
    for (int i = 0; i < 2; ++i) hold({key, shared(key), key});
    return all;
}

// Returns true if the node has the lock's token. The resource must have no hash tag.
[[nodiscard]] inline bool has_token(RedisServer& node, const Lock& lock) {
    const std::string key{lock.resource()};
    const std::string token{lock.token().str()};
    const std::string value = node.get(key).value_or("");
    if (!lock.is_shared()) return value == token;
    return value.starts_with("redlock:readers ") &&
           (value.ends_with(token) ||
            node.query({"ZSCORE", "{" + key + "}:redlock-readers", token}).optional_text().has_value());
}

// Counts the reachable nodes that have the lock's token.
[[nodiscard]] inline std::size_t nodes_with(Cluster& cluster, const Lock& lock) {
    std::size_t count = 0;
    for (RedisServer& node : cluster) count += node.reachable() && has_token(node, lock) ? 1 : 0;
    return count;
}

// Waits until each of the locks is on exactly that many nodes.
[[nodiscard]] inline testing::AssertionResult come_to_be_on(std::size_t count, Cluster& cluster,
                                                            const std::vector<HeldKind>& all) {
    for (const HeldKind& held : all) {
        if (!eventually(patience, [&] { return nodes_with(cluster, held.lock) == count; }))
            return testing::AssertionFailure()
                   << held.key << " is on " << nodes_with(cluster, held.lock) << " nodes";
    }
    return testing::AssertionSuccess();
}

[[nodiscard]] inline testing::AssertionResult extend_all(std::vector<HeldKind>& all,
                                                         std::chrono::milliseconds ttl = 60s) {
    std::string failures;
    for (HeldKind& held : all) {
        if (const auto done = held.lock.extend(ttl); !done) failures += done.error().message() + "\n";
    }
    return failures.empty() ? testing::AssertionSuccess() : testing::AssertionFailure() << failures;
}

[[nodiscard]] inline testing::AssertionResult unlock_all(std::vector<HeldKind>& all) {
    std::string failures;
    for (HeldKind& held : all) {
        if (const auto done = held.lock.unlock(); !done) failures += done.error().message() + "\n";
    }
    return failures.empty() ? testing::AssertionSuccess() : testing::AssertionFailure() << failures;
}

}  // namespace redlock::test
