// SPDX-License-Identifier: Apache-2.0
// A program written against 0.6.0 (commit 8a7dc740). Never edit it: if it fails, fix the library.
// It uses the public names that 0.6 added. Its argument is the URI of an empty node with default settings.
#include <unistd.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <memory>
#include <mutex>
#include <span>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <type_traits>
#include <vector>

#include <redlock/leader.hpp>
#include <redlock/mutex.hpp>
#include <redlock/production.hpp>
#include <redlock/redlock.hpp>
#include <redlock/tls/session.hpp>

#define CHECK(...) ((__VA_ARGS__) ? void() : fail(__LINE__, #__VA_ARGS__))

namespace frozen {

using namespace redlock;  // NOLINT(google-build-using-namespace): the program is a list of its names
using namespace std::chrono_literals;

[[noreturn]] void fail(int line, const char* what) {
    std::fprintf(stderr, "release_0_6.cpp:%d: not so: %s\n", line, what);
    std::exit(1);
}

template <class Exception = std::invalid_argument>
bool is_refused(const auto& call) {
    try {
        static_cast<void>(call());
    } catch (const Exception&) {
        return true;
    }
    return false;
}

// The positional lists fail if a field is inserted; the names fail if one is renamed.
void use_reports() {
    using State = NodeHealthEvent::State;
    static_assert(State{0} == State::healthy && State{1} == State::down && State{2} == State::hung &&
                  State{3} == State::refusing && State{4} == State::quarantined);
    const NodeHealthEvent health{NodeEvent{}, State::down, State::hung, "remedy"};
    CHECK(health.state == State::down && health.before == State::hung && health.remedy == "remedy");
    using Kind = MisuseEvent::Kind;
    static_assert(Kind{0} == Kind::ttl_above_quarantine && Kind{1} == Kind::waits_for_itself &&
                  Kind{2} == Kind::unlocks_without_lock);
    const MisuseEvent misuse{Event{}, Kind::waits_for_itself, "detail"};
    CHECK(misuse.kind == Kind::waits_for_itself && misuse.detail == "detail");
    const std::vector<NodeReport> votes(2);
    const ReleasedEvent released{
        ResourceEvent{}, ReleasedEvent::Way::unlocked, errc::unknown, 1us, 2us, votes};
    CHECK(released.nodes.size() == 2);
    const std::vector<std::string> owners{"owner"};
    const Inspection::Node node{NodeReport{}, "readers", "", 1ms, 2, 3, owners};
    const Inspection seen{Inspection::State::held, "readers", "", 1ms, {node}, 3, owners};
    CHECK(seen.reader_owners == owners && seen.nodes.at(0).reader_owners == owners);
}

struct Session final : TlsSession {
    [[nodiscard]] State state() const noexcept override { return State::failed; }
    [[nodiscard]] const std::string& error() const noexcept override { return why; }
    void receive(std::string_view /*wire*/) override {}
    void take_outgoing(std::string& /*wire*/) override {}
    void write(std::string_view /*plain*/) override {}
    [[nodiscard]] std::size_t read(std::span<char> /*plain*/) override { return 0; }
    [[nodiscard]] bool has_plain() override { return false; }
    [[nodiscard]] bool is_for_other_name() const noexcept override { return true; }
    std::string why = "another name";
};

struct Backend final : Tls {
    [[nodiscard]] std::unique_ptr<TlsSession> connect(const std::string& /*host*/, std::uint16_t /*port*/,
                                                      std::string& /*error*/) const override {
        return std::make_unique<Session>();
    }
};

void use_options() {
    const Options options = production_options();
    CHECK(options.quorum_timeout == 1s && options.close_timeout == 1s && options.fence_ttl == 10min);
    CHECK(options.owner.ends_with(std::to_string(::getpid())) && options.observer != nullptr);
    const Settings settings{Endpoints{"unix:///node"}, options};
    CHECK(settings.nodes.list().size() == 1 && settings.options.owner == options.owner);
    const Session session;
    CHECK(session.is_for_other_name() && !session.TlsSession::is_for_other_name());
}

// Nothing here connects.
void use_variables() {
    ::setenv("REDLOCK_NODES", "rediss://127.0.0.1", 1);
    ::setenv("REDLOCK_USER", "locks", 1);
    ::setenv("REDLOCK_PASSWORD", "secret", 1);
    ::setenv("REDLOCK_QUARANTINE", "35s", 1);
    ::setenv("REDLOCK_FENCE_TTL", "1h", 1);
    ::setenv("REDLOCK_FENCE_SUFFIX", "fence", 1);
    ::setenv("REDLOCK_QUEUE_SUFFIX", "queue", 1);
    ::setenv("REDLOCK_META_PREFIX", "app:", 1);
    ::setenv("REDLOCK_SERVER_NAME", "node.example", 1);
    CHECK(is_refused([] { return Settings::from_environment(); }));

    const auto backend = std::make_shared<Backend>();
    const Settings::MakeTls make_tls = [&](const TlsOptions& tls) {
        CHECK(tls.server_name == "node.example");
        return std::shared_ptr<const Tls>{backend};
    };
    const Options options = Settings::from_environment(make_tls).options;
    CHECK(options.restart_quarantine == 35s && options.fence_ttl == 1h && options.meta_prefix == "app:");
    CHECK(options.fence_suffix == "fence" && options.queue_suffix == "queue" && options.tls == backend);

    ::setenv("REDLOCK_FENCE_TTL", "soon", 1);
    CHECK(is_refused([&] { return Settings::from_environment(make_tls); }));
}

void use_files() {
    const auto read = [] { return Settings::from_environment(); };
    ::setenv("REDLOCK_NODES_FILE", "/nonexistent/nodes", 1);
    CHECK(is_refused<std::runtime_error>(read));
    ::unsetenv("REDLOCK_NODES_FILE");
    ::setenv("REDLOCK_NODES", "unix:///node", 1);
    ::setenv("REDLOCK_PASSWORD_FILE", "/nonexistent/password", 1);
    CHECK(is_refused<std::runtime_error>(read));
}

void clear_variables() {
    for (const char* name :
         {"NODES", "NODES_FILE", "USER", "PASSWORD", "PASSWORD_FILE", "QUARANTINE", "FENCE_TTL",
          "FENCE_SUFFIX", "QUEUE_SUFFIX", "META_PREFIX", "CA", "CERT", "KEY", "SERVER_NAME"})
        ::unsetenv(std::string{"REDLOCK_"}.append(name).c_str());
}

void use_recursive_mutex(Redlock& locks) {
    static_assert(std::is_same_v<RecursiveMutex, BasicRecursiveMutex<hiredis::Transport, LeaseClock>>);
    static_assert(std::is_same_v<RecursiveMutex::lock_type, Lock>);
    RecursiveMutex mutex{locks, "recursive", {.ttl = 10min}};
    {
        const std::lock_guard guard{mutex};
        const std::uint64_t token = mutex.held().fencing_token();
        mutex.lock();
        CHECK(mutex.try_lock() && mutex.try_lock_for(1s));
        CHECK(mutex.try_lock_until(std::chrono::steady_clock::now() + 1s));
        for (int level = 0; level < 4; ++level) mutex.unlock();
        CHECK(token > 0 && mutex.held().fencing_token() == token && mutex.held().owns_lock());
        std::thread{[&] { CHECK(!mutex.try_lock()); }}.join();
        RecursiveMutex rival{locks, "recursive"};
        std::thread{[&] {
            CHECK(!rival.try_lock() && rival.last_failure()->code() == errc::contended);
        }}.join();
    }
    CHECK(mutex.try_lock_for(1min));
    mutex.unlock();
    mutex.unlock();  // the observer hears of this one
}

void use_null_names(Redlock& locks) {
    const char* const null = nullptr;
    CHECK(locks.try_lock(null, 10min).error() == errc::invalid_argument);
    CHECK(locks.try_lock({"a", null}, 10min).error() == errc::invalid_argument);
    const LeaderElection::Work work = [](const Lock& /*held*/, const std::stop_token& /*must_stop*/) {};
    CHECK(is_refused([&] { return LeaderElection{locks, null, work, {.ttl = 10min}}; }));
}

// Keeps the first event of each kind that the program waits for.
struct Listener final : Observer {
    void on_node_health(const NodeHealthEvent& event) override {
        std::call_once(has_health, [&] { health.set_value(event); });
    }
    void on_misuse(const MisuseEvent& event) override {
        if (event.kind == MisuseEvent::Kind::unlocks_without_lock)
            std::call_once(has_misuse, [&] { misuse.set_value(event); });
    }
    std::once_flag has_health;
    std::once_flag has_misuse;
    std::promise<NodeHealthEvent> health;
    std::promise<MisuseEvent> misuse;
};

void use_node(const char* node) {
    ::setenv("REDLOCK_NODES", node, 1);
    Settings settings = Settings::from_environment();
    const auto listener = std::make_shared<Listener>();
    Options& options = settings.options;
    options.observer = listener;
    options.node_timeout = options.connect_timeout = 20s;
    options.quorum_timeout = 20s;
    Redlock locks{settings.nodes, options};

    const Lock reader = locks.try_lock(shared("read"), 10min).value();
    const Inspection seen = locks.inspect("read").value();
    CHECK(seen.reader_owners == std::vector{options.owner});
    CHECK(seen.nodes.at(0).reader_owners == seen.reader_owners);
    const NodeHealthEvent health = listener->health.get_future().get();
    CHECK(health.node == 0 && health.state == NodeHealthEvent::State::healthy &&
          health.before == health.state);

    use_null_names(locks);
    use_recursive_mutex(locks);
    CHECK(!listener->misuse.get_future().get().detail.empty());
}

}  // namespace frozen

int main(int argc, char** argv) {
    if (argc != 2) return 2;
    frozen::use_reports();
    frozen::use_options();
    frozen::clear_variables();
    frozen::use_variables();
    frozen::clear_variables();
    frozen::use_files();
    frozen::clear_variables();
    frozen::use_node(argv[1]);
}
