// SPDX-License-Identifier: Apache-2.0
// A program written against 0.3.0 (commit a76b7b8). Never edit it: if it fails, fix the library.
// It uses the public names that 0.3 added to the module; release_0_3_components.cpp and
// release_0_3_opentelemetry.cpp use the rest. Its argument is the URI of an empty node.
#include <atomic>
#include <chrono>
#include <coroutine>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

#if defined(IMPORT_REDLOCK)
import redlock;
#elif defined(INCLUDE_SINGLE_HEADER)
#include "redlock.hpp"
#else
#include <redlock/async.hpp>
#include <redlock/fencing.hpp>
#include <redlock/fwd.hpp>
#include <redlock/mutex.hpp>
#include <redlock/observer.hpp>
#include <redlock/redlock.hpp>
#include <redlock/resources.hpp>
#include <redlock/shards.hpp>
#endif
#ifndef IMPORT_REDLOCK
static_assert(REDLOCK_VERSION_MAJOR * 10'000 + REDLOCK_VERSION_MINOR * 100 + REDLOCK_VERSION_PATCH >= 300);
#endif

#define CHECK(...) ((__VA_ARGS__) ? void() : fail(__LINE__, #__VA_ARGS__))

namespace frozen {

using namespace redlock;  // NOLINT(google-build-using-namespace): the program is a list of its names
using namespace std::chrono_literals;
using Code = Finding::Code;
using Instant = std::chrono::steady_clock::time_point;

[[noreturn]] void fail(int line, const char* condition) {
    std::fprintf(stderr, "release_0_3.cpp:%d: %s\n", line, condition);
    std::_Exit(1);
}

void use(const auto&... /*unused*/) {}

void wait_until_set(const std::atomic<bool>& flag) {
    const Instant deadline = std::chrono::steady_clock::now() + 100s;
    while (!flag) {
        CHECK(std::chrono::steady_clock::now() < deadline);
        std::this_thread::sleep_for(1ms);
    }
}

constexpr bool counts_from(int next, auto... values) { return ((static_cast<int>(values) == next++) && ...); }

static_assert(counts_from(22, Code::certificate_expires, Code::tls_files_unusable, Code::other_list,
                          Code::slot_moving, Code::cluster_down, Code::seed_unusable, Code::lists_unknown));
static_assert(counts_from(3, AcquiredEvent::Way::joined) && counts_from(4, Endpoint::Scheme::cluster));
static_assert(to_string(Code::certificate_expires) == "certificate_expires" &&
              to_string(Code::tls_files_unusable) == "tls_files_unusable" &&
              to_string(Code::other_list) == "other_list" && to_string(Code::slot_moving) == "slot_moving" &&
              to_string(Code::cluster_down) == "cluster_down" &&
              to_string(Code::seed_unusable) == "seed_unusable" &&
              to_string(Code::lists_unknown) == "lists_unknown");
static_assert(to_string(AcquiredEvent::Way::granted) == "granted" &&
              to_string(AcquiredEvent::Way::passed_on) == "passed_on" &&
              to_string(AcquiredEvent::Way::adopted) == "adopted" &&
              to_string(AcquiredEvent::Way::joined) == "joined");
static_assert(Handoff::largest_fence == fencing_token_max);
static_assert(std::is_same_v<Shards::redlock_type, Redlock> && std::is_same_v<SharedMutex::lock_type, Lock>);

struct CallListener : Observer {
    void on_shared(const SharedEvent& /*event*/) override { has_shared = true; }

    std::atomic<bool> has_shared{false};
};

struct Listener : CallListener {
    [[nodiscard]] bool wants_status() const noexcept override { return true; }
    void on_status(const StatusEvent& /*event*/) override { has_status = true; }
    void on_other_list(const OtherListEvent& /*event*/) override {}
    void on_acquired(const AcquiredEvent& event) override {
        if (event.is_shared) has_reader = true;
    }
    [[nodiscard]] std::shared_ptr<Observer> observer_for_call() override { return of_calls; }

    const std::shared_ptr<CallListener> of_calls = std::make_shared<CallListener>();
    std::atomic<bool> has_status{false};
    std::atomic<bool> has_reader{false};
};

// Positional lists fail if a field is inserted; the names fail if one is renamed.
void use_options() {
    const Options o{1s,  0.02, 3ms, true,  1h,     "f",  "q",  4s,      false, 5ms,     {},   6s,   7ms,
                    8ms, 99,   10,  false, "name", "me", true, nullptr, {},    nullptr, 0.25, "my-"};
    o.validate();
    CHECK(o.poll_share > 0.2 && o.poll_share < 0.3 && o.meta_prefix == "my-");
    CHECK(Options::defaults().meta_prefix == "redlock-");  // it names keys that released clients read
    const LockOptions how{9s, forever, true, 1h, std::stop_token{}, 4s, 5s};
    CHECK(how.at_least == 5s);
    const Options named{.poll_share = 0, .meta_prefix = ""};
    named.validate();
}

void use_events() {
    const ResourceEvent read{Event{}, {}, true};
    const SharedEvent change{read, 1us, 2};
    CHECK(change.is_shared && change.took == 1us && change.fencing_token == 2);
    const OtherListEvent list{NodeEvent{}, "them", 5, true};
    CHECK(list.client == "them" && list.node_count == 5 && list.allows_two_holders);
    const StatusEvent status{Event{}, {StatusEvent::Node{"n", true, Instant{1s}, 2us, Instant{3s}}}, 4us};
    const StatusEvent::Node& n = status.nodes.at(0);
    CHECK(n.endpoint == "n" && n.is_up && n.quarantined_until == Instant{1s} &&
          n.clock_offset.value() == 2us);
    CHECK(n.clock_read_at == Instant{3s} && status.oldest_lock_age == 4us);
}

void use_reports() {
    const std::uint16_t slot = 7;
    const NodeStatus s{"n", NodeStatus::State::up, NodeStatus::Role::master, "", 1ms, 2us, 3, 4, "", "m:1", 6,
                       slot};
    CHECK(s.master == "m:1" && s.epoch.value() == 6 && s.slot.value() == slot);
    const CheckReport::Node c{"n", true, "Redis", "7", 1us, 2us, 3us, "m:1", 6, slot, 8ms};
    CHECK(c.master == "m:1" && c.epoch.value() == 6 && c.slot.value() == slot && c.quarantine == 8ms);
    const Inspection::Node node{NodeReport{}, "readers", "", 1ms, 2, 3};
    const Inspection seen{Inspection::State::held, "readers", "", 1ms, {node}, 4};
    CHECK(node.readers == 3 && seen.readers == 4);
    const Handoff handoff{{"a"}, Token::parse("t"), {1}, 2ms, {true}};
    CHECK(handoff.shared.at(0));
    Failure failure{errc::contended};
    failure.set_split(true);
    CHECK(failure.is_split());
}

void use_resources() {
    const ResourceAccess access{"a", true};
    CHECK(access.name == "a" && access.is_shared && shared("a").is_shared);
    const Resources one = access;
    const Resources list = {"a", shared("b")};
    const Resources range = std::vector<ResourceAccess>{access, {.name = "b", .is_shared = false}};
    CHECK(one.is_shared(0) && !list.is_shared(0) && list.is_shared(1));
    CHECK(range.is_shared(0) && !range.is_shared(1) && range.names().size() == 2);
    CHECK(!one.permits() && one_of("a", 4).permits().value() == 4);
}

// None of these connects.
void use_clusters() {
    const Endpoint cluster{"redis+cluster://127.0.0.1:1,127.0.0.1:2/locks"};
    CHECK(cluster.scheme() == Endpoint::Scheme::cluster && cluster.tag() == "locks");
    CHECK(cluster.seeds().at(1) == Endpoint::Seed{.host = "127.0.0.1", .port = 2});
    CHECK(cluster.with_tag("other").tag() == "other" &&
          Endpoint{"rediss+cluster://127.0.0.1:1/t"}.uses_tls());
    CHECK(Endpoint{"VALKEY://127.0.0.1:1"}.scheme() == Endpoint::Scheme::tcp);
    CHECK(Endpoint{"valkeys://127.0.0.1:1"}.uses_tls());

    Shards shards = Shards::over_tags({cluster}, 16, {.restart_quarantine = 20s});
    CHECK(shards.size() == 16 && shards.name(3) == "locks-3");
    // The mapping is the same in every release.
    CHECK(shards.place("orders/42").value().resources.names().at(0) == "{locks-7}orders/42");
    CHECK(shards.place("orders/43").value().index == 4);
    CHECK(shards.place({"{order 7}/items", "{order 7}/bill"}).value().index == 8);
    CHECK(shards.place({"a", "b"}).error() == errc::invalid_argument);
    // A cluster needs a quarantine, so the default options only have to compile.
    use([&] { return Shards::over_tags({cluster}, 16); });

    const std::vector<Shard> sets{{"one", "unix:///a"}, {.name = "two", .nodes = "unix:///b"}};
    CHECK(sets.at(0).name == "one" && sets.at(0).nodes.list().size() == 1);
    shards = Shards{sets};
    Shards moved{std::move(shards)};
    const Shards::Place place{1, moved[1], "a"};
    CHECK(place.index == 1 && &place.locks == &moved[1] && place.resources.names().at(0) == "a");
}

void use_fences() {
    FenceGuard guard;
    CHECK(guard.admit("a", 2) && guard.read("a", 4, [] { return 7; }).value() == 7);
    CHECK(guard.read("a", 3, [] {}) && guard.read("a", 1, [] {}).error() == errc::fenced);
    CHECK(guard.admit("a", 3).error() == errc::fenced);
    CHECK(fence_side_key("f") == "{f}:redlock-written" && fence_side_key("{t}f") == "{t}f::redlock-written");
    CHECK(fenced_read_script("return 1").find(read_fence_prologue) != std::string::npos);
    CHECK(fenced_read_eval("f", 1, LuaScript{.body = "return 1"}).at(0) == "EVAL");
    CHECK(fenced_read_command("f", 1, {"GET", "k"}).at(0) == "EVAL");
    CHECK(!postgres_read_setup.empty() && !postgres_read_begin.empty() && !postgres_read_check.empty());
}

void use_readers(Redlock& locks) {
    Lock lock = locks.try_lock({shared("a"), "b"}, 10min).value();
    CHECK(!lock.is_shared() && lock.is_shared("a") && !lock.is_shared("b") && !lock.permit());
    const Handoff handoff = Handoff::parse(lock.detach().str());
    CHECK(handoff.shared == std::vector<bool>{true, false});
    lock = locks.adopt(handoff, 10min).value();
    const std::uint64_t written = lock.fencing_token("b");
    CHECK(lock.share() && lock.is_shared() && lock.fencing_token("b") > written);

    const Lock beside = locks.lock(shared("b"), {.ttl = 10min}).value();
    CHECK(beside.is_shared() && locks.try_lock("b", 10min).error() == errc::contended);
    const Inspection seen = locks.inspect("b").value();
    CHECK(seen.holder == "readers" && seen.readers > 0 && seen.nodes.at(0).readers > 0);

    const Executor at_once = [](const std::function<void()>& work) { work(); };
    lock = locks.try_lock("c", 10min).value();
    CHECK(sync_wait(lock.async_share()) && lock.is_shared());
    lock = locks.try_lock("d", 10min).value();
    CHECK(sync_wait(lock.async_share(AsyncOptions{.executor = at_once})) && lock.is_shared());
    locks.run_for(std::chrono::duration<double>{0.001});
}

void use_permits_and_minimum(Redlock& locks) {
    const Lock first = locks.try_lock(one_of("pool", 2), 10min).value();
    const Lock second = locks.lock(one_of("pool", 2), {.ttl = 10min, .wait = 60s}).value();
    CHECK(first.permit().value() + second.permit().value() == 1);
    CHECK(first.resource() == (first.permit().value() == 0 ? "pool/0" : "pool/1"));
    CHECK(locks.try_lock(one_of("pool", 2), 10min).error() == errc::contended);

    Lock job = locks.lock("job", {.ttl = 1h, .at_least = 30min}).value();
    CHECK(job.unlock() && locks.try_lock("job", 10min).error() == errc::contended);
}

template <class T, class C>
void use_shared_mutex(BasicRedlock<T, C>& locks) {
    static_assert(std::is_same_v<BasicSharedMutex<T, C>, SharedMutex>);
    SharedMutex mutex{locks, "mutex", {.ttl = 10min}};
    SharedMutex other{locks, "mutex"};
    mutex.lock();
    CHECK(!mutex.held().is_shared());
    CHECK(!other.try_lock_shared() && other.last_failure().value() == errc::contended);
    mutex.unlock();
    {
        const std::shared_lock reading{mutex};
        CHECK(mutex.held().is_shared() && !other.try_lock());
    }
    mutex.lock_shared();
    mutex.unlock_shared();
    CHECK(mutex.try_lock_shared_for(60s));
    mutex.unlock_shared();
    CHECK(mutex.try_lock_shared_until(std::chrono::steady_clock::now() + 60s));
    mutex.unlock_shared();
    CHECK(mutex.try_lock_for(60s));
    mutex.unlock();
    CHECK(mutex.try_lock_until(std::chrono::steady_clock::now() + 60s));
    mutex.unlock();
}

Task<> await_shards(Shards& shards, std::stop_source& done) {
    const LockOptions how{.ttl = 10min};
    const AsyncOptions options{};
    auto lock = co_await shards.async_try_lock("async/a", 10min);
    const Handoff first = lock.value().detach();
    lock = co_await shards.async_adopt(first, how);
    CHECK(lock.has_value());
    lock = co_await shards.async_try_lock("async/b", 10min, options);
    const Handoff second = lock.value().detach();
    lock = co_await shards.async_adopt(second, how, options);
    CHECK(lock.has_value());
    lock = co_await shards.async_lock("async/c", how, options);
    CHECK(lock.has_value());
    // The default ttl may be too short for a stalled machine, so this call is never awaited.
    use(shards.async_lock("async/d"));
    done.request_stop();
}

void use_shards(const std::string& node, const Options& options) {
    Shards shards{std::vector<Shard>{{"only", node}}, options};
    Lock lock = shards.try_lock("shards/a", 10min).value();
    CHECK(shards.inspect("shards/a").value().state == Inspection::State::held);
    CHECK(shards.lock("shards/a").error() == errc::contended);
    lock = shards.adopt(lock.detach(), {.ttl = 10min}).value();
    lock = shards.lock("shards/b", {.ttl = 10min}).value();
    CHECK(lock.unlock() && shards.check().value().nodes.size() == 1);
    std::stop_source done;
    spawn(await_shards(shards, done));
    shards.run(done.get_token());
    shards.run_for(1ms);
}

void use_everything(const std::string& node) {
    use_options();
    use_events();
    use_reports();
    use_resources();
    use_clusters();
    use_fences();
    Options options{.node_timeout = 20s, .connect_timeout = 20s};
    use_shards(node, options);

    const auto listener = std::make_shared<Listener>();
    options.observer = combine_observers({listener, nullptr});
    Redlock locks{node, options};
    use_readers(locks);
    use_permits_and_minimum(locks);
    use_shared_mutex(locks);
    wait_until_set(listener->has_reader);
    wait_until_set(listener->has_shared);
    wait_until_set(listener->of_calls->has_shared);
    wait_until_set(listener->has_status);
}

}  // namespace frozen

int main(int argc, char** argv) {
    if (argc != 2) return 2;
    frozen::use_everything(argv[1]);
}
