// SPDX-License-Identifier: Apache-2.0
// Starts nodes and clients, injects the planned faults, and judges the result.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "chaos/clients.hpp"
#include "chaos/end_signals.hpp"
#include "chaos/judge.hpp"
#include "chaos/nodes.hpp"
#include "chaos/plan.hpp"
#include "chaos/settings.hpp"
#include "chaos/shared_state.hpp"
#include "support/posix.hpp"
#include "support/will_folder.hpp"

namespace redlock::chaos {

struct RunSettings {
    std::chrono::seconds lasts{60};
    std::uint64_t seed = 0;
    Defects defects;
};

class Supervisor {
   public:
    Supervisor(const RunSettings& settings, const EndSignals& signals);

    // Returns true if all checks passed. Throws if a signal interrupts the run or it cannot run.
    bool run();
    // Reports what has been done so far.
    void report();

   private:
    void run_part(const Part& part);
    void play(const std::vector<Fault>& plan, std::chrono::milliseconds lasts);
    void begin(const Fault& fault);
    void end(const Fault& fault);

    // Waits up to `longest` for a signal to this process, and then runs the checks once.
    void wait(std::chrono::nanoseconds longest);
    void look();
    void read_records();
    void compare_counters();
    void count_gaps(bool is_minority);
    // Once all faults have ended, every worker must get a lock again.
    void expect_everybody_to_acquire();
    // Once all clients are gone, every key must expire.
    void expect_no_keys();
    // A run that is long enough must have used each feature.
    void expect_every_feature();
    void violate(const std::string& what);
    void print_progress();
    [[nodiscard]] std::size_t violation_count() const;
    [[nodiscard]] bool is_to_stop() const;

    RunSettings settings_;
    const EndSignals& signals_;
    std::mt19937_64 random_;
    test::TemporaryDirectory directory_;
    test::WillFolder wills_;
    Nodes nodes_;
    SharedMemory shared_;
    Clients clients_;
    Judge judge_;
    std::vector<std::string> violations_;  // excluding those that the judge has
    std::size_t printed_of_judge_ = 0;
    std::array<std::size_t, fault_kind_count> faults_{};
    std::size_t faults_of_majority_ = 0;
    std::size_t faults_left_out_ = 0;
    std::uint64_t valid_refused_seen_ = 0;
    Nanoseconds began_at_ = 0;
    Nanoseconds looked_at_ = 0;
    Nanoseconds progress_at_ = 0;
    std::chrono::nanoseconds longest_recovery_{0};
};

}  // namespace redlock::chaos
