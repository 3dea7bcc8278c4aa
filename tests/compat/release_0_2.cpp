// SPDX-License-Identifier: Apache-2.0
// A program written against 0.2.0 (commit 69b8ca7). Never edit it: if it fails, fix the library.
// It uses every public name that needs no other library; release_0_2_components.cpp uses the rest.
// Its argument is the URI of an empty node.
#include <array>
#include <atomic>
#include <chrono>
#include <coroutine>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <sstream>
#include <stop_token>
#include <string>
#include <system_error>
#include <type_traits>
#include <vector>

#ifdef IMPORT_REDLOCK
import redlock;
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
#include <redlock/leader.hpp>
#include <redlock/lock.hpp>
#include <redlock/mutex.hpp>
#include <redlock/node_status.hpp>
#include <redlock/observer.hpp>
#include <redlock/options.hpp>
#include <redlock/redlock.hpp>
#include <redlock/result.hpp>
#include <redlock/task.hpp>
#include <redlock/token.hpp>
#include <redlock/version.hpp>
static_assert(REDLOCK_VERSION_MAJOR * 10'000 + REDLOCK_VERSION_MINOR * 100 + REDLOCK_VERSION_PATCH >= 200);
static_assert(!std::string_view{REDLOCK_VERSION}.empty());
#endif

#define CHECK(...) ((__VA_ARGS__) ? void() : fail(__LINE__, #__VA_ARGS__))

namespace frozen {

using namespace redlock;  // NOLINT(google-build-using-namespace): the program is a list of its names
using namespace std::chrono_literals;
using Code = Finding::Code;

[[noreturn]] void fail(int line, const char* condition) {
    std::fprintf(stderr, "release_0_2.cpp:%d: %s\n", line, condition);
    std::_Exit(1);
}

void use(const auto&... /*unused*/) {}

constexpr bool counts_from(int next, auto... values) { return ((static_cast<int>(values) == next++) && ...); }

static_assert(counts_from(1, errc::contended, errc::unreachable, errc::too_slow, errc::cancelled, errc::lost,
                          errc::unknown, errc::invalid_argument, errc::fenced));
static_assert(counts_from(0, Vote::pending, Vote::granted, Vote::denied, Vote::absent, Vote::timeout,
                          Vote::unreachable, Vote::refused, Vote::quarantined));
static_assert(counts_from(0, Code::unreachable, Code::no_answer, Code::login_refused, Code::not_a_master,
                          Code::cluster_mode, Code::same_server, Code::evicts, Code::memory_nearly_full,
                          Code::writes_refused, Code::writes_unknown, Code::not_durable,
                          Code::durability_unknown, Code::replicated, Code::quarantined, Code::clock_offset,
                          Code::clock_jumped, Code::too_old, Code::missing_rights, Code::slow,
                          Code::node_count, Code::tls_failed, Code::failover));
static_assert(counts_from(0, Severity::note, Severity::warning, Severity::error));
static_assert(counts_from(0, Level::debug, Level::info, Level::warning, Level::error));
static_assert(counts_from(0, Endpoint::Scheme::tcp, Endpoint::Scheme::tls, Endpoint::Scheme::unix_socket,
                          Endpoint::Scheme::sentinel));
static_assert(counts_from(0, Inspection::State::available, Inspection::State::held,
                          Inspection::State::undecided));
static_assert(counts_from(0, NodeStatus::State::up, NodeStatus::State::quarantined, NodeStatus::State::silent,
                          NodeStatus::State::down));
static_assert(counts_from(0, NodeStatus::Role::unknown, NodeStatus::Role::master, NodeStatus::Role::replica,
                          NodeStatus::Role::sentinel));
static_assert(counts_from(0, AcquiredEvent::Way::granted, AcquiredEvent::Way::passed_on,
                          AcquiredEvent::Way::adopted));
static_assert(counts_from(0, LostEvent::Reason::expired, LostEvent::Reason::revoked,
                          LostEvent::Reason::renew_limit));
static_assert(counts_from(0, ReleasedEvent::Way::unlocked, ReleasedEvent::Way::passed_on,
                          ReleasedEvent::Way::handed_over));
static_assert(to_string(errc::too_slow) == "too_slow" && to_string(Vote::denied) == "denied");
static_assert(to_string(Severity::note) == "note" && to_string(Code::evicts) == "evicts");
static_assert(to_string(Level::info) == "info" && to_string(Inspection::State::held) == "held");
static_assert(to_string(NodeStatus::State::up) == "up" && to_string(NodeStatus::Role::master) == "master");
static_assert(Clock<LeaseClock> && LeaseClock::is_steady && fencing_token_max == 9'007'199'254'740'991);
static_assert(std::is_base_of_v<ResourceEvent, LostEvent>);

struct Listener : Observer {
    void on_attempt(const AttemptEvent& e) override { use(e.resources, e.failure, e.nodes, e.took); }
    void on_late_vote(const LateVoteEvent& e) override { use(e.node, e.had_timed_out); }
    void on_waiting(const WaitingEvent& e) override { use(e.resources); }
    void on_notified(const NotifiedEvent& e) override { use(e.resources); }
    void on_acquired(const AcquiredEvent& e) override {
        use(e.way, e.took, e.remaining, e.fencing_token);
        ++acquired;
    }
    void on_not_acquired(const NotAcquiredEvent& e) override { use(e.failure, e.took); }
    void on_extended(const ExtendedEvent& e) override { use(e.failure, e.is_renewal, e.took, e.remaining); }
    void on_renewal_late(const RenewalLateEvent& e) override { use(e.remaining); }
    void on_lost(const LostEvent& e) override { use(e.reason, e.held_for); }
    void on_released(const ReleasedEvent& e) override { use(e.way, e.failure, e.held_for, e.remaining); }
    void on_node_up(const NodeEvent& e) override { use(e.node, e.endpoint); }
    void on_node_down(const NodeEvent& e) override { use(e.detail); }
    void on_node_quarantined(const QuarantinedEvent& e) override { use(e.remaining); }
    void on_clock_jumped(const ClockJumpedEvent& e) override { use(e.by); }
    void on_missed(const MissedEvent& e) override { use(e.count); }
    void on_closed(const Event& e) override { use(e.at, e.redlock, e.waiting, e.held); }

    std::atomic<int> acquired{0};
};

// Positional lists fail if a field is inserted; the names fail if one is renamed.
void use_options() {
    const RetryPolicy r{1ms, 2ms, 1.5, 3, [](std::uint32_t, const Failure&) { return 4ms; }};
    r.validate();
    CHECK(r.base == 1ms && r.cap == 2ms && r.multiplier > 1 && r.max_attempts == 3);
    CHECK(r.decide(1, Failure{errc::lost}) == 4ms);
    const CredentialsFunction login = [](const Endpoint&) {
        return Credentials{.user = "u", .password = "p"};
    };
    const auto log = log_to([](Level, std::string_view) {}, Level::warning);
    const Options o{1s,  0.02, 3ms, true, 1h,    "f",    "q",  4s,   false,   5ms,   r,  6s,
                    7ms, 8ms,  99,  10,   false, "name", "me", true, nullptr, login, log};
    o.validate();
    use(o.node_timeout, o.drift_factor, o.drift_floor, o.fencing, o.fence_ttl, o.notify, o.pass_limit,
        o.retry, o.connect_timeout, o.reconnect_min, o.reconnect_max, o.backlog, o.async_calls, o.io_thread,
        o.client_name, o.owner, o.ask_nodes, o.tls);
    CHECK(o.restart_quarantine.value() == 4s && o.credentials("unix:///a").user == "u" && o.observer == log);
    CHECK(Options::defaults().fence_suffix == "redlock-fence" &&
          Options::defaults().queue_suffix == "redlock-queue");
    const LockOptions how{1s, forever, true, 3s, std::stop_token{}, 4s};
    use(how.ttl, how.wait, how.renew, how.renew_limit, how.stop);
    CHECK(how.wait_unreachable == 4s && LeaderOptions{1s, 2s}.term == 2s);
}

// None of these connects.
void use_endpoints() {
    const Endpoint tcp{"rediss://u:p@127.0.0.1:1/2"};
    CHECK(tcp.scheme() == Endpoint::Scheme::tls && tcp.uses_tls() && tcp.host() == "127.0.0.1");
    CHECK(tcp.port() == 1 && tcp.db() == 2 && tcp.user() == "u" && tcp.password() == "p");
    CHECK(tcp.path().empty() && tcp.same_server(tcp.display()));
    const Endpoint group{"redis+sentinel://127.0.0.1:1/m"};
    CHECK(group.sentinels().at(0) == Endpoint::Sentinel{.host = "127.0.0.1", .port = 1});
    CHECK(group.master_name() == "m" && group.sentinel_user().empty() && group.sentinel_password().empty());
    CHECK(Endpoints::all_of({"unix:///a,unix:///b", Endpoints{Endpoints::Item{tcp}}}).list().size() == 3);
    const Redlock words{"unix:///a", "unix:///b", "unix:///c"};
    const Redlock tuned{{"unix:///a", "unix:///b", "unix:///c"}, {.node_timeout = 20ms}};
    Redlock range{std::vector<std::string>{"unix:///a"}};
    range = Redlock{{"unix:///a", "unix:///b", "unix:///c"}};
    CHECK(tuned.options().node_timeout == 20ms && Resources{"a", "b"}.names().size() == 2);
}

void use_results() {
    Failure failure{
        errc::lost, "a", {NodeReport{.endpoint = "n", .vote = Vote::absent, .detail = "", .latency = 1us}}};
    failure.set_attempts(2);
    failure.set_holder_remaining(1s);
    failure.add_details({"why"});
    CHECK(failure.attempts() == 2 && failure.holder_remaining().value() == 1s && failure.nodes().size() == 1);
    const std::error_code code = failure;
    CHECK(code == make_error_code(failure.code()) && code.category() == error_category());
    CHECK(*Result<int>{1} == 1 && Result<void>{}.has_value());
    try {
        Result<void>{failure}.value();
        CHECK(false);
    } catch (const Error& error) {
        CHECK(error.failure() == errc::lost && error.nodes().size() == 1 &&
              error.what() == failure.message());
    }
}

void use_fences() {
    FenceGuard guard;
    CHECK(guard.apply("a", 2, [] { return 7; }).value() == 7 && guard.largest("a") == 2);
    CHECK(guard.admit("a", 1).error() == errc::fenced);
    guard.forget("a");
    CHECK(fenced_script("return 1").starts_with(fence_prologue));
    CHECK(fenced_eval("f", 1, LuaScript{.body = "return 1", .keys = {"k"}, .arguments = {"v"}}).at(0) ==
          "EVAL");
    CHECK(fenced_command("f", 1, {"SET", "k", "v"}).at(0) == "EVAL");
    CHECK(!postgres_fence.empty() && !postgres_fence_table.empty());
}

template <class T, class C>
void use_locks(BasicRedlock<T, C>& locks) {
    static_assert(std::is_same_v<BasicLock<T, C>, Lock> && std::is_same_v<Redlock::lock_type, Lock>);
    static_assert(std::is_same_v<BasicMutex<T, C>, Mutex> &&
                  std::is_same_v<BasicLeaderElection<T, C>, LeaderElection>);
    Lock lock = locks.lock({"a", "b"}, {.ttl = 60s, .wait = 30s, .renew = true}).value();
    CHECK(lock && lock.owns_lock() && lock.remaining() > 0s && !lock.lost().stop_requested());
    CHECK(lock.resource() == "a" && lock.resources().size() == 2 && lock.nodes().size() == 1);
    CHECK(lock.fencing_token() == lock.fencing_token("a") && lock.extend(90s));
    const Lock::time_point end = lock.expires_at();
    CHECK(end - LeaseClock::now() > LeaseClock::duration{0} && LeaseClock::wall_us() > 0);
    CHECK(locks.try_lock("a", 60s).error() == errc::contended);

    const Inspection seen = locks.inspect("a").value();
    CHECK(seen.state == Inspection::State::held && seen.owner == "me");
    const Inspection::Node& node = seen.nodes.at(0);
    use(seen.holder, seen.remaining, node.report, node.holder, node.owner, node.ttl, node.fence);

    const Token token = Token::parse(lock.token().str());
    CHECK(Token{std::array<unsigned char, Token::byte_count>{}, "me"} != token);
    const Handoff handoff = Handoff::parse(lock.detach().str());
    CHECK(handoff && handoff.token == token && handoff.fencing_tokens.size() == 2 && handoff.remaining > 0s);
    lock = locks.adopt(handoff, 90s).value();
    lock = locks.adopt(lock.detach(), {.ttl = 90s}).value();
    lock = locks.adopt(handoff.resources, lock.detach(), 90s).value();
    lock = locks.adopt(handoff.resources, lock.detach(), {.ttl = 90s}).value();
    CHECK(lock.unlock());
}

void use_reports(Redlock& locks) {
    const NodeStatus s = locks.nodes().at(0);
    CHECK(s.state == NodeStatus::State::up && s.role == NodeStatus::Role::master);
    use(s.endpoint, s.detail, s.quarantine, s.latency, s.unanswered, s.pending_releases, s.last_fault);
    const CheckReport report = locks.check("a").value();
    const CheckReport::Node& n = report.nodes.at(0);
    use(n.endpoint, n.has_answered, n.product, n.version, n.latency, n.clock_offset, n.clock_jump);
    for (const Finding& f : report.findings)
        use(f.severity, f.code, f.node, f.endpoint, f.what, f.why, f.remedy);
    use(report.worst(), report.is_fit(), static_cast<bool>(report));
    std::ostringstream text;
    text << report;
    CHECK(text.str() == to_string(report) && to_json(report).find("\"findings\"") != std::string::npos);
}

void use_mutex_and_election(Redlock& locks) {
    Mutex mutex{locks, "mutex", {.ttl = 60s}};
    Mutex other{locks, "mutex"};
    mutex.lock();
    CHECK(mutex.held().owns_lock() && !other.try_lock() && other.last_failure().value() == errc::contended);
    CHECK(!other.try_lock_until(std::chrono::system_clock::now()));
    mutex.unlock();
    CHECK(other.try_lock_for(30s));
    other.unlock();

    std::stop_source stop;
    const LeaderElection* running = nullptr;
    const LeaderElection::Work work = [&](const Lock&, const std::stop_token&) {
        CHECK(running->is_leader() && running->leader().value() == "me");
        stop.request_stop();
    };
    LeaderElection election{locks, "leader", work, {.ttl = 10min}};
    running = &election;
    election.run(stop.get_token());
}

Task<> await_lock(Redlock& locks, std::stop_source& done) {
    auto lock = co_await locks.async_lock("task", {.ttl = 60s, .wait = 30s});
    const Executor at_once = [](const std::function<void()>& work) { work(); };
    const auto extended = co_await lock.value().async_extend(60s, AsyncOptions{.executor = at_once});
    const auto unlocked = co_await lock->async_unlock();
    CHECK(extended && unlocked);
    done.request_stop();
}

void use_coroutines(Redlock& locks) {
    Async<Result<Lock>> call = locks.async_try_lock("async", 60s);
    Lock lock = sync_wait(std::move(call)).value();
    lock = sync_wait(locks.async_adopt(lock.detach(), {.ttl = 60s})).value();
    lock = sync_wait(locks.async_adopt("async", lock.detach(), {.ttl = 60s})).value();
    CHECK(sync_wait([]() -> Task<int> { co_return 7; }()) == 7);
    std::stop_source done;
    spawn(await_lock(locks, done));
    locks.run(done.get_token());
    locks.run_for(1ms);
    CHECK(locks.native_handle() >= 0);
    locks.poll();
    use(locks.next_deadline());
    locks.end_polling();
}

void use_everything(const std::string& node) {
    use_options();
    use_endpoints();
    use_results();
    use_fences();
    const auto listener = std::make_shared<Listener>();
    {
        Redlock locks{node,
                      {.node_timeout = 20s, .connect_timeout = 20s, .owner = "me", .observer = listener}};
        use_locks(locks);
        use_reports(locks);
        use_mutex_and_election(locks);
        use_coroutines(locks);
    }
    CHECK(listener->acquired > 0);
}

}  // namespace frozen

int main(int argc, char** argv) {
    if (argc != 2) return 2;
    frozen::use_everything(argv[1]);
}
