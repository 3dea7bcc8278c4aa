// SPDX-License-Identifier: Apache-2.0
// Empty restarts at an orchestrator's pace, which is much quicker than the renewals. Restarts in turn must
// cost no lock, and the holders must soon learn of a restart of all nodes.
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <exception>
#include <stdexcept>
#include <string>
#include <vector>

#include "chaos/end_signals.hpp"
#include "chaos/rolling_fleet.hpp"
#include "chaos/settings.hpp"
#include "support/cluster.hpp"
#include "support/eventually.hpp"

namespace redlock::chaos {
namespace {

using namespace std::chrono_literals;
using std::to_string;
using std::chrono::milliseconds;

constexpr const char* usage =
    "usage: redlock_restarts NODES TTL ROUNDS\n"
    "  NODES   3 to 9\n"
    "  TTL     of the locks, in seconds, 5 to 3600\n"
    "  ROUNDS  how often each node restarts, 1 to 1000\n"
    "Exit status: 0, passed; 1, failed; 2, it could not be run; 130, interrupted.\n";

constexpr milliseconds pause_between = 2s;  // from one node's return to the end of the next
constexpr milliseconds time_to_notice = 2s;
// The longer a node is down, the longer its clients wait before they connect again.
constexpr std::array<milliseconds, 4> outages{0ms, 300ms, 0ms, 2500ms};

// Returns `has_passed`.
bool report(bool has_passed, const std::string& text) {
    std::printf("%s: %s\n", has_passed ? "passed" : "FAILED", text.c_str());
    std::fflush(stdout);
    return has_passed;
}

class Restarts {
   public:
    Restarts(std::size_t nodes, milliseconds ttl, const EndSignals& signals)
        : signals_{signals},
          cluster_{nodes},
          fleet_{cluster_.uris(), {.ttl = ttl, .writers = 1000, .has_default_timeouts = true}} {
        let_pass(pause_between);
    }

    [[nodiscard]] bool in_turn(std::size_t rounds) {
        const std::size_t restarts = rounds * cluster_.size();
        for (std::size_t i = 0; i < restarts; ++i) {
            test::RedisServer& node = cluster_[i % cluster_.size()];
            node.kill();
            let_pass(outages.at(i % outages.size()));
            node.restart(test::Data::discard);
            let_pass(pause_between);
            if (!is_well("after restart " + to_string(i + 1))) return false;
        }
        if (!fleet_.gives_way()) return report(false, "a waiter did not get its lock after the release");
        return is_well("at the release") &&
               report(true, to_string(restarts) + " restarts kept " + fleet_.description());
    }

    [[nodiscard]] bool all_at_once() {
        if (!is_well("before all nodes restart")) return false;
        cluster_.kill_first(cluster_.size());
        let_pass(outages.back());
        cluster_.restart_all(test::Data::discard);
        const auto returned = std::chrono::steady_clock::now();
        const bool do_all_know = test::eventually(5 * time_to_notice, [&] { return fleet_.unaware() == 0; });
        const auto took = std::chrono::steady_clock::now() - returned;
        return report(do_all_know && took <= time_to_notice,
                      to_string(took / 1ms) + " ms after all nodes returned empty, lost() had fired for all" +
                          (do_all_know ? "" : " but " + to_string(fleet_.unaware())) + " holders");
    }

   private:
    void let_pass(milliseconds time) const {
        if (signals_.arrived_within(time)) throw std::runtime_error{"interrupted"};
    }

    [[nodiscard]] bool is_well(const std::string& when) const {
        std::string text;
        for (const std::string& problem : fleet_.problems()) text.append("; ").append(problem);
        return text.empty() || report(false, when + text);
    }

    const EndSignals& signals_;
    test::Cluster cluster_;
    Fleet fleet_;
};

int run(const std::vector<std::string>& arguments, const EndSignals& signals) {
    if (!arguments.empty() && arguments.front() == "--help") return std::fputs(usage, stdout) < 0 ? 2 : 0;
    const auto argument = [&](std::size_t index, std::uint64_t least, std::uint64_t most) {
        const std::uint64_t n = arguments.size() == 3 ? number(arguments[index]).value_or(0) : 0;
        if (n < least || n > most) throw std::invalid_argument{usage};
        return static_cast<std::size_t>(n);
    };
    const std::size_t nodes = argument(0, 3, 9);
    const std::chrono::seconds ttl{argument(1, 5, 3600)};
    const std::size_t rounds = argument(2, 1, 1000);
    const bool are_kept = Restarts{nodes, ttl, signals}.in_turn(rounds);
    const bool are_told = Restarts{nodes, ttl, signals}.all_at_once();
    return are_kept && are_told ? 0 : 1;
}

}  // namespace
}  // namespace redlock::chaos

int main(int argc, char** argv) {
    const redlock::chaos::EndSignals signals;
    try {
        return redlock::chaos::run({argv + 1, argv + argc}, signals);
    } catch (const std::exception& error) {
        std::fprintf(stderr, "redlock_restarts: %s\n", error.what());
        return signals.arrived_within({}) ? 130 : 2;
    }
}
