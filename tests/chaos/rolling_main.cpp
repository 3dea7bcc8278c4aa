// SPDX-License-Identifier: Apache-2.0
// Rolling faults on real nodes. Every renewed lock must last as long as only a minority is faulty, and one
// ttl passes between the end of a fault and the start of the next.
#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <exception>
#include <future>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "chaos/end_signals.hpp"
#include "chaos/rolling_fleet.hpp"
#include "chaos/settings.hpp"
#include "support/cluster.hpp"

namespace redlock::chaos {
namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr const char* usage =
    "usage: redlock_rolling [OPTION VALUE]...\n"
    "  --rounds N       how often each node fails, 1 to 10000 (10)\n"
    "  --nodes N        3 to 9 (one run with 5, one with 3)\n"
    "  --fault F        empty or aof: restarts without or with data; hang: SIGSTOP (one run with each)\n"
    "  --jobs N         runs side by side, 1 to 6 (2); each needs up to a quarter of a processor\n"
    "  --ttl MS         of the locks, and the time between faults, 100 to 60000 (2000)\n"
    "  --writers N      each has a thread that waits for its lock, 1 to 1000 (100)\n"
    "  --quarantine MS  the clients' restart_quarantine, 0 to 60000 (0)\n"
    "Exit status: 0, all locks were kept; 1, one was not; 2, it could not be run; 130, interrupted.\n";

struct RollingFault {
    std::string_view flag;
    std::string_view name;
    std::optional<test::Data> restart;  // nothing: the node hangs
};

constexpr std::array<RollingFault, 3> rolling_faults{{{"empty", "empty restarts", test::Data::discard},
                                                      {"aof", "restarts with AOF", test::Data::keep},
                                                      {"hang", "hangs", std::nullopt}}};

struct RollingSettings {
    std::size_t rounds = 10;
    std::size_t jobs = 2;
    std::vector<std::size_t> nodes{5, 3};  // the longest runs start first
    std::vector<RollingFault> faults{rolling_faults.begin(), rolling_faults.end()};
    Fleet::Settings fleet;
};

std::optional<RollingSettings> parse(const std::vector<std::string>& arguments) {
    if (arguments.size() % 2 != 0) return std::nullopt;
    RollingSettings settings;
    for (std::size_t i = 0; i < arguments.size(); i += 2) {
        const std::string& value = arguments[i + 1];
        const std::uint64_t n = number(value).value_or(UINT64_MAX);
        const auto is = [&](std::string_view flag, std::uint64_t least, std::uint64_t most) {
            return arguments[i] == flag && n >= least && n <= most;
        };
        const auto* const fault = std::find_if(rolling_faults.begin(), rolling_faults.end(),
                                               [&](const RollingFault& each) { return each.flag == value; });
        if (is("--rounds", 1, 10'000)) {
            settings.rounds = n;
        } else if (is("--jobs", 1, 6)) {
            settings.jobs = n;
        } else if (is("--nodes", 3, 9)) {
            settings.nodes = {n};
        } else if (is("--ttl", 100, 60'000)) {
            settings.fleet.ttl = milliseconds{n};
        } else if (is("--writers", 1, 1000)) {
            settings.fleet.writers = n;
        } else if (is("--quarantine", 0, 60'000)) {
            settings.fleet.quarantine = milliseconds{n};
        } else if (arguments[i] == "--fault" && fault != rolling_faults.end()) {
            settings.faults = {*fault};
        } else {
            return std::nullopt;
        }
    }
    return settings;
}

// One set of nodes, with its own clients and one kind of fault.
class Rolling {
   public:
    Rolling(const RollingSettings& settings, std::size_t nodes, const RollingFault& fault,
            const EndSignals& signals)
        : settings_{settings},
          fault_{fault},
          signals_{signals},
          // The AOF outlives a killed server without fsync, and a slow disk would make all nodes hang at
          // once.
          cluster_{nodes,
                   {.append_only = fault.restart == test::Data::keep, .arguments = {"--appendfsync", "no"}}},
          fleet_{cluster_.uris(), settings.fleet} {}

    // Returns true if all locks were kept. Ends at the first fault that costs one.
    [[nodiscard]] bool run() {
        let_pass(settings_.fleet.ttl);
        if (!is_well("before the first fault")) return false;
        for (std::size_t round = 0; round < settings_.rounds; ++round) {
            const std::string name = "round " + std::to_string(round + 1);
            for (std::size_t node = 0; node < cluster_.size(); ++node) {
                strike(victims(round, node), length(round, node));
                let_pass(settings_.fleet.ttl);
                if (!is_well("in " + name + ", at node " + std::to_string(node))) return false;
            }
            if (round + 1 < settings_.rounds) say(name + " kept all locks");
        }
        const bool are_served = fleet_.gives_way();
        if (!is_well("at the release")) return false;
        if (!are_served) {
            say("FAILED: a waiter did not get its lock after the release");
            return false;
        }
        say("passed " + std::to_string(faults_) + " faults (" + std::to_string(long_faults_) +
            " longer than the ttl, " + std::to_string(joint_faults_) + " of several nodes): kept " +
            fleet_.description());
        return true;
    }

   private:
    // At every other turn, the largest minority fails together.
    [[nodiscard]] std::vector<std::size_t> victims(std::size_t round, std::size_t node) const {
        const std::size_t count = (round + node) % 2 == 0 ? 1 : (cluster_.size() - 1) / 2;
        std::vector<std::size_t> nodes;
        for (std::size_t i = 0; i < count; ++i) nodes.push_back((node + 2 * i) % cluster_.size());
        return nodes;
    }

    // A fault outlasts the keys, a renewal's node_timeout, or neither.
    [[nodiscard]] milliseconds length(std::size_t round, std::size_t node) const {
        constexpr std::array<int, 3> percent_of_ttl{125, 60, 5};
        return settings_.fleet.ttl * percent_of_ttl.at((round + node) % percent_of_ttl.size()) / 100;
    }

    void strike(const std::vector<std::size_t>& nodes, milliseconds time) {
        if (fault_.restart) {
            for (const std::size_t node : nodes) cluster_[node].kill();
            let_pass(time);
            for (const std::size_t node : nodes) cluster_[node].begin_restart(*fault_.restart);
            for (const std::size_t node : nodes) cluster_[node].wait_until_ready();
        } else {
            for (const std::size_t node : nodes) cluster_[node].pause();
            let_pass(time);
            cluster_.resume_all();
        }
        ++faults_;
        if (time > settings_.fleet.ttl) ++long_faults_;
        if (nodes.size() > 1) ++joint_faults_;
    }

    // Also measures stalls of the machine. A long one is a fault of all nodes, which no lock survives.
    void let_pass(milliseconds time) {
        const auto end = steady_clock::now() + time;
        for (auto now = steady_clock::now(); now < end; now = steady_clock::now()) {
            const auto step = std::min<steady_clock::duration>(end - now, 50ms);
            if (signals_.arrived_within(step)) throw std::runtime_error{"interrupted"};
            longest_stall_ = std::max(longest_stall_, steady_clock::now() - now - step);
        }
    }

    [[nodiscard]] bool is_well(const std::string& when) const {
        const std::vector<std::string> problems = fleet_.problems();
        if (problems.empty()) return true;
        std::string text = "FAILED " + when + ": ";
        for (const std::string& problem : problems) text += problem + "; ";
        const auto stall = std::chrono::ceil<milliseconds>(longest_stall_);
        say(text + "the machine stalled for up to " + std::to_string(stall.count()) + " ms");
        return false;
    }

    void say(const std::string& text) const {
        std::printf("%zu nodes, %s: %s\n", cluster_.size(), std::string{fault_.name}.c_str(), text.c_str());
        std::fflush(stdout);
    }

    const RollingSettings& settings_;
    const RollingFault fault_;
    const EndSignals& signals_;
    test::Cluster cluster_;
    Fleet fleet_;
    std::size_t faults_ = 0;
    std::size_t long_faults_ = 0;
    std::size_t joint_faults_ = 0;
    steady_clock::duration longest_stall_{0};
};

int run_side_by_side(const RollingSettings& settings) {
    std::printf("rounds: %zu, ttl: %lld ms\n", settings.rounds,
                static_cast<long long>(settings.fleet.ttl.count()));
    std::fflush(stdout);
    const EndSignals signals;
    std::atomic<std::size_t> next{0};
    const auto work = [&] {
        const std::size_t faults = settings.faults.size();
        bool is_well = true;
        for (std::size_t i = next++; i < settings.nodes.size() * faults; i = next++) {
            Rolling rolling{settings, settings.nodes[i / faults], settings.faults[i % faults], signals};
            is_well = rolling.run() && is_well;
        }
        return is_well;
    };
    std::vector<std::future<bool>> jobs(settings.jobs);
    for (auto& job : jobs) job = std::async(std::launch::async, work);
    bool has_passed = true;
    try {
        for (auto& job : jobs) has_passed = job.get() && has_passed;
    } catch (const std::exception&) {
        // Ctrl-C also reaches the servers, and we may notice their exit first.
        if (!signals.arrived_within(0ns)) throw;
        std::printf("interrupted\n");
        return 130;
    }
    std::printf("%s\n", has_passed ? "passed" : "FAILED");
    return has_passed ? 0 : 1;
}

int run(const std::vector<std::string>& arguments) {
    if (!arguments.empty() && arguments.front() == "--help") return std::fputs(usage, stdout) < 0 ? 2 : 0;
    const auto settings = parse(arguments);
    if (!settings) {
        std::fputs(usage, stderr);
        return 2;
    }
    return run_side_by_side(*settings);
}

}  // namespace
}  // namespace redlock::chaos

int main(int argc, char** argv) {
    try {
        return redlock::chaos::run({argv + 1, argv + argc});
    } catch (const std::exception& error) {
        std::fprintf(stderr, "redlock_rolling: %s\n", error.what());
        return 2;
    }
}
