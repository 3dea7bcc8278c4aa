// SPDX-License-Identifier: Apache-2.0
// A program written against 0.5.0 (commit 0c266a1b). Never edit it: if it fails, fix the library.
// It uses the public names that 0.5 added. Its argument is the URI of an empty node with default settings.
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <memory>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <version>

#define forever for (;;)  // NOLINT(readability-identifier-naming): as in Qt

#include <redlock/fencing.hpp>
#include <redlock/format.hpp>
#include <redlock/leader.hpp>
#include <redlock/observer.hpp>
#include <redlock/redlock.hpp>

#if __has_include(<fmt/format.h>)
#define FMT_HEADER_ONLY
#include <redlock/fmt.hpp>
#endif

#undef forever

#define CHECK(...) ((__VA_ARGS__) ? void() : fail(__LINE__, #__VA_ARGS__))

namespace frozen {

using namespace redlock;  // NOLINT(google-build-using-namespace): the program is a list of its names
using namespace std::chrono_literals;
using std::chrono::milliseconds;

[[noreturn]] void fail(int line, const char* what) {
    std::fprintf(stderr, "release_0_5.cpp:%d: not so: %s\n", line, what);
    std::exit(1);
}

bool is_refused(const auto& call) {
    try {
        static_cast<void>(call());
    } catch (const std::invalid_argument&) {
        return true;
    }
    return false;
}

void use_options() {
    const Options options;
    static_assert(std::is_same_v<decltype(options.watch_interval), milliseconds>);
    static_assert(std::is_same_v<decltype(options.close_timeout), std::optional<milliseconds>>);
    CHECK(options.watch_interval == 1s && !options.close_timeout);
    static_assert(endless == forever && endless == milliseconds::max());
    CHECK(LeaderOptions{}.stop_time == 0ms && LeaderOptions{3s, endless, 1s}.stop_time == 1s);
    CHECK(is_refused([] { return Endpoints{static_cast<const char*>(nullptr)}; }));
}

// The positional lists fail if a field is inserted; the names fail if one is renamed.
void use_reports() {
    CHECK(to_string(Finding::Code::atomicity_unknown) == "atomicity_unknown");
    CHECK(to_string(Finding::Code::undeclared_keys) == "undeclared_keys");
    using Kind = WillEvent::Kind;
    static_assert(Kind{0} == Kind::missing && Kind{1} == Kind::restored && Kind{2} == Kind::other_boot &&
                  Kind{3} == Kind::other_user);
    const WillEvent will{Event{}, Kind::restored, "path", "detail"};
    CHECK(will.kind == Kind::restored && will.path == "path" && will.detail == "detail");
    const PatienceGrownEvent grown{Event{}, 1ms, 2ms};
    CHECK(grown.answered_after == 1ms && grown.patience == 2ms);
    const UnsafeNodeEvent unsafe{NodeEvent{}, true, false};
    CHECK(unsafe.may_evict && !unsafe.may_forget);
    const ClockOffsetEvent clock{Event{}, 3us, "detail"};
    CHECK(clock.offset == 3us && clock.detail == "detail");
}

void use_printing() {
    const Failure failure{errc::contended, "orders"};
    const std::string expected = failure.message() + " lost";
    std::ostringstream out;
    out << failure << ' ' << errc::lost;
    CHECK(out.str() == expected);
    out << make_error_code(errc::lost);
    CHECK(out.str().starts_with(expected + "redlock:"));
    CHECK(make_error_code(errc::lost) == errc::lost && std::error_code{} != errc::lost);
#ifdef __cpp_lib_format
    CHECK(std::format("{}{:>5}", failure, errc::lost) == expected);
#endif
#ifdef FMT_HEADER_ONLY
    CHECK(fmt::format("{}{:>5}", failure, errc::lost) == expected);
#endif
}

// Programs bind the parameters by position, and pass data() to the C API.
void use_mysql() {
    const auto takes = [](std::string_view statement, int parameters) {
        for (const char letter : statement) parameters -= letter == '?' ? 1 : 0;
        return parameters == 0 && std::string{statement.data()} == statement;
    };
    CHECK(takes(mysql_fence_table, 0) && takes(mysql_fence_record, 3) && takes(mysql_fence_check, 2));
    CHECK(takes(mysql_idle_limit, 1) && takes(mysql_idle_limit_reset, 0));
    // The data format includes the table.
    for (const char* part : {" redlock_fence (", "resource VARBINARY(3072) ", "token BIGINT UNSIGNED "})
        CHECK(mysql_fence_table.find(part) != std::string_view::npos);
}

void use_time_to_stop(Redlock& locks) {
    const Lock lock = locks.try_lock("expiring", 10min).value();
    const std::stop_token later = lock.expiring(1s);
    std::promise<void> fired;
    const std::stop_callback on_time{lock.expiring(1h), [&] { fired.set_value(); }};
    fired.get_future().wait();
    CHECK(!later.stop_requested() && !lock.lost().stop_requested() && lock.owns_lock());
    CHECK(is_refused([&] { return lock.expiring(-1ms); }));

    std::stop_source stop;
    const LeaderElection::Work work = [&](const Lock& held, const std::stop_token& must_stop) {
        CHECK(held.owns_lock() && !must_stop.stop_requested());
        stop.request_stop();
    };
    LeaderElection election{locks, "leader", work, {.ttl = 10min, .term = endless, .stop_time = 1min}};
    election.run(stop.get_token());
    CHECK(is_refused([&] { return LeaderElection{locks, "leader", work, {.ttl = 10min, .stop_time = 1h}}; }));
}

struct Listener final : Observer {
    void on_patience_grown(const PatienceGrownEvent& /*event*/) override {}
    void on_will(const WillEvent& /*event*/) override {}
    void on_clock_offset(const ClockOffsetEvent& /*event*/) override {}
    void on_node_unsafe(const UnsafeNodeEvent& event) override { unsafe.set_value(event); }
    std::promise<UnsafeNodeEvent> unsafe;
};

void use_node(const std::string& node) {
    const auto listener = std::make_shared<Listener>();
    Redlock locks{node,
                  {.node_timeout = 20s,
                   .connect_timeout = 20s,
                   .observer = listener,
                   .watch_interval = 0ms,
                   .close_timeout = 30s}};
    use_time_to_stop(locks);
    const UnsafeNodeEvent event = listener->unsafe.get_future().get();
    CHECK(event.node == 0 && event.may_forget && !event.may_evict && !event.detail.empty());
}

}  // namespace frozen

int main(int argc, char** argv) {
    if (argc != 2) return 2;
    frozen::use_options();
    frozen::use_reports();
    frozen::use_printing();
    frozen::use_mysql();
    frozen::use_node(argv[1]);
}
