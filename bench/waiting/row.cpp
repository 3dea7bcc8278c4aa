// SPDX-License-Identifier: Apache-2.0
// Measures one row of bench/waiting.sh on new servers. It also compiles with the last release.
//
//   row        lists the rows: name, and the rate that is judged
//   row NAME   prints the grants and the changes of holder per second
#include <chrono>
#include <cstddef>
#include <exception>
#include <functional>
#include <iostream>
#include <redlock/redlock.hpp>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "../goodput/open_loop.hpp"
#include "../goodput/setting.hpp"
#include "../mixed.hpp"
#include "../optimised.hpp"
#include "../race.hpp"
#include "processes.hpp"
#include "support/cluster.hpp"
#include "support/delay_proxy.hpp"

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;
using Uris = std::vector<std::string>;

struct Row {
    std::string name;
    std::string judged;
    std::function<Rates(const Uris&)> measure;
    std::chrono::microseconds round_trip{0};  // 0: no proxy
    std::size_t nodes = 5;
};

Row goodput(const Setting& setting, int load) {
    const auto measure = [=](const Uris& uris) {
        const Tally tally = OpenLoop::run(setting, load * setting.capacity_per_s(), uris, "hot");
        return Rates{static_cast<double>(tally.granted_waits_ms.size()) / Seconds{setting.window()}.count()};
    };
    return {"goodput/" + setting.name + "/x" + std::to_string(load), "grants", measure, setting.round_trip};
}

Row passing(const std::string& path, std::chrono::microseconds round_trip, std::size_t threads) {
    const auto measure = [=](const Uris& uris) {
        Redlock locks{uris};
        const auto take = [&] { return locks.lock("hot", {.ttl = 10s, .wait = forever}).value(); };
        return Rates{race(threads, take, [](Lock& lock) { lock.unlock(); }).per_s};
    };
    return {"passing/" + path + "/T" + std::to_string(threads), "grants", measure, round_trip};
}

Row processes(const std::string& name, const char* judged, const Contenders& who) {
    return {name, judged, [=](const Uris& uris) { return race_processes(who, uris); }};
}

Row mixed(const std::string& path, std::chrono::microseconds round_trip, unsigned reads_percent) {
    const auto measure = [=](const Uris& uris) {
        Redlock locks{uris};
        return Rates{read_and_write(locks, "hot", reads_percent).per_s};
    };
    return {"mixed/" + path + "/reads" + std::to_string(reads_percent), "grants", measure, round_trip, 3};
}

std::vector<Row> all_rows() {
    std::vector<Row> rows;
    for (const Setting& setting : all_settings()) {
        for (const int load : {1, 10}) rows.push_back(goodput(setting, load));
    }
    for (const auto& [path, round_trip] : {std::pair{"loopback", 0us}, std::pair{"1.6ms", 1600us}}) {
        for (const std::size_t threads : {2U, 8U, 64U}) rows.push_back(passing(path, round_trip, threads));
    }
    Contenders eight{.processes = 8, .threads = 1, .resources = "hot", .hold = 1ms};
    rows.push_back(processes("processes/fenced", "changes", eight));
    eight.fencing = false;
    rows.push_back(processes("processes/plain", "changes", eight));
    Contenders brief{.processes = 3, .threads = 1, .resources = "hot", .hold = 1ms, .rivals_rest = 5ms};
    rows.push_back(processes("brief/fenced", "grants", brief));
    brief.fencing = false;
    rows.push_back(processes("brief/plain", "grants", brief));
    rows.push_back(processes("crowds/lock", "grants", {.processes = 2, .threads = 8, .resources = "hot"}));
    rows.push_back(processes("crowds/permits", "grants",
                             {.processes = 2, .threads = 8, .resources = one_of("hot", 4), .hold = 1ms}));
    for (const auto& [path, round_trip] : {std::pair{"loopback", 0us}, std::pair{"2ms", 2000us}}) {
        for (const unsigned reads_percent : {50U, 90U})
            rows.push_back(mixed(path, round_trip, reads_percent));
    }
    return rows;
}

Rates run(const std::string& name) {
    for (const Row& row : all_rows()) {
        if (row.name != name) continue;
        const test::Cluster nodes{row.nodes};
        if (row.round_trip == 0us) return row.measure(nodes.uris());
        const test::DelayProxy proxy{nodes.uris(), row.round_trip / 2};
        return row.measure(proxy.uris());
    }
    throw std::invalid_argument("there is no row " + name);
}

}  // namespace
}  // namespace redlock::bench

int main(int argc, char** argv) try {
    redlock::bench::exit_unless_optimised("row");
    if (argc == 1) {
        for (const auto& row : redlock::bench::all_rows()) std::cout << row.name << ' ' << row.judged << '\n';
        return 0;
    }
    const auto rates = redlock::bench::run(argv[1]);
    std::cout << rates.grants_per_s << ' ' << rates.changes_per_s << '\n';
    return 0;
} catch (const std::exception& failure) {
    std::cerr << "row: " << failure.what() << '\n';
    return 2;
}
