// SPDX-License-Identifier: Apache-2.0
// The command line of slow.cpp.
#pragma once

#include <chrono>
#include <cmath>
#include <cstddef>
#include <map>
#include <redlock/options.hpp>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

namespace redlock::bench {

inline constexpr const char* slow_usage =
    "usage: slow [NAME=NUMBER]...\n"
    "  clients  Redlocks that share the locks (default: 1)\n"
    "  rate     requests per second that each node gets in the end; 0: no relay (1000)\n"
    "  load     locks, as a multiple of the capacity, which is rate x validity (0.4)\n"
    "  locks    their number; 0: as `load` says (0)\n"
    "  ttl      in ms (3000)\n"
    "  fsync    ms that each fsync takes on two of the three nodes; 0: they write nothing to disk (0)\n"
    "  ramp     ms in which the relay goes from 3.5 times the rate down to the rate; 0: two ttls (0)\n"
    "  watch    ms from then until the locks are counted; 0: 8/3 ttls (0)\n"
    "It prints: locks, capacity, lost, not granted.";

struct SlowSetting {
    std::size_t clients = 0;
    std::size_t locks = 0;
    std::size_t capacity = 0;
    double rate_per_s = 0;
    std::chrono::milliseconds ttl{0};
    std::chrono::duration<double> validity{0};
    std::chrono::milliseconds fsync{0};
    std::chrono::milliseconds ramp{0};
    std::chrono::milliseconds watch{0};
};

// Returns the number for each name of the usage text.
[[nodiscard]] inline std::map<std::string, double> slow_numbers(const std::vector<std::string>& words) {
    std::map<std::string, double> numbers{{"clients", 1}, {"rate", 1000}, {"load", 0.4}, {"locks", 0},
                                          {"ttl", 3000},  {"fsync", 0},   {"ramp", 0},   {"watch", 0}};
    for (const std::string& word : words) {
        std::istringstream text{word};
        std::string name;
        double number = 0;
        std::getline(text, name, '=');
        if (!numbers.contains(name) || !(text >> number) || !text.eof() || number < 0 || number > 1e7)
            throw std::invalid_argument{"cannot use " + word + "\n" + slow_usage};
        numbers[name] = number;
    }
    return numbers;
}

[[nodiscard]] inline SlowSetting parse_slow_setting(const std::vector<std::string>& words) {
    const std::map<std::string, double> numbers = slow_numbers(words);
    const auto count = [](double number) { return static_cast<std::size_t>(std::llround(number)); };
    const auto time = [&](const char* name, std::chrono::milliseconds if_zero = {}) {
        return numbers.at(name) > 0 ? std::chrono::milliseconds{std::llround(numbers.at(name))} : if_zero;
    };
    const Options options;
    SlowSetting setting;
    setting.clients = count(numbers.at("clients"));
    setting.rate_per_s = numbers.at("rate");
    setting.ttl = time("ttl");
    setting.validity = setting.ttl * (1 - options.drift_factor) - options.drift_floor;
    if (setting.validity.count() <= 0) throw std::invalid_argument{"the ttl leaves no validity"};
    const double capacity = setting.rate_per_s * setting.validity.count();
    setting.capacity = count(capacity);
    setting.locks = count(numbers.at("locks") > 0 ? numbers.at("locks") : numbers.at("load") * capacity);
    setting.fsync = time("fsync");
    setting.ramp = time("ramp", 2 * setting.ttl);
    setting.watch = time("watch", setting.ttl * 8 / 3);
    if (setting.clients == 0 || setting.locks == 0)
        throw std::invalid_argument{std::string{"it needs a client and a lock\n"} + slow_usage};
    return setting;
}

}  // namespace redlock::bench
