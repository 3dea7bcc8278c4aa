// SPDX-License-Identifier: Apache-2.0
// Measures one cell of features.py on new servers, and prints the locks per second, and the microseconds of
// processor time per lock in this process and in the first server. It also compiles with the last release.
//
//   features WAY CALLERS SETTING SECONDS

// Debian 12's Asio does not detect the coroutines of clang++.
#define ASIO_HAS_CO_AWAIT 1
#define ASIO_HAS_STD_COROUTINE 1

#include <redlock/c.h>

#include <array>
#include <asio/co_spawn.hpp>
#include <asio/io_context.hpp>
#include <asio/use_awaitable.hpp>
#include <chrono>
#include <cstdio>
#include <ctime>
#include <exception>
#include <functional>
#include <memory>
#include <mutex>
#include <print>
#include <redlock/asio.hpp>
#include <redlock/async.hpp>
#include <redlock/mutex.hpp>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "../compare/by_hand.hpp"
#include "../together.hpp"
#include "setting.hpp"

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

/// Hands out names until its time is over.
class Run {
   public:
    Run(const Setting& setting, std::size_t callers, std::chrono::duration<double> time)
        : setting_{setting},
          end_{Clock::now() + std::chrono::duration_cast<Clock::duration>(time)},
          counts_(callers) {}

    [[nodiscard]] std::size_t callers() const { return counts_.size(); }
    [[nodiscard]] bool goes_on() const { return Clock::now() < end_; }
    [[nodiscard]] std::string next_name(std::size_t caller) {
        return setting_.name(end_.time_since_epoch().count() % 1000, caller, counts_[caller].locks++);
    }
    [[nodiscard]] double locks() const {
        double sum = 0;
        for (const Count& count : counts_) sum += static_cast<double>(count.locks);
        return sum;
    }

   private:
    struct alignas(64) Count {
        std::size_t locks = 0;
    };

    const Setting& setting_;
    Clock::time_point end_;
    std::vector<Count> counts_;
};

using Way = std::function<void(Run&)>;

Way on_threads(std::function<void(std::size_t, const std::string&)> cycle) {
    return [cycle = std::move(cycle)](Run& run) {
        std::vector<std::jthread> threads;
        for (std::size_t i = 0; i < run.callers(); ++i) {
            threads.emplace_back([&, i] {
                while (run.goes_on()) cycle(i, run.next_name(i));
            });
        }
    };
}

Resources resources_for(const std::string& way, const std::string& name) {
    if (way.ends_with("reader")) return shared(name);
    if (way.ends_with("permit")) return one_of(name, 16);
    if (way.ends_with("names")) return {name + "/a", name + "/b", name + "/c"};
    return name;
}

Way in_cxx(const std::string& way, Redlock& locks) {
    const LockOptions how{.ttl = 10s, .wait = way == "wait" ? 10s : 0s, .renew = way == "renew"};
    return on_threads([&, way, how, is_scoped = way == "scope", extends = way == "extend"](
                          std::size_t /*caller*/, const std::string& name) {
        Lock lock = locks.lock(resources_for(way, name), how).value();
        if (extends) lock.extend(20s).value();
        if (!is_scoped) lock.unlock().value();
    });
}

Way with_mutex(Redlock& locks) {
    return on_threads([&](std::size_t /*caller*/, const std::string& name) {
        Mutex mutex{locks, name};
        const std::lock_guard guard{mutex};
    });
}

/// As in the example of c.h.
Way in_c(const Setting& setting) {
    const std::string nodes = setting.uris();
    const std::array<const char*, 3> entries{"nodes", nodes.c_str(), nullptr};
    redlock_client* opened = nullptr;
    if (redlock_open(entries.data(), nullptr, nullptr, &opened, nullptr) != REDLOCK_OK)
        throw std::runtime_error{"cannot open a C client"};
    const std::shared_ptr<redlock_client> client{opened, redlock_close};
    return on_threads([client](std::size_t /*caller*/, const std::string& name) {
        redlock_lock* lock = nullptr;
        redlock_error error;
        if (redlock_acquire(client.get(), name.c_str(), 10000, 2000, REDLOCK_RENEW, &lock, &error) !=
            REDLOCK_OK)
            throw std::runtime_error{error.message};
        redlock_lock_free(lock);
    });
}

Way in_coroutines(const std::string& way, Redlock& locks) {
    return [&, way](Run& run) {
        run_together(locks, run.callers(), [&](std::size_t caller) -> Task<> {
            while (run.goes_on()) {
                const Resources resources = resources_for(way, run.next_name(caller));
                Lock lock = (co_await locks.async_try_lock(resources, 10s)).value();
                if (way != "coroutines-scope") (co_await lock.async_unlock()).value();
            }
        });
    };
}

::asio::awaitable<void> asio_caller(asio::Redlock& locks, Run& run, std::size_t caller) {
    while (run.goes_on()) {
        const Resources resources = run.next_name(caller);
        Lock lock = (co_await locks.async_try_lock(resources, 10s, ::asio::use_awaitable)).value();
        (co_await locks.async_unlock(lock, ::asio::use_awaitable)).value();
    }
}

Way in_asio(const Setting& setting) {
    const auto context = std::make_shared<::asio::io_context>(1);
    const std::shared_ptr<asio::Redlock> locks{new asio::Redlock{*context, setting.uris(), setting.options()},
                                               [context](const asio::Redlock* last) { delete last; }};
    return [context, locks](Run& run) {
        std::size_t running = run.callers();
        const auto on_end = [&](const std::exception_ptr& error) {
            if (error) std::rethrow_exception(error);
            if (--running == 0) context->stop();
        };
        for (std::size_t i = 0; i < run.callers(); ++i)
            co_spawn(*context, asio_caller(*locks, run, i), on_end);
        context->restart();
        context->run();
    };
}

Way by_hand(const Setting& setting, std::size_t callers) {
    const auto connections = std::make_shared<std::vector<ByHand>>();
    for (std::size_t i = 0; i < callers; ++i) connections->emplace_back(setting.first_plain_uri());
    return on_threads([connections](std::size_t caller, const std::string& name) {
        ByHand& own = (*connections)[caller];
        own.unlock(own.lock(name));
    });
}

Way way_of(const std::string& way, const Setting& setting, std::size_t callers, Redlock& locks) {
    if (way == "by-hand") return by_hand(setting, callers);
    if (way == "mutex") return with_mutex(locks);
    if (way == "c") return in_c(setting);
    if (way == "asio") return in_asio(setting);
    return way.starts_with("coroutines") ? in_coroutines(way, locks) : in_cxx(way, locks);
}

double own_seconds() { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

void measure(const std::string& name, std::size_t callers, Setting& setting,
             std::chrono::duration<double> time) {
    Redlock locks{setting.uris(), setting.options()};
    const Way way = way_of(name, setting, callers, locks);
    Run warm_up{setting, callers, time / 5};
    way(warm_up);
    const double own_before = own_seconds();
    const double server_before = setting.server_seconds();
    const Clock::time_point began = Clock::now();
    Run run{setting, callers, time};
    way(run);
    const std::chrono::duration<double> took = Clock::now() - began;
    const double millions = run.locks() / 1e6;
    std::println("{:.0f} {:.1f} {:.1f}", run.locks() / took.count(), (own_seconds() - own_before) / millions,
                 (setting.server_seconds() - server_before) / millions);
}

}  // namespace
}  // namespace redlock::bench

int main(int argc, char** argv) try {
    if (argc != 5) throw std::invalid_argument{"usage: features WAY CALLERS SETTING SECONDS"};
    redlock::bench::Setting setting{argv[3]};
    redlock::bench::measure(argv[1], std::stoul(argv[2]), setting,
                            std::chrono::duration<double>{std::stod(argv[4])});
} catch (const std::exception& error) {
    std::fprintf(stderr, "features: %s\n", error.what());
    return 2;
}
