// SPDX-License-Identifier: Apache-2.0
// A global Redlock that logs to spdlog, even after main() has returned.
//
//   REDLOCK_NODES=URI,URI,... global_log

#include <spdlog/spdlog.h>

#include <string_view>

#include <redlock/observer.hpp>
#include <redlock/production.hpp>

using namespace std::chrono_literals;

namespace {

// The observer owns the logger. spdlog::info() would reach one that is destroyed before `locks`.
const auto to_spdlog = [logger = spdlog::default_logger()](redlock::Level level, std::string_view text) {
    switch (level) {
        case redlock::Level::debug: return logger->debug("{}", text);
        case redlock::Level::info: return logger->info("{}", text);
        case redlock::Level::warning: return logger->warn("{}", text);
        case redlock::Level::error: return logger->error("{}", text);
    }
};

redlock::Redlock locks = [] {
    auto settings = redlock::Settings::from_environment();
    settings.options.observer = redlock::log_to(to_spdlog);
    return redlock::Redlock{settings};
}();

}  // namespace

int main() {
    spdlog::set_level(spdlog::level::debug);
    const auto lock = locks.lock("example/global", {.ttl = 10s, .wait = 10s});
    return lock ? 0 : 1;
}
