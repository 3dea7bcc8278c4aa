// SPDX-License-Identifier: Apache-2.0
// A plugin with its own copy of the library. Most functions destroy their Redlock while one of the library's
// threads is in `block`.
#include <netdb.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string_view>
#include <utility>

#include "host/plugin.hpp"
#include "redlock/async.hpp"
#include "redlock/observer.hpp"
#include "redlock/redlock.hpp"
#include "redlock/signals.hpp"

namespace {

using namespace std::chrono_literals;
using redlock::test::PluginHost;

const PluginHost* name_server = nullptr;

// Blocks the thread that destroys it.
[[nodiscard]] std::shared_ptr<void> slow_to_destroy(const PluginHost& host) {
    return {nullptr, [&host](void* /*nothing*/) { host.block(); }};
}

// The callback destroys itself first, so nobody waits for it. It then drops `owned` last.
void block_when(const std::stop_token& fired, const PluginHost& host, std::shared_ptr<void> owned) {
    static std::optional<std::stop_callback<std::function<void()>>> callback;
    callback.emplace(fired, [&host, owned = std::move(owned)] {
        const auto kept = std::pair{&host, owned};
        callback.reset();
        kept.first->block();
    });
    host.await_blocked();
}

int initializations = 0;

[[gnu::constructor]] void count_initialization() { ++initializations; }

// Exits with 7 if all is well.
[[gnu::destructor]] void end_a_redlock_at_exit() {
    if (std::getenv("ENDS_AT_EXIT") == nullptr) return;
    const auto hang = [](redlock::Level /*level*/, std::string_view /*text*/) { ::pause(); };
    static_cast<void>(redlock::Redlock{"unix:///none", {.observer = redlock::log_to(hang)}}.nodes());
    std::_Exit(initializations == 1 ? 7 : 1);
}

}  // namespace

extern "C" {

// Only this plugin sees it.
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
int getaddrinfo(const char* /*name*/, const char* /*service*/, const addrinfo* /*hints*/,
                addrinfo** /*found*/) {
    name_server->block();
    return EAI_AGAIN;
}

void plugin_lookup(const PluginHost& host) {
    name_server = &host;
    redlock::Redlock locks{"redis://node.test", {.connect_timeout = 1s}};
    static_cast<void>(locks.nodes());
    host.await_blocked();
}

void plugin_credentials(const PluginHost& host) {
    redlock::Options options{.connect_timeout = 1s};
    options.credentials = [&host](const redlock::Endpoint& /*node*/) {
        host.block();
        return redlock::Credentials{};
    };
    redlock::Redlock locks{host.nodes, options};
    static_cast<void>(locks.nodes());
    host.await_blocked();
}

void plugin_observer(const PluginHost& host) {
    const auto log = [&host](redlock::Level /*level*/, std::string_view /*text*/) { host.block(); };
    redlock::Redlock locks{host.nodes, {.observer = redlock::log_to(log)}};
    static_cast<void>(locks.nodes());
    host.await_blocked();
}

void plugin_lost(const PluginHost& host) {
    redlock::Redlock locks{host.nodes};
    const redlock::Lock lock = locks.lock("lost", {.ttl = 1s, .wait = 1min}).value();
    block_when(lock.lost(), host, nullptr);
}

// The last owner is on one of the library's threads, as after an asynchronous call.
void plugin_owner(const PluginHost& host) {
    redlock::Redlock locks{host.nodes};
    const auto lock = std::make_shared<redlock::Lock>(
        redlock::sync_wait(locks.async_lock("owner", {.ttl = 1s, .wait = 1min})).value());
    block_when(lock->lost(), host, lock);
}

// The last owner is an asynchronous lock, so another thread destroys the options.
void plugin_destructor(const PluginHost& host) {
    redlock::Options options{.io_thread = true};
    options.credentials = [kept = slow_to_destroy(host)](const redlock::Endpoint& /*node*/) {
        return redlock::Credentials{};
    };
    auto locks = std::make_unique<redlock::Redlock>(host.nodes, std::exchange(options, {}));
    const auto lock = redlock::sync_wait(locks->async_lock("last", {.wait = 1min}));
    locks.reset();
}

// The call has returned, but its thread has not ended.
void plugin_thread_exit(const PluginHost& host) {
    redlock::Options options;
    options.credentials = [&host](const redlock::Endpoint& /*node*/) {
        thread_local const std::shared_ptr<void> kept = slow_to_destroy(host);
        return redlock::Credentials{};
    };
    redlock::Redlock locks{host.nodes, options};
    static_cast<void>(locks.nodes());
    host.await_blocked();
}

void plugin_quick(const PluginHost& host) {
    redlock::Options options{.node_timeout = 10s, .io_thread = true};
    options.observer = std::make_shared<redlock::Observer>();
    redlock::Redlock locks{host.nodes, options};
    const redlock::Lock lock = locks.lock("quick", {.wait = 1min, .renew = true}).value();
}

void plugin_stop_on_signals(std::stop_token& token) { token = redlock::stop_on_signals(); }

void plugin_throw(const PluginHost& /*host*/) {
    throw redlock::Error{redlock::Failure{redlock::errc::contended}};
}
}
