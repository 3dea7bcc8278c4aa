// SPDX-License-Identifier: Apache-2.0
// A program written against 0.3.0 (commit a76b7b8). Never edit it: if it fails, fix the library.
// It uses the public names that 0.3 added outside the module: the test nodes, REDLOCK_0_1_NAMES, and those
// that need Asio, hiredis, OpenSSL or prometheus-cpp. Its argument is the unix:// URI of an empty node.
#define REDLOCK_0_1_NAMES

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <redlock/asio.hpp>
#include <redlock/hiredis/fenced.hpp>
#include <redlock/mutex.hpp>
#include <redlock/prometheus.hpp>
#include <redlock/testing.hpp>
#include <redlock/tls.hpp>

#include <asio/io_context.hpp>

#define CHECK(...) ((__VA_ARGS__) ? void() : fail(__LINE__, #__VA_ARGS__))

namespace {

using namespace std::chrono_literals;

[[noreturn]] void fail(int line, const char* condition) {
    std::fprintf(stderr, "release_0_3_components.cpp:%d: %s\n", line, condition);
    std::_Exit(1);
}

redlock::Options patient() { return {.node_timeout = 20s, .connect_timeout = 20s}; }

// None of these connects.
void use_0_1_names() {
    using Transport = redlock::hiredis::Transport;
    using Clock = redlock::LeaseClock;
    static_assert(std::is_same_v<redlock::Redlock<>, redlock::Redlock<Transport, Clock>>);
    static_assert(std::is_same_v<redlock::Mutex<>, redlock::Mutex<Transport, Clock>>);
    static_assert(std::is_same_v<decltype(redlock::Redlock(std::declval<std::unique_ptr<Transport>>())),
                                 redlock::Redlock<>>);
    const redlock::Redlock words{"unix:///a", "unix:///b", "unix:///c"};
    redlock::Redlock locks{"unix:///a", patient()};
    const redlock::Mutex mutex{locks, "a"};
    static_assert(std::is_same_v<decltype(words), const redlock::Redlock<>>);
    static_assert(std::is_same_v<decltype(mutex), const redlock::Mutex<>>);
}

void use_test_nodes() {
    CHECK(redlock::testing::Nodes{}.size() == 3);
    redlock::testing::Nodes nodes{1};
    redlock::testing::Node& node = nodes[0];
    CHECK(nodes.uris() == std::vector<std::string>{std::as_const(nodes)[0].uri()});
    CHECK(&*nodes.begin() == &node && nodes.begin() != nodes.end());
    node.hang();
    node.delay(1ms);
    node.stop();
    node.heal();
    node.disconnect();

    const std::uint64_t taken = nodes.take("a", 10min);
    CHECK(nodes.is_locked("a") && node.is_locked("a"));
    redlock::Redlock<> locks{nodes.uris(), patient()};
    CHECK(locks.try_lock("a", 10min).error() == redlock::errc::contended);
    nodes.release("a");
    redlock::Lock lock = locks.try_lock("a", 10min).value();
    CHECK(lock.fencing_token() > taken && lock.unlock() && !nodes.is_locked("a"));

    nodes.take("b", 10min);
    node.forget();
    CHECK(!node.is_locked("b"));
    node.refuse_writes();
    CHECK(locks.try_lock("b", 10min).error() == redlock::errc::unreachable);
    for (redlock::testing::Node& each : nodes) each.heal();
    nodes.take("c", 10min);
    node.jump_clock(1h);
    CHECK(!node.is_locked("c"));
}

void use_asio(const std::string& node) {
    redlock::asio::net::io_context context;
    redlock::asio::Redlock locks{context, node, patient()};
    redlock::Lock lock = locks.blocking().try_lock("asio", 10min).value();
    locks.async_share(lock, [](const redlock::Result<void>& result) { CHECK(result); });
    context.run();
    CHECK(lock.is_shared());
}

void use_hiredis(const std::string& node) {
    namespace hiredis = redlock::hiredis;
    const hiredis::NoSigpipe no_sigpipe;
    redisContext* data = redisConnectUnix(redlock::Endpoint{node}.path().c_str());
    CHECK(data != nullptr && data->err == 0);
    CHECK(hiredis::fenced(*data, "fence", 2, {"SET", "data", "abc"}));
    CHECK(hiredis::fenced_read(*data, "fence", 4, {"STRLEN", "data"}).value()->integer == 3);
    CHECK(hiredis::fenced_read_eval(*data, "fence", 3, {"return 7"}).value()->integer == 7);
    CHECK(hiredis::fenced_read(*data, "fence", 1, {"GET", "data"}).error() == redlock::errc::fenced);
    CHECK(hiredis::fenced(*data, "fence", 3, {"DEL", "data"}).error() == redlock::errc::fenced);
    redisFree(data);
}

constexpr redlock::CertificateDates dates{std::chrono::sys_seconds{1s}, std::chrono::sys_seconds{2s}};
static_assert(dates.not_before.time_since_epoch() == 1s && dates.not_after.time_since_epoch() == 2s);

struct OwnSession : redlock::TlsSession {
    [[nodiscard]] State state() const noexcept override { return State::closed; }
    [[nodiscard]] const std::string& error() const noexcept override { return no_error; }
    void receive(std::string_view /*wire*/) override {}
    void take_outgoing(std::string& /*wire*/) override {}
    void write(std::string_view /*plain*/) override {}
    [[nodiscard]] std::size_t read(std::span<char> /*plain*/) override { return 0; }
    [[nodiscard]] bool has_plain() override { return false; }
    [[nodiscard]] std::optional<redlock::CertificateDates> peer_certificate() const override { return dates; }
    [[nodiscard]] std::unique_ptr<redlock::TlsSession> without_resumption() const override { return nullptr; }

    std::string no_error;
};

struct OwnTls : redlock::Tls {
    [[nodiscard]] std::unique_ptr<redlock::TlsSession> connect(const std::string& /*host*/,
                                                               std::uint16_t /*port*/,
                                                               std::string& /*error*/) const override {
        return std::make_unique<OwnSession>();
    }
    [[nodiscard]] std::optional<redlock::CertificateDates> own_certificate() const override { return dates; }
    [[nodiscard]] std::string reload_error() const override { return "why"; }
};

void use_tls() {
    const std::shared_ptr<const redlock::Tls> own = std::make_shared<OwnTls>();
    std::string error;
    const std::unique_ptr<redlock::TlsSession> session = own->connect("host", 1, error);
    CHECK(session->peer_certificate() && !session->without_resumption());
    CHECK(own->own_certificate() && own->reload_error() == "why");
    const std::shared_ptr<const redlock::Tls> tls = redlock::openssl_tls();
    CHECK(!tls->own_certificate() && tls->reload_error().empty());
}

void use_prometheus() {
    const auto registry = std::make_shared<prometheus::Registry>();
    redlock::PrometheusObserver metrics{registry};
    const redlock::NodeEvent about_node{redlock::Event{}, 0, "node"};
    CHECK(metrics.wants_status());
    metrics.on_shared(redlock::SharedEvent{});
    metrics.on_other_list(redlock::OtherListEvent{about_node, "them", 5, true});
    metrics.on_node_quarantined(redlock::QuarantinedEvent{about_node, 1s});
    metrics.on_status(redlock::StatusEvent{redlock::Event{}, {{"node", true, {}, 1us}}});
    const auto has = [families = registry->Collect()](std::string_view name) {
        bool is_found = false;
        for (const auto& family : families) is_found = is_found || family.name == name;
        return is_found;
    };
    CHECK(has("redlock_reader_calls_total") && has("redlock_shares_total") && has("redlock_build_info"));
    CHECK(has("redlock_other_lists_total") && has("redlock_oldest_lock_age_seconds"));
    CHECK(has("redlock_node_quarantined") && has("redlock_node_clock_offset_seconds"));
}

}  // namespace

int main(int argc, char** argv) {
    CHECK(argc == 2);
    use_0_1_names();
    use_test_nodes();
    use_asio(argv[1]);
    use_hiredis(argv[1]);
    use_tls();
    use_prometheus();
}
