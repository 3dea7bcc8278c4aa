// SPDX-License-Identifier: Apache-2.0
// The scenarios whose timelines are in timelines/.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <ostream>
#include <string>

#include "sim/scenario.hpp"

namespace redlock::sim::scenarios {

using namespace std::chrono_literals;
using Steps = ScenarioClient::Steps;

inline constexpr std::uint32_t a = 0;
inline constexpr std::uint32_t b = 1;
inline constexpr std::uint32_t n1 = 0;
inline constexpr std::uint32_t n2 = 1;
inline constexpr std::uint32_t n3 = 2;
inline constexpr std::uint32_t n4 = 3;

// ---- client steps shared by several scenarios -------------------------------------------------------------

inline Steps hold_until_100(ScenarioClient& self) {
    const LockOptions how{.ttl = 1000ms};
    const SimLeasePtr lease = co_await self.lock(how);
    co_await self.until(100ms);
    co_return co_await self.unlock(lease);
}

inline Steps try_once(ScenarioClient& self) {
    const LockOptions how{.ttl = 1000ms};
    const SimLeasePtr lease = co_await self.lock(how);
    co_return lease != nullptr;
}

inline Steps wait_for_it(ScenarioClient& self) {
    const LockOptions how{.ttl = 1000ms, .wait = 5000ms};
    const SimLeasePtr lease = co_await self.lock(how);
    co_return lease != nullptr;
}

/// Sets delays so that n1 answers first, then n2, then n3.
inline void spread_out(Scenario& scenario, std::uint32_t client) {
    scenario.timeline().set_delay({client, n2}, 2ms);
    scenario.timeline().set_delay({client, n3}, 3ms);
}

// ---- one attempt ------------------------------------------------------------------------------------------

inline std::string clean_acquire() {
    Scenario scenario{
        R"(
A clean acquire and release. A asks all three nodes at once. One round trip later two have granted the lock,
so A holds it without waiting for the third. A message takes 1 ms to n1, 2 ms to n2 and 3 ms to n3.
)",
        {.clients = 1}};
    spread_out(scenario, a);
    scenario.start(0ms, a, hold_until_100);
    scenario.comment(0ms, "A reads the clock before it sends the first byte: the validity counts from here.");
    scenario.comment(0ms, "The proposal is A's wall clock in microseconds, shown as if it started at 1000.");
    scenario.comment(4ms, "Two of three nodes are a quorum, so A does not wait for n3.");
    scenario.comment(4ms, "Validity: 1000 ms of ttl, minus 4 elapsed, minus 12 for drift (1 % plus 2 ms).");
    scenario.comment(6ms, "A records the late vote too. All three nodes have the key.");
    scenario.comment(
        104ms, "A quorum confirmed the release. The counters stay, so the next fencing token is larger.");
    return scenario.run_until(200ms);
}

inline std::string split_vote() {
    Scenario scenario{
        R"(
A split vote. A is closer to n1 and n2, B to n3 and n4: each gets two of four nodes, but a quorum is three.
Both release their keys and wait a random time, here the same. After a split vote, a client first asks the
arbiter, a node chosen by hashing the resource, and asks the others only if the arbiter grants the lock. Both
ask the same arbiter, so one of them wins every node. (Notices are off, to keep this short.)
)",
        {.clients = 2, .nodes = 4, .notify = false}};
    for (const std::uint32_t node : {n3, n4}) scenario.timeline().set_delay({a, node}, 2ms);
    for (const std::uint32_t node : {n1, n2}) scenario.timeline().set_delay({b, node}, 2ms);
    scenario.start(0ms, a, wait_for_it);
    scenario.start(0ms, b, wait_for_it);
    scenario.comment(4ms,
                     "Two grants and two denials: three grants are impossible. Both release on all nodes.");
    scenario.comment(17ms, "Both wait 12.5 ms, half of the maximum of 25. The arbiter is n1 for both.");
    scenario.comment(21ms,
                     "The arbiter denied B, so B asks no other node. A won the arbiter and asks the rest.");
    return scenario.run_until(30ms);
}

inline std::string tie_break() {
    Scenario scenario{
        R"(
A tie-break. A and B try once at the same moment, and each gets two of four nodes. Neither has a quorum, so
both release their keys. The client that won the arbiter (n1) asks all nodes again; the other only probes
until it sees a holder.
)",
        {.clients = 2, .nodes = 4, .notify = false}};
    for (const std::uint32_t node : {n3, n4}) scenario.timeline().set_delay({a, node}, 2ms);
    for (const std::uint32_t node : {n1, n2}) scenario.timeline().set_delay({b, node}, 2ms);
    scenario.start(0ms, a, try_once);
    scenario.start(0ms, b, try_once);
    return scenario.run_until(30ms);
}

inline std::string late_set() {
    Scenario scenario{
        R"(
A late SET is undone. The requests to n2 and n3 are delayed, so the attempt fails, and the SETs run long
after A has given up. A sends the release to all nodes, including those that have not answered. It uses the
same connections, so each node runs it after the SET. No orphaned key remains, and B does not have to wait
for a ttl to run out.
)",
        {.clients = 2}};
    const auto set_delay = [&](milliseconds delay) {
        scenario.timeline().set_delay({a, n2}, delay);
        scenario.timeline().set_delay({a, n3}, delay);
    };
    scenario.at(0ms, "messages from A to n2 and n3 take 150 ms", [&] { set_delay(150ms); });
    scenario.start(0ms, a, try_once);
    scenario.at(100ms, "messages take 1 ms again", [&] { set_delay(1ms); });
    scenario.start(250ms, b, try_once);
    scenario.comment(50ms, "The attempt reaches node_timeout. The release goes to n2 and n3 too.");
    scenario.comment(151ms, "Too late: nobody holds token-1.");
    scenario.comment(201ms, "The late SETs have been undone.");
    return scenario.run_until(300ms);
}

inline std::string commit_round() {
    Scenario scenario{
        R"(
A commit: the second round trip that a fencing token may need. The nodes' counters differ, because earlier
acquisitions reached only some of them, so no quorum returns the same number. A takes the largest number and
writes it back. A holds the lock once a quorum of counters has that number. A message takes 1 ms to n1, 2 ms
to n2 and 3 ms to n3.
)",
        {.clients = 1}};
    spread_out(scenario, a);
    scenario.set_counter(n1, 9000);
    scenario.set_counter(n2, 5000);
    scenario.start(0ms, a, hold_until_100);
    scenario.comment(0ms, "The counters are 9000 on n1 and 5000 on n2; n3 has none.");
    scenario.comment(4ms, "A quorum granted the lock, with different numbers. The largest is 9001, from n1.");
    scenario.comment(
        8ms, "n1 and n2 have 9001. The next holder's quorum includes one of them, so its token is larger.");
    return scenario.run_until(50ms);
}

inline Steps hold_until_400(ScenarioClient& self) {
    const LockOptions how{.ttl = 1000ms};
    const SimLeasePtr lease = co_await self.lock(how);
    co_await self.until(400ms);
    co_return co_await self.unlock(lease);
}

inline Steps try_at_100_and_at_1200(ScenarioClient& self) {
    const LockOptions how{.ttl = 1000ms};
    const SimLeasePtr first = co_await self.lock(how);
    co_await self.until(1200ms);
    const SimLeasePtr second = co_await self.lock(how);
    co_return !first && second;
}

inline std::string restart_in_quarantine() {
    Scenario scenario{
        R"(
A restart with quarantine. A holds the lock on n1 and n2. Then n1 restarts and loses the key, so n1 and n3
could make B a second holder. With restart_quarantine = 1000 ms, a restarted node does not vote on acquires
for that time. By then, no holder is told that it owns a lock that the node has forgotten.
)",
        {.clients = 2, .quarantine = 1000ms, .node_timeout = 8ms}};
    scenario.timeline().set_delay({b, n2}, 2ms);
    scenario.at(0ms, "nothing gets through from A to n3", [&] {
        scenario.network().links().block(std::uint64_t{1} << n3, Scenario::instant_of(250ms));
    });
    scenario.start(0ms, a, hold_until_400);
    scenario.at(50ms, "n1 crashes and loses its data", [&] {
        scenario.network().crash(n1);
        scenario.node(n1).redis().store().forget_all();
    });
    scenario.at(60ms, "n1 is back, empty", [&] { scenario.node(n1).come_back(); });
    scenario.start(100ms, b, try_at_100_and_at_1200);
    scenario.at(250ms, "A gets through to n3 again", {});
    scenario.comment(104ms, "n1's yes does not count: its mark is new. B counts the quarantine from 104.");
    scenario.comment(108ms,
                     "B sees no holder on a quorum, so it probes until its node_timeout of 8 ms ends.");
    scenario.comment(251ms, "A's SET to n3 had been in flight since 0.");
    scenario.comment(1204ms, "The quarantine ended at 1104, so n1 votes again.");
    return scenario.run_until(1250ms);
}

// ---- waiting ----------------------------------------------------------------------------------------------

inline std::string waiter_notified() {
    Scenario scenario{
        R"(
A release notifies a waiter. B finds the lock held, subscribes to its own channel on each node, and joins the
queue there. The release deletes the key and sends a notice to the first waiter. B has the lock two round
trips after A started to unlock, without polling.
)",
        {.clients = 2}};
    scenario.start(0ms, a, hold_until_100);
    scenario.start(20ms, b, wait_for_it);
    scenario.comment(22ms, "B releases at once, in case a late grant leaves a key behind, and subscribes.");
    scenario.comment(27ms,
                     "B waits. In case a notice is lost, it would check after 250 ms and when the ttl ends.");
    scenario.comment(102ms, "Notified by a quorum of the nodes, B tries at once.");
    return scenario.run_until(150ms);
}

inline Steps hold_for_good(ScenarioClient& self) {
    const LockOptions how{.ttl = 300ms};
    const SimLeasePtr lease = co_await self.lock(how);
    co_return lease != nullptr;
}

inline std::string holder_dies() {
    Scenario scenario{
        R"(
A holder dies, so there is no release and no notice: the key expires on each node. The nodes have reported
the remaining ttl to the waiter B, which tries again as soon as that time has passed.
)",
        {.clients = 2}};
    scenario.start(0ms, a, hold_for_good);
    scenario.start(100ms, b, wait_for_it);
    scenario.at(150ms, "A's process is killed", [&] { scenario.client(a).crash(); });
    scenario.comment(107ms, "The nodes report 195 ms. B counts from 105, adds 2 ms, and waits until 302.");
    scenario.comment(304ms, "A's key expired at 301. Its validity, which allows for drift, ended at 295.");
    return scenario.run_until(350ms);
}

// ---- a lease and its end ----------------------------------------------------------------------------------

inline Steps renew_until_400(ScenarioClient& self) {
    const LockOptions how{.ttl = 300ms, .renew = true};
    const SimLeasePtr lease = co_await self.lock(how);
    co_await self.until(400ms);
    co_return co_await self.unlock(lease);
}

inline std::string renewal_over_hung_node() {
    Scenario scenario{
        R"(
Renewal while a node hangs. A renews whenever a third of the validity is used up. A quorum is enough, so n2,
which hangs for a while, neither delays a renewal nor ends the lease. When n2 resumes, it runs everything
that it was sent, in order.
)",
        {.clients = 1}};
    scenario.start(0ms, a, renew_until_400);
    scenario.at(60ms, "n2 hangs", [&] { scenario.node(n2).hang(Scenario::instant_of(250ms)); });
    scenario.at(250ms, "n2 resumes", {});
    scenario.comment(
        102ms, "n1 and n3 are a quorum. The validity counts from before the send: 99.7 + 300 - 5 for drift.");
    scenario.comment(251ms, "A records the late answers, which change nothing.");
    scenario.comment(402ms,
                     "The renewal in flight at 400 has no effect: each node ran it before the release.");
    return scenario.run_until(450ms);
}

inline Steps extend_twice_at(ScenarioClient& self, milliseconds ttl, milliseconds first,
                             milliseconds second) {
    const LockOptions how{.ttl = ttl};
    const SimLeasePtr lease = co_await self.lock(how);
    co_await self.until(first);
    co_await self.extend(lease, ttl);
    co_await self.until(second);
    co_return co_await self.extend(lease, ttl);
}

inline Steps extend_at_200_and_400(ScenarioClient& self) {
    return extend_twice_at(self, 1000ms, 200ms, 400ms);
}

inline std::string key_restore() {
    Scenario scenario{
        R"(
A minority loses the key, and the holder restores it. The extension finds the key missing on n2, succeeds on
n1 and n3, and then stores it on n2 again. This is allowed only if a quorum has held the key without a gap.
If a quorum has lost the key, the lease is lost; it is never silently reacquired.
)",
        {.clients = 1}};
    scenario.start(0ms, a, extend_at_200_and_400);
    scenario.at(100ms, "the key on n2 is deleted", [&] { scenario.run_at(n2, {"DEL", "orders/42"}); });
    scenario.comment(202ms, "A missing key is not a yes: n2 did not count in this extension.");
    scenario.comment(402ms, "n2 counts again.");
    return scenario.run_until(450ms);
}

inline Steps renew_until_300(ScenarioClient& self) {
    const LockOptions how{.ttl = 600ms, .renew = true};
    const SimLeasePtr lease = co_await self.lock(how);
    co_await self.until(300ms);
    co_return co_await self.unlock(lease);
}

inline std::string lease_lost() {
    Scenario scenario{
        R"(
A lease is lost. An operator deletes the key on two of three nodes, and B gets the lock while A is still
working. A finds out when a quorum denies its next renewal, long before its validity would end. Until then
only fencing tokens help: the protected resource refuses 1000 once it has seen 61000.
)",
        {.clients = 2}};
    scenario.start(0ms, a, renew_until_300);
    scenario.at(50ms, "an operator deletes the key on n1 and n2", [&] {
        scenario.run_at(n1, {"DEL", "orders/42"});
        scenario.run_at(n2, {"DEL", "orders/42"});
    });
    scenario.start(60ms, b, try_once);
    scenario.comment(62ms, "Both believe that they hold the lock. B has the larger fencing token.");
    scenario.comment(201ms,
                     "Two of three nodes deny it. Otherwise lost() would trigger at 592, on A's own clock.");
    scenario.comment(302ms, "The release deletes only A's keys: token-2 stays.");
    return scenario.run_until(350ms);
}

inline Steps extend_at_1500_and_3000(ScenarioClient& self) {
    return extend_twice_at(self, 10s, 1500ms, 3000ms);
}

inline std::string clock_jumps() {
    Scenario scenario{
        R"(
The nodes' clocks jump while A holds the lock. About once a second, A sends TIME before a request (not
shown), so it learns that n1's clock was set before it counts n1's vote. The key may have expired early on
n1, so n1 does not count in this extension. n2 and n3 are a quorum. After that n1 counts again, so the lock
also outlasts a jump of n2's clock.
)",
        {.clients = 1}};
    scenario.start(0ms, a, extend_at_1500_and_3000);
    const auto ahead = [&](std::size_t node) {
        return [&scenario, node] { scenario.node(node).set_clock_by(std::chrono::seconds{5}); };
    };
    scenario.at(700ms, "n1's clock is set 5 s ahead", ahead(n1));
    scenario.at(2200ms, "n2's clock is set 5 s ahead", ahead(n2));
    scenario.comment(1502ms, "n1 said yes, but its vote does not count.");
    scenario.comment(
        3002ms, "This time n2 does not count. If both had jumped at once, the old deadline would stand.");
    return scenario.run_until(3100ms);
}

// ---- all scenarios, in reading order ----------------------------------------------------------------------

struct NamedScenario {
    const char* name;
    std::string (*timeline)();

    friend std::ostream& operator<<(std::ostream& out, const NamedScenario& scenario) {
        return out << scenario.name;
    }
};

inline constexpr std::array all{
    NamedScenario{"clean_acquire", clean_acquire},
    NamedScenario{"commit_round", commit_round},
    NamedScenario{"late_set", late_set},
    NamedScenario{"split_vote", split_vote},
    NamedScenario{"tie_break", tie_break},
    NamedScenario{"waiter_notified", waiter_notified},
    NamedScenario{"holder_dies", holder_dies},
    NamedScenario{"renewal_over_hung_node", renewal_over_hung_node},
    NamedScenario{"key_restore", key_restore},
    NamedScenario{"lease_lost", lease_lost},
    NamedScenario{"restart_in_quarantine", restart_in_quarantine},
    NamedScenario{"clock_jumps", clock_jumps},
};

}  // namespace redlock::sim::scenarios
