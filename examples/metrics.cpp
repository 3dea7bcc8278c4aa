// SPDX-License-Identifier: Apache-2.0
// A service that exports its lock metrics to Prometheus:  metrics URI,URI,... [ADDRESS]
//
// Four workers process orders, one at a time for each customer. The metrics are at
// http://127.0.0.1:9469/metrics, or at ADDRESS. metrics/ has a Prometheus configuration and a Grafana
// dashboard for them. Press Ctrl-C to exit. The service also exits if it loses a lock, but only after
// Prometheus has had time to see that.

#include <atomic>
#include <chrono>
#include <exception>
#include <iostream>
#include <memory>
#include <random>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <prometheus/exposer.h>
#include <prometheus/registry.h>
#include <redlock/observer.hpp>
#include <redlock/production.hpp>
#include <redlock/prometheus.hpp>
#include <redlock/signals.hpp>

#include "support/pause.hpp"

using namespace std::chrono_literals;

namespace {

constexpr auto scrape_interval = 5s;  // as in metrics/prometheus.yml

/// Returns the part of a name before its slash, so "orders/1" and "orders/2" share one time series.
std::string kind_of(std::string_view resource) { return std::string{resource.substr(0, resource.find('/'))}; }

void work(redlock::Redlock& locks, const std::stop_token& stop, std::atomic<bool>& has_lost) {
    std::minstd_rand random{std::random_device{}()};
    while (!stop.stop_requested() && !has_lost) {
        const std::string customer = "orders/" + std::to_string(random() % 3);
        auto lock = locks.lock(customer, {.ttl = 3s, .wait = 100ms, .renew = true, .stop = stop});
        if (!lock) {
            example::pause(15ms, stop);
            continue;
        }
        // Now and then the work takes so long that the lock is renewed.
        const auto time = random() % 50 == 0 ? 1200ms : std::chrono::milliseconds{random() % 30};
        if (lock->remaining() > time) std::this_thread::sleep_for(time);  // the work
        const auto released = lock->unlock();
        if (!released && released.error() == redlock::errc::lost) has_lost = true;
    }
}

}  // namespace

int main(int argc, char** argv) {
    if (argc != 2 && argc != 3) return std::cerr << "usage: metrics URI,URI,... [ADDRESS]\n", 2;
    try {
        const std::stop_token stop = redlock::stop_on_signals();
        const std::string address = argc == 3 ? argv[2] : "127.0.0.1:9469";
        const auto registry = std::make_shared<prometheus::Registry>();
        prometheus::Exposer exposer{address};
        exposer.RegisterCollectable(registry);

        auto settings = redlock::Settings::from({{"nodes", argv[1]}});
        const auto metrics = std::make_shared<redlock::PrometheusObserver>(
            registry, redlock::PrometheusOptions{.labels = {{"service", "shop"}}, .resource_label = kind_of});
        settings.options.observer = redlock::combine_observers({settings.options.observer, metrics});
        redlock::Redlock locks{settings};
        std::cout << "http://" << address << "/metrics\n" << std::flush;
        std::atomic<bool> has_lost{false};
        std::vector<std::jthread> workers;
        workers.reserve(4);
        for (int i = 0; i < 4; ++i) workers.emplace_back([&] { work(locks, stop, has_lost); });
        for (std::jthread& worker : workers) worker.join();
        if (!has_lost) return 0;
        // Without another scrape, this would look like an orderly exit, and no alert would fire.
        std::cerr << "a lock was lost; staying up for a scrape\n";
        example::pause(2 * scrape_interval, stop);
        return 1;
    } catch (const std::exception& error) {
        return std::cerr << error.what() << '\n', 1;
    }
}
