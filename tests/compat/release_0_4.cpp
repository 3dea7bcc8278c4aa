// SPDX-License-Identifier: Apache-2.0
// A program written against 0.4.0 (commit e654e3a). Never edit it: if it fails, fix the library.
// It uses the public names that 0.4 added. Its argument is the URI of an empty node.
#include <redlock/interface.hpp>

#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <vector>

#define CHECK(...) ((__VA_ARGS__) ? void() : fail(__LINE__, #__VA_ARGS__))

namespace frozen {

using namespace redlock;  // NOLINT(google-build-using-namespace): the program is a list of its names
using namespace std::chrono_literals;

[[noreturn]] void fail(int line, const char* what) {
    std::fprintf(stderr, "release_0_4.cpp:%d: not so: %s\n", line, what);
    std::exit(1);
}

// This needs only <redlock/interface.hpp>.
void use_interface(Redlock& locks) {
    Result<Lock> lock = locks.lock("interface", {.ttl = 1min, .wait = 1min});
    CHECK(lock && lock->extend(1min) && lock->unlock());
}

}  // namespace frozen

#include <redlock/redlock.hpp>
#include <redlock/shards.hpp>
#include <redlock/testing.hpp>
#include <redlock/will.hpp>

namespace frozen {

Options patient() { return {.node_timeout = 20s, .connect_timeout = 20s, .quorum_timeout = 30s}; }

void use_options() {
    Options options;
    static_assert(std::is_same_v<decltype(options.quorum_timeout), std::optional<std::chrono::milliseconds>>);
    static_assert(std::is_same_v<decltype(options.will), std::shared_ptr<const Will>>);
    CHECK(!options.quorum_timeout && options.will == nullptr && WillOptions{}.capacity == 1024);
    options.credentials = {};
    options.retry.decide = {};
    CHECK(!options.credentials && !options.retry.decide);
}

void use_reports() {
    static_assert(std::is_same_v<decltype(LostEvent::nodes), std::vector<NodeReport>>);
    static_assert(std::is_same_v<decltype(ExtendedEvent::nodes), std::vector<NodeReport>>);
    CHECK(to_string(Finding::Code::eviction_unknown) == "eviction_unknown");
    CHECK(to_string(Finding::Code::address_unusable) == "address_unusable");
    Failure failure{errc::unreachable};
    failure.set_advice("look at the nodes");
    CHECK(failure.message().find("look at the nodes") != std::string::npos);
}

void use_test_nodes() {
    testing::Nodes nodes{3};
    Redlock locks{nodes.uris(), patient()};
    CHECK(nodes.take(shared("read"), 1min) > 0 && nodes.is_locked(shared("read")));
    CHECK(nodes[0].is_locked(shared("read")));
    CHECK(locks.try_lock("read", 1min).error() == errc::contended);
    CHECK(nodes.take(one_of("pool", 1), 1min) > 0 && nodes.is_locked(one_of("pool", 1)));
    nodes.release(one_of("pool", 1));
    const Result<Lock> permit = locks.try_lock(one_of("pool", 1), 1min);
    CHECK(permit.has_value());
}

void use_will(const std::string& node, const std::filesystem::path& directory) {
    const pid_t holder = ::fork();
    if (holder == 0) {
        Options options = patient();
        options.will = will_in(directory);
        Redlock locks{node, options};
        const Lock lock = locks.try_lock("covered", 10min).value();
        std::raise(SIGKILL);
    }
    int status = 0;
    CHECK(::waitpid(holder, &status, 0) == holder && WIFSIGNALED(status));
    Redlock locks{node, patient()};
    CHECK(locks.try_lock("covered", 1min).error() == errc::contended);
    const Result<std::size_t> freed = execute_wills(locks, directory);
    CHECK(freed && *freed == 1 && std::filesystem::is_empty(directory));
    const Result<Lock> lock = locks.try_lock("covered", 1min);
    CHECK(lock.has_value());
    Shards shards{{{"only", node}}, patient()};
    CHECK(execute_wills(shards, directory).value() == 0);
    use_interface(locks);
}

struct Listener final : Observer {
    void on_not_covered(const NotCoveredEvent& event) override {
        (event.reason == NotCoveredEvent::Reason::name_too_long ? too_long : full).set_value(event.reason);
    }
    std::promise<NotCoveredEvent::Reason> too_long;
    std::promise<NotCoveredEvent::Reason> full;
};

void use_limits_of_will(const std::string& node, const std::filesystem::path& directory) {
    const auto listener = std::make_shared<Listener>();
    Options options = patient();
    options.observer = listener;
    options.will = will_in(directory, {.capacity = 1});
    Redlock locks{node, options};
    const Result<Lock> pair = locks.try_lock({"one", "two"}, 1min);
    const Result<Lock> lengthy = locks.try_lock(std::string(361, 'x'), 1min);
    CHECK(pair && lengthy);
    CHECK(listener->full.get_future().get() == NotCoveredEvent::Reason::will_is_full);
    CHECK(listener->too_long.get_future().get() == NotCoveredEvent::Reason::name_too_long);
    try {
        static_cast<void>(will_in(directory, {.capacity = 0}));
        fail(__LINE__, "a capacity of 0 is refused");
    } catch (const std::invalid_argument&) {
    }
}

}  // namespace frozen

int main(int argc, char** argv) {
    if (argc != 2) return 2;
    std::string directory = "/dev/shm/redlock.XXXXXX";  // a will needs tmpfs, ext4 or XFS
    if (::mkdtemp(directory.data()) == nullptr) return 2;
    frozen::use_will(argv[1], directory);  // first, because it forks
    frozen::use_limits_of_will(argv[1], directory);
    frozen::use_options();
    frozen::use_reports();
    frozen::use_test_nodes();
    std::filesystem::remove_all(directory);
}
