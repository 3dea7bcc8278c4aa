// SPDX-License-Identifier: Apache-2.0
// A program that follows the manual of 0.7.0 (commit 8973445e). Never edit it: if it fails, fix the library.
// Its argument is the unix:// URI of an empty node. These macros select what it uses:
//
//   IMPORT_REDLOCK            the module in place of the headers, and no optional header
//   INCLUDE_SINGLE_HEADER     the single header in place of the headers, and no optional header
//   WITHOUT_OPTIONAL_HEADERS  no settings, signals, wills, test nodes or formatters
//   WITH_ASIO, WITH_FMT, WITH_HIREDIS, WITH_OPENTELEMETRY, WITH_PROMETHEUS, WITH_TLS
//                             also the header that needs this library
//
// It sets each option on which a check depends, so it does not pin the defaults.
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <coroutine>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <span>
#include <sstream>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

#if (defined(IMPORT_REDLOCK) || defined(INCLUDE_SINGLE_HEADER)) && !defined(WITHOUT_OPTIONAL_HEADERS)
#define WITHOUT_OPTIONAL_HEADERS
#endif

#if defined(IMPORT_REDLOCK)
import redlock;
#elif defined(INCLUDE_SINGLE_HEADER)
#include "redlock.hpp"
#else
#include <redlock/async.hpp>
#include <redlock/check.hpp>
#include <redlock/clock.hpp>
#include <redlock/endpoint.hpp>
#include <redlock/events.hpp>
#include <redlock/fencing.hpp>
#include <redlock/fwd.hpp>
#include <redlock/handoff.hpp>
#include <redlock/inspect.hpp>
#include <redlock/interface.hpp>
#include <redlock/leader.hpp>
#include <redlock/lock.hpp>
#include <redlock/mutex.hpp>
#include <redlock/node_status.hpp>
#include <redlock/observer.hpp>
#include <redlock/options.hpp>
#include <redlock/redlock.hpp>
#include <redlock/resources.hpp>
#include <redlock/result.hpp>
#include <redlock/shards.hpp>
#include <redlock/task.hpp>
#include <redlock/token.hpp>
#include <redlock/version.hpp>
#endif

#if !defined(WITHOUT_OPTIONAL_HEADERS) || defined(WITH_TLS)
#include <redlock/production.hpp>
#endif

#ifndef WITHOUT_OPTIONAL_HEADERS
#include <format>

#include <redlock/format.hpp>
#include <redlock/signals.hpp>
#include <redlock/testing.hpp>
#include <redlock/will.hpp>
#endif

#ifdef WITH_ASIO
#include <asio/io_context.hpp>

#include <redlock/asio.hpp>
#endif

#ifdef WITH_FMT
#include <fmt/format.h>

#include <redlock/fmt.hpp>
#endif

#ifdef WITH_HIREDIS
#include <redlock/hiredis/fenced.hpp>
#endif

#ifdef WITH_OPENTELEMETRY
#include <opentelemetry/trace/provider.h>

#include <redlock/opentelemetry.hpp>
#endif

#ifdef WITH_PROMETHEUS
#include <redlock/prometheus.hpp>
#endif

#ifdef WITH_TLS
#include <redlock/tls.hpp>
#endif

#ifndef IMPORT_REDLOCK
static_assert(REDLOCK_VERSION_MAJOR > 0 || REDLOCK_VERSION_MINOR >= 7);
static_assert(REDLOCK_VERSION_PATCH >= 0 && !std::string_view{REDLOCK_VERSION}.empty());
#endif

#define CHECK(...) ((__VA_ARGS__) ? void() : fail(__LINE__, #__VA_ARGS__))

namespace frozen {

using namespace redlock;  // NOLINT(google-build-using-namespace): the program is a list of its names
using namespace std::chrono_literals;

[[noreturn]] void fail(int line, const char* condition) {
    std::fprintf(stderr, "release_0_7.cpp:%d: not so: %s\n", line, condition);
    std::_Exit(1);
}

void use(const auto&... /*unused*/) {}

template <class Exception = std::invalid_argument>
bool throws(const auto& call) {
    try {
        static_cast<void>(call());
    } catch (const Exception&) {
        return true;
    }
    return false;
}

// For a new server on a machine that may stall.
Options patient() {
    return {.node_timeout = 20s,
            .restart_quarantine = 0ms,
            .connect_timeout = 20s,
            .owner = "me",
            .quorum_timeout = 20s};
}

constexpr std::chrono::milliseconds ttl = 10min;

void use_options() {
    const CredentialsFunction login = [](const Endpoint& /*node*/) {
        return Credentials{.user = "locks", .password = "secret"};
    };
    const RetryPolicy retry{
        .base = 1ms,
        .cap = 2ms,
        .multiplier = 1.5,
        .max_attempts = 3,
        .decide = [](std::uint32_t /*attempts*/, const Failure& /*last*/) { return std::optional{4ms}; }};
    retry.validate();
    // A brace list names the fields in the header's order.
    Options options{.node_timeout = 1s,
                    .drift_factor = 0.02,
                    .drift_floor = 3ms,
                    .fencing = true,
                    .fence_ttl = 1h,
                    .fence_suffix = "fence",
                    .queue_suffix = "queue",
                    .restart_quarantine = 40s,
                    .notify = false,
                    .pass_limit = 5ms,
                    .retry = retry,
                    .connect_timeout = 6s,
                    .reconnect_min = 7ms,
                    .reconnect_max = 8ms,
                    .backlog = 99,
                    .async_calls = 10,
                    .io_thread = false,
                    .client_name = "orders",
                    .owner = "me",
                    .ask_nodes = true,
                    .tls = nullptr,
                    .credentials = login,
                    .observer = log_to([](Level /*level*/, std::string_view /*text*/) {}, Level::warning),
                    .poll_share = 0.25,
                    .meta_prefix = "my-",
                    .quorum_timeout = 2s,
                    .will = nullptr,
                    .watch_interval = 2s,
                    .close_timeout = 2s,
                    .watch_idle = true,
                    .sentinel_credentials = login,
                    .fail_on_wrong_login = true};
    options.validate();
    options.drift_factor = 2;
    CHECK(throws([&] { options.validate(); }));
    use(LockOptions{.ttl = 9s,
                    .wait = forever,
                    .renew = true,
                    .renew_limit = endless,
                    .stop = std::stop_token{},
                    .wait_unreachable = 4s,
                    .at_least = 5s});
}

// Nothing here connects.
void use_endpoints() {
    const Endpoint tcp{"rediss://user:secret@127.0.0.1:1/2"};
    CHECK(tcp.scheme() == Endpoint::Scheme::tls && tcp.uses_tls() && tcp.host() == "127.0.0.1");
    CHECK(tcp.port() == 1 && tcp.db() == 2 && tcp.user() == "user" && tcp.password() == "secret");
    CHECK(tcp.same_server(Endpoint{tcp.display()}) && tcp.display() == "rediss://127.0.0.1:1/2");
    CHECK(Endpoint{"unix:///node?db=3"}.path() == "/node" && !Endpoint{"valkey://127.0.0.1:1"}.uses_tls());
    const Endpoint group{"redis+sentinel://127.0.0.1:1/master"};
    CHECK(group.master_name() == "master");
    CHECK(group.sentinel_user().empty() && group.sentinel_password().empty());
    const Endpoint cluster{"redis+cluster://127.0.0.1:1,127.0.0.1:2/locks"};
    CHECK(cluster.tag() == "locks" && cluster.with_tag("other").tag() == "other");

    CHECK(Endpoints("unix:///a,unix:///b").list().size() == 2);
    CHECK(Endpoints{std::vector<std::string>{"unix:///a"}}.list().size() == 1);
    CHECK(throws([] { return Endpoints("unix:///a,unix:///a"); }));
    use([] { return Redlock{{"unix:///a", "unix:///b", "unix:///c"}}; });  // it only has to compile

    // All clients must map a name to the same shard.
    Shards shards = Shards::over_tags({cluster}, 16, {.restart_quarantine = 20s, .watch_interval = 0ms});
    CHECK(shards.size() == 16 && shards.name(3) == "locks-3");
    CHECK(shards.place("orders/42").value().resources.names()[0] == "{locks-7}orders/42");
    CHECK(shards.place({"{order 7}/items", "{order 7}/bill"}).value().index == 8);
    CHECK(shards.place({"a", "b"}).error() == errc::invalid_argument);
}

void use_results() {
    use(errc::contended, errc::unreachable, errc::too_slow, errc::cancelled, errc::lost, errc::unknown,
        errc::invalid_argument, errc::fenced);
    use(Vote::granted, Vote::denied, Vote::absent, Vote::timeout, Vote::unreachable, Vote::refused,
        Vote::quarantined, Vote::pending);
    CHECK(to_string(errc::too_slow) == "too_slow" && to_string(Vote::denied) == "denied");
    CHECK(to_string(Level::info) == "info");

    const Failure failure{errc::lost, "orders/42", {NodeReport{}}};
    CHECK(failure == errc::lost && failure.code() == errc::lost && failure.nodes().size() == 1);
    CHECK(!failure.is_split() && !failure.is_login_refused() && !failure.holder_remaining());
    const std::error_code code = failure;
    CHECK(code == errc::lost && code.category() == error_category());
    std::ostringstream text;
    text << failure << ' ' << errc::lost;
    CHECK(text.str() == failure.message() + " lost");

    const Result<std::string> good = std::string{"value"};
    const Result<std::string> bad = failure;
    CHECK(good && good.has_value() && *good == "value" && good->front() == 'v' && good.value() == "value");
    CHECK(!bad && bad.error() == errc::lost && throws<Error>([&] { return bad.value(); }));
    static_assert(std::is_base_of_v<std::system_error, Error>);
    const Error error{failure};
    CHECK(error.failure() == errc::lost && error.nodes().size() == 1 && error.code() == errc::lost);
}

void use_resources() {
    const ResourceAccess access = shared("a");
    const Resources list = {"b", access};
    const Resources range = std::vector<std::string>{"a", "b", "c"};
    CHECK(!list.is_shared(0) && list.is_shared(1) && range.names().size() == 3);
    CHECK(!list.permits() && one_of("a", 4).permits() == 4U);
}

void use_fences() {
    static_assert(fencing_token_max == 9'007'199'254'740'991);
    FenceGuard guard;
    CHECK(guard.apply("a", 2, [] { return 7; }).value() == 7 && guard.largest("a") == 2);
    CHECK(guard.read("a", 4, [] {}) && guard.read("a", 1, [] {}).error() == errc::fenced);
    CHECK(guard.admit("a", 3).error() == errc::fenced && guard.admit("a", 4));
    guard.forget("a");
    CHECK(guard.largest("a") == 0);

    const LuaScript script{.body = "return 1", .keys = {"key"}, .arguments = {"value"}};
    CHECK(fenced_eval("f", 1, script).at(0) == "EVAL" && fenced_read_eval("f", 1, script).at(0) == "EVAL");
    CHECK(fenced_command("f", 1, {"SET", "key", "value"}).at(0) == "EVAL");
    CHECK(fenced_read_command("f", 1, {"GET", "key"}).at(0) == "EVAL");
    CHECK(throws([] { return fenced_command("f", 0, {"DEL", "key"}); }));
    CHECK(fenced_script("return 1").ends_with("return 1") && !fenced_read_script("return 1").empty());
    CHECK(fence_side_key("f") == "{f}:redlock-written");
    for (const std::string_view text :
         {fence_prologue, read_fence_prologue, postgres_fence_table, postgres_fence, postgres_read_setup,
          postgres_read_begin, postgres_read_check, mysql_fence_table, mysql_fence_record, mysql_fence_check,
          mysql_idle_limit, mysql_idle_limit_reset})
        CHECK(!text.empty());
}

void use_locks(Redlock& locks) {
    static_assert(Clock<LeaseClock>);
    CHECK(!Lock{}.owns_lock() && locks.options().owner == "me");
    auto lock = locks.lock({"a", "b"}, {.ttl = ttl, .wait = 1min, .renew = true});
    CHECK(lock && *lock && lock->owns_lock() && lock->remaining() > 0s);
    CHECK(!lock->lost().stop_requested() && !lock->expiring(1s).stop_requested());
    CHECK(lock->resource() == "a" && lock->resources().size() == 2 && lock->nodes().size() == 1);
    CHECK(lock->fencing_token() > 0 && lock->fencing_token() == lock->fencing_token("a"));
    CHECK(lock->fencing_token("other") == 0 && lock->extend(ttl));
    CHECK(lock->expires_at() > LeaseClock::now() && LeaseClock::wall_us() > 0);

    const auto refused = locks.try_lock("a", ttl);
    CHECK(!refused && refused.error().code() == errc::contended);
    use(refused.error().attempts(), refused.error().holder_remaining().value_or(1s));
    std::stop_source stop;
    stop.request_stop();
    const auto cancelled = locks.lock("a", {.ttl = ttl, .wait = forever, .stop = stop.get_token()});
    CHECK(!cancelled && cancelled.error() == errc::cancelled);
    const Inspection seen = locks.inspect("a").value();
    CHECK(seen.state == Inspection::State::held && seen.owner == "me" && seen.nodes.size() == 1);
    CHECK(lock->unlock() && !lock->owns_lock());

    auto job = locks.lock("job", {.ttl = ttl, .at_least = 5min});
    CHECK(job && job->unlock() && locks.try_lock("job", ttl).error() == errc::contended);
}

void use_hand_over(Redlock& locks) {
    Lock lock = locks.try_lock("handed", ttl).value();
    const std::string value_of_its_key{lock.token().str()};
    Handoff handoff = Handoff::parse(lock.detach().str());
    CHECK(handoff && !lock.owns_lock() && static_cast<const Token&>(handoff) == value_of_its_key);
    lock = locks.adopt(handoff, {.ttl = ttl, .renew = true}).value();
    const std::uint64_t before = lock.fencing_token();
    handoff = lock.detach();
    handoff.fencing_tokens.clear();
    lock = locks.adopt(handoff, {.ttl = ttl}).value();
    CHECK(lock.fencing_token() > before && lock.detach());
    lock = locks.adopt("handed", Token::parse(value_of_its_key), {.ttl = ttl}).value();
    CHECK(lock.unlock() && throws([] { return Handoff::parse("no hand-over"); }));
}

void use_readers_and_permits(Redlock& locks) {
    Lock lock = locks.try_lock({shared("catalog"), "order"}, ttl).value();
    CHECK(!lock.is_shared() && lock.is_shared("catalog") && !lock.is_shared("order") && !lock.permit());
    const std::uint64_t written = lock.fencing_token("order");
    CHECK(lock.share() && lock.is_shared() && lock.fencing_token("order") > written);
    const Lock beside = locks.lock(shared("order"), {.ttl = ttl}).value();
    CHECK(beside.is_shared() && locks.try_lock("order", ttl).error() == errc::contended);

    const Lock first = locks.try_lock(one_of("gpu", 2), ttl).value();
    const Lock second = locks.lock(one_of("gpu", 2), {.ttl = ttl, .wait = 1min}).value();
    CHECK(first.permit().value_or(2) + second.permit().value_or(2) == 1);
    CHECK(first.resource() == (first.permit() == 0U ? "gpu/0" : "gpu/1"));
    CHECK(locks.try_lock(one_of("gpu", 2), ttl).error() == errc::contended);
}

void use_reports(Redlock& locks) {
    const std::vector<NodeStatus> nodes = locks.nodes();
    CHECK(nodes.at(0).state == NodeStatus::State::up && nodes.at(0).role == NodeStatus::Role::master);
    const CheckReport report = locks.check("a").value();
    CHECK(report.nodes.size() == 1 && report.is_fit() == static_cast<bool>(report));
    CHECK(report.worst().has_value() != report.findings.empty());
    for (const Finding& finding : report.findings)
        CHECK(!to_string(finding.code).empty() && !to_string(finding.severity).empty());
    use(Severity::note, Severity::warning, Severity::error);
    std::ostringstream text;
    text << report;
    CHECK(text.str() == to_string(report) && to_json(report).starts_with('{'));
}

void use_mutexes(Redlock& locks) {
    const LockOptions how{.ttl = ttl, .wait = 1min, .renew = true};
    Mutex mutex{locks, "mutex", how};
    {
        const std::scoped_lock guard{mutex};
        CHECK(mutex.held().owns_lock() && mutex.held().fencing_token() > 0);
        const std::jthread rival{[&] {
            Mutex other{locks, "mutex", how};
            CHECK(!other.try_lock() && other.last_failure() == errc::contended);
        }};
    }
    CHECK(mutex.try_lock_for(1min));
    mutex.unlock();
    CHECK(mutex.try_lock_until(std::chrono::steady_clock::now() + 1min));
    mutex.unlock();

    RecursiveMutex recursive{locks, "recursive", how};
    const std::lock_guard outer{recursive};
    const std::uint64_t token = recursive.held().fencing_token();
    const std::unique_lock inner{recursive, std::try_to_lock};
    CHECK(inner.owns_lock() && recursive.held().fencing_token() == token);

    SharedMutex catalog{locks, "shared", how};
    {
        const std::shared_lock reading{catalog};
        CHECK(catalog.held().is_shared());
    }
    CHECK(catalog.try_lock_shared_for(1min));
    catalog.unlock_shared();
    const std::scoped_lock writing{catalog};
    CHECK(!catalog.held().is_shared());
}

void use_election(Redlock& locks) {
    std::stop_source stop;
    const LeaderElection* running = nullptr;
    const auto lead = [&](const Lock& lock, const std::stop_token& end) {
        CHECK(lock.owns_lock() && !end.stop_requested());
        CHECK(running->is_leader() && running->leader().value() == "me");
        stop.request_stop();
    };
    const LeaderOptions options{.ttl = ttl, .term = forever, .stop_time = 1s};
    LeaderElection election{locks, "leader", lead, options};
    running = &election;
    election.run(stop.get_token());
    CHECK(stop.stop_requested() && !election.is_leader());
}

// The arguments outlive the coroutine.
Task<> await_calls(Redlock* locks, std::stop_source* done) {
    const LockOptions how{.ttl = ttl, .wait = 1min};
    const Executor executor = [](const std::function<void()>& work) { work(); };
    const AsyncOptions at_once{executor};
    auto lock = co_await locks->async_lock("task", how, at_once);
    const auto extended = co_await lock.value().async_extend(ttl);
    const auto has_shared = co_await lock->async_share();
    const auto unlocked = co_await lock->async_unlock(at_once);
    CHECK(extended && has_shared && unlocked);
    done->request_stop();
}

void use_coroutines(Redlock& locks) {
    Async<Result<Lock>> call = locks.async_try_lock("async", ttl);
    Lock lock = sync_wait(std::move(call)).value();
    lock = sync_wait(locks.async_adopt(lock.detach(), {.ttl = ttl})).value();
    lock = sync_wait(locks.async_adopt("async", lock.detach(), {.ttl = ttl})).value();
    CHECK(sync_wait(lock.async_unlock()) && sync_wait([]() -> Task<int> { co_return 7; }()) == 7);
    std::stop_source done;
    spawn(await_calls(&locks, &done));
    locks.run(done.get_token());
    locks.run_for(1ms);
    CHECK(locks.native_handle() >= 0);
    locks.poll();
    use(locks.next_deadline());
    locks.end_polling();
}

void use_shards(const std::string& node) {
    const std::vector<Shard> list{{"only", node}};
    Shards shards{list, patient()};
    Lock lock = shards.try_lock("shards/a", ttl).value();
    CHECK(shards.inspect("shards/a").value().state == Inspection::State::held);
    CHECK(shards.lock("shards/a", {.ttl = ttl}).error() == errc::contended);
    lock = shards.adopt(lock.detach(), {.ttl = ttl}).value();
    lock = sync_wait(shards.async_lock("shards/b", {.ttl = ttl})).value();
    CHECK(lock.unlock() && shards.check().value().nodes.size() == 1);
    const Shards::Place place = shards.place("shards/c").value();
    CHECK(&place.locks == &shards[0]);
    Mutex mutex{place.locks, place.resources, {.ttl = ttl, .wait = 1min}};
    const std::scoped_lock guard{mutex};
}

struct Listener final : Observer {
    void on_attempt(const AttemptEvent& /*event*/) override {}
    void on_late_vote(const LateVoteEvent& /*event*/) override {}
    void on_waiting(const WaitingEvent& /*event*/) override {}
    void on_notified(const NotifiedEvent& /*event*/) override {}
    void on_acquired(const AcquiredEvent& event) override {
        if (event.resources.front() == "observed") acquired.set_value(event.way);
    }
    void on_not_acquired(const NotAcquiredEvent& /*event*/) override {}
    void on_extended(const ExtendedEvent& /*event*/) override {}
    void on_renewal_late(const RenewalLateEvent& /*event*/) override {}
    void on_shared(const SharedEvent& /*event*/) override {}
    void on_lost(const LostEvent& event) override { use(event.reason == LostEvent::Reason::revoked); }
    void on_released(const ReleasedEvent& event) override {
        if (event.resources.front() == "observed") released.set_value(event.way);
    }
    void on_not_covered(const NotCoveredEvent& /*event*/) override {}
    void on_node_health(const NodeHealthEvent& /*event*/) override {}
    void on_node_quarantined(const QuarantinedEvent& /*event*/) override {}
    void on_clock_jumped(const ClockJumpedEvent& /*event*/) override {}
    void on_node_unsafe(const UnsafeNodeEvent& /*event*/) override {}
    void on_misuse(const MisuseEvent& /*event*/) override {}
    void on_other_list(const OtherListEvent& /*event*/) override {}
    void on_clock_offset(const ClockOffsetEvent& /*event*/) override {}
    void on_patience_grown(const PatienceGrownEvent& /*event*/) override {}
    void on_will(const WillEvent& /*event*/) override {}
    void on_missed(const MissedEvent& /*event*/) override {}
    void on_closed(const Event& /*event*/) override {}
    void on_status(const StatusEvent& /*event*/) override {}
    [[nodiscard]] bool wants_status() const noexcept override { return true; }
    [[nodiscard]] std::shared_ptr<Observer> observer_for_call() override { return nullptr; }

    std::promise<AcquiredEvent::Way> acquired;
    std::promise<ReleasedEvent::Way> released;
};

void use_node(const std::string& node) {
    const auto listener = std::make_shared<Listener>();
    auto acquired = listener->acquired.get_future();
    auto released = listener->released.get_future();
    Options options = patient();
    options.observer = combine_observers({options.observer, listener});
    Redlock locks{node, options};
    CHECK(locks.try_lock("observed", ttl).value().unlock());
    CHECK(acquired.get() == AcquiredEvent::Way::granted && released.get() == ReleasedEvent::Way::unlocked);
    use_locks(locks);
    use_hand_over(locks);
    use_readers_and_permits(locks);
    use_reports(locks);
    use_mutexes(locks);
    use_election(locks);
    use_coroutines(locks);
}

#ifndef WITHOUT_OPTIONAL_HEADERS

// It forks, so it must run before any thread starts.
void use_will(const std::string& node) {
    std::string directory = "/dev/shm/redlock.XXXXXX";  // a will needs tmpfs, ext4 or XFS
    CHECK(::mkdtemp(directory.data()) != nullptr);
    const pid_t holder = ::fork();
    if (holder == 0) {
        Options options = patient();
        options.will = will_in(directory, WillOptions{.capacity = 8});
        Redlock locks{node, options};
        const auto lock = locks.try_lock("covered", ttl);
        CHECK(lock);
        std::raise(SIGKILL);
    }
    int status = 0;
    CHECK(::waitpid(holder, &status, 0) == holder && WIFSIGNALED(status));
    Redlock locks{node, patient()};
    CHECK(locks.try_lock("covered", ttl).error() == errc::contended);
    const auto freed = execute_wills(locks, directory);
    const auto lock = locks.try_lock("covered", ttl);
    CHECK(freed && *freed == 1 && lock);
    Shards shards{{{"only", node}}, patient()};
    CHECK(execute_wills(shards, directory).value() == 0);
    std::filesystem::remove_all(directory);
}

void use_settings(const std::string& node) {
    production_options().validate();
    ::setenv("REDLOCK_NODES", node.c_str(), 1);
    CHECK(Settings::from_environment().nodes.list().size() == 1);
    ::unsetenv("REDLOCK_NODES");
    CHECK(throws([&] { return Settings::from({{"nodes", node}, {"no such name", "1"}}); }));

    const auto log = [](Level /*level*/, std::string_view /*text*/) {};
    auto settings = Settings::from(
        {{"nodes", node}, {"quarantine", "0s"}, {"owner", "service"}, {"environment", "no"}}, {}, log);
    settings.options.quorum_timeout = 20s;
    settings.options.connect_timeout = 20s;
    settings.options.wording.reset();
    Redlock locks{settings};
    const std::stop_token stop = stop_on_signals();
    const auto lock = locks.lock("settings", {.ttl = ttl, .wait = 1min, .renew = true, .stop = stop});
    CHECK(lock && locks.inspect("settings").value().owner == "service" && !stop.stop_requested());
}

void use_test_nodes() {
    testing::Nodes nodes{3};
    CHECK(nodes.size() == 3 && nodes.uris().at(0) == nodes[0].uri());
    for (testing::Node& node : nodes) {
        node.hang();
        node.delay(1ms);
        node.refuse_writes();
        node.stop();
        node.forget();
        node.heal();
        node.disconnect();
    }
    use([&] { nodes[0].jump_clock(1min); });  // it would block for a second
    Redlock locks{nodes.uris(), patient()};
    static_cast<void>(locks.nodes());
    const std::uint64_t taken = nodes.take("orders/42", ttl);
    CHECK(nodes.is_locked("orders/42") && nodes[0].is_locked("orders/42"));
    CHECK(locks.try_lock("orders/42", ttl).error() == errc::contended);
    nodes.release("orders/42");

    Lock lock = locks.lock("orders/42", {.ttl = ttl, .wait = 1min}).value();
    std::promise<void> noticed;
    const std::stop_callback on_lost{lock.lost(), [&] { noticed.set_value(); }};
    CHECK(lock.fencing_token() > taken && nodes.take("orders/42", ttl) > lock.fencing_token());
    CHECK(lock.extend(ttl).error() == errc::lost);
    noticed.get_future().wait();
}

void use_optional_headers(const std::string& node) {
    use_will(node);
    use_settings(node);
    use_test_nodes();
    const Failure failure{errc::contended, "orders/42"};
    CHECK(std::format("{} {}", failure, errc::lost) == failure.message() + " lost");
}

#endif

#ifdef WITH_ASIO
void use_asio(const std::string& node) {
    ::asio::io_context context;
    redlock::asio::Redlock locks{context, node, patient()};
    CHECK(locks.get_executor() && locks.blocking().options().owner == "me");
    Lock lock;
    const auto keep = [&](Result<Lock> result) { lock = std::move(result).value(); };
    const auto succeed = [](const Result<void>& result) { CHECK(result); };
    const auto run = [&] {
        context.restart();
        context.run();
    };
    locks.async_try_lock("asio/a", ttl, keep);
    run();
    locks.async_lock("asio/b", {.ttl = ttl}, keep);
    run();
    locks.async_adopt(lock.detach(), {.ttl = ttl}, keep);
    run();
    locks.async_adopt("asio/b", lock.detach(), {.ttl = ttl}, keep);
    run();
    locks.async_extend(lock, ttl, succeed);
    run();
    locks.async_share(lock, succeed);
    run();
    CHECK(lock.is_shared());
    locks.async_unlock(lock, succeed);
    run();
    CHECK(!lock.owns_lock());
}
#endif

#ifdef WITH_FMT
void use_fmt() {
    const Failure failure{errc::contended, "orders/42"};
    CHECK(fmt::format("{} {}", failure, errc::lost) == failure.message() + " lost");
}
#endif

#ifdef WITH_HIREDIS
void use_hiredis(const std::string& node) {
    const hiredis::NoSigpipe no_sigpipe;
    const std::unique_ptr<redisContext, decltype(&redisFree)> data{
        redisConnectUnix(Endpoint{node}.path().c_str()), redisFree};
    CHECK(data != nullptr && data->err == 0);
    CHECK(hiredis::fenced(*data, "stock:fence", 2, {"SET", "stock", "7"}));
    const hiredis::ReplyPtr stock = hiredis::fenced_read(*data, "stock:fence", 4, {"GET", "stock"}).value();
    CHECK(hiredis::text_of(*stock) == "7");
    const LuaScript script{.body = "return 1"};
    CHECK(hiredis::fenced_read_eval(*data, "stock:fence", 3, script).value()->integer == 1);
    CHECK(hiredis::fenced_eval(*data, "stock:fence", 3, script).error() == errc::fenced);
}
#endif

#ifdef WITH_OPENTELEMETRY
void use_opentelemetry(const std::string& node) {
    const OpenTelemetryOptions chosen{.provider = opentelemetry::trace::Provider::GetTracerProvider(),
                                      .records_resources = false};
    Options options = patient();
    options.observer = combine_observers(
        {std::make_shared<OpenTelemetryObserver>(), std::make_shared<OpenTelemetryObserver>(chosen)});
    Redlock locks{node, options};
    CHECK(locks.try_lock("traced", ttl).value().unlock());
}
#endif

#ifdef WITH_PROMETHEUS
void use_prometheus(const std::string& node) {
    const auto registry = std::make_shared<prometheus::Registry>();
    Options options = patient();
    options.observer =
        std::make_shared<PrometheusObserver>(registry, PrometheusOptions{.labels = {{"app", "frozen"}}});
    Redlock locks{node, options};
    CHECK(locks.try_lock("counted", ttl).value().unlock() && !registry->Collect().empty());
}
#endif

#ifdef WITH_TLS
// Nothing here connects.
void use_tls() {
    const auto settings =
        Settings::from({{"nodes", "rediss://127.0.0.1:1"}, {"environment", "no"}}, openssl_tls);
    CHECK(settings.options.tls != nullptr && !settings.options.tls->own_certificate());
    CHECK(settings.options.tls->reload_error().empty());
    const TlsOptions missing{.ca_file = "/nonexistent/ca.pem",
                             .ca_directory = "",
                             .cert_file = "",
                             .key_file = "",
                             .server_name = "node.example",
                             .min_version = TlsVersion::tls_1_3};
    CHECK(throws([&] { return openssl_tls(missing); }));
}
#endif

void use_everything(const std::string& node) {
#ifndef WITHOUT_OPTIONAL_HEADERS
    use_optional_headers(node);
#endif
    use_options();
    use_endpoints();
    use_results();
    use_resources();
    use_fences();
    use_node(node);
    use_shards(node);
#ifdef WITH_ASIO
    use_asio(node);
#endif
#ifdef WITH_FMT
    use_fmt();
#endif
#ifdef WITH_HIREDIS
    use_hiredis(node);
#endif
#ifdef WITH_OPENTELEMETRY
    use_opentelemetry(node);
#endif
#ifdef WITH_PROMETHEUS
    use_prometheus(node);
#endif
#ifdef WITH_TLS
    use_tls();
#endif
}

}  // namespace frozen

int main(int argc, char** argv) {
    if (argc != 2) return 2;
    frozen::use_everything(argv[1]);
}
