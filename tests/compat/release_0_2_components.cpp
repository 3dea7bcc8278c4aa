// SPDX-License-Identifier: Apache-2.0
// A program written against 0.2.0 (commit 69b8ca7). Never edit it: if it fails, fix the library.
// It uses the public names that need Asio, hiredis, OpenSSL or prometheus-cpp. They are header-only in every
// way of linking. Its argument is the unix:// URI of an empty node.
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>

#include <redlock/asio.hpp>
#include <redlock/hiredis/fenced.hpp>
#include <redlock/prometheus.hpp>
#include <redlock/tls.hpp>

#include <asio/io_context.hpp>

#define CHECK(...) ((__VA_ARGS__) ? void() : fail(__LINE__, #__VA_ARGS__))

namespace {

using namespace std::chrono_literals;

[[noreturn]] void fail(int line, const char* condition) {
    std::fprintf(stderr, "release_0_2_components.cpp:%d: %s\n", line, condition);
    std::_Exit(1);
}

void use_asio(const std::string& node, const redlock::Options& options) {
    using Executor = redlock::asio::Redlock::executor_type;
    static_assert(std::is_same_v<redlock::asio::Redlock::rebind_executor<Executor>::other,
                                 redlock::asio::BasicRedlock<>>);
    redlock::asio::net::io_context context;
    redlock::asio::Redlock locks{context, node, options};
    CHECK(locks.get_executor() && locks.blocking().options().tls);
    redlock::Lock lock;
    const auto keep = [&](redlock::Result<redlock::Lock> result) { lock = std::move(result).value(); };
    const auto succeed = [](const redlock::Result<void>& result) { CHECK(result); };
    const auto run = [&] {
        context.restart();
        context.run();
    };
    locks.async_try_lock("asio/a", 60s, keep);
    run();
    locks.async_lock("asio/b", {.ttl = 60s}, keep);
    run();
    locks.async_adopt(lock.detach(), {.ttl = 60s}, keep);
    run();
    locks.async_adopt("asio/b", lock.detach(), {.ttl = 60s}, keep);
    run();
    locks.async_extend(lock, 60s, succeed);
    run();
    locks.async_unlock(lock, succeed);
    run();
}

void use_hiredis(const std::string& node) {
    namespace hiredis = redlock::hiredis;
    static_assert(std::is_same_v<hiredis::ReplyPtr::deleter_type, hiredis::FreeReply>);
    const hiredis::NoSigpipe no_sigpipe;
    redisContext* data = redisConnectUnix(redlock::Endpoint{node}.path().c_str());
    CHECK(data != nullptr && data->err == 0);
    CHECK(hiredis::fenced(*data, "fence", 2, {"INCR", "count"}).value()->integer == 1);
    CHECK(hiredis::fenced_eval(*data, "fence", 1, {"return 1"}).error() == redlock::errc::fenced);
    redisFree(data);
}

}  // namespace

int main(int argc, char** argv) {
    CHECK(argc == 2);
    const redlock::TlsOptions t{"a", "b", "c", "d", "e", redlock::TlsVersion::tls_1_2};
    CHECK(t.ca_file + t.ca_directory + t.cert_file + t.key_file + t.server_name == "abcde");
    const std::shared_ptr<const redlock::Tls> tls =
        redlock::openssl_tls({.min_version = redlock::TlsVersion::tls_1_3});

    const auto registry = std::make_shared<prometheus::Registry>();
    const redlock::PrometheusOptions labels{
        .labels = {{"app", "frozen"}},
        .resource_label = [](std::string_view name) { return std::string{name}; }};
    const auto metrics = std::make_shared<redlock::PrometheusObserver>(registry, labels);
    use_asio(argv[1], {.node_timeout = 20s, .connect_timeout = 20s, .tls = tls, .observer = metrics});
    CHECK(!registry->Collect().empty());
    use_hiredis(argv[1]);
}
