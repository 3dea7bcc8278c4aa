// SPDX-License-Identifier: Apache-2.0
// Starts, pauses, kills and stops the client processes, and detects a client that crashes or hangs.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "chaos/plan.hpp"
#include "chaos/settings.hpp"
#include "chaos/shared_state.hpp"
#include "support/child_process.hpp"

namespace redlock::chaos {

class Clients {
   public:
    // A worker that does nothing for this long counts as hung. No call takes nearly as long, even if a paused
    // client holds the mutex of a guarded counter.
    static constexpr std::chrono::seconds hang_after{20};

    // All clients get these settings, each with its own number and seed.
    Clients(const ClientSettings& common, SharedState& shared) : settings_{common}, shared_{shared} {}

    // Applies to clients that are started from now on.
    void set_quarantine(std::chrono::milliseconds quarantine) { settings_.quarantine = quarantine; }

    // Starts the clients that are not running.
    void start_all();
    void begin(const Fault& fault);
    void end(const Fault& fault);
    // Resumes paused clients and restarts killed ones.
    void heal();
    // Asks all clients to stop, and waits for them.
    void stop_all();

    // Describes each client that has exited by itself or hangs. Throws CannotRun if a client reports that.
    [[nodiscard]] std::vector<std::string> problems();
    // Returns the known holds of clients that were killed.
    [[nodiscard]] std::vector<HoldRecord> take_abandoned_holds();
    // Returns the tail of a client's output.
    [[nodiscard]] std::string output_of(std::size_t client) const;

   private:
    struct Client {
        test::ChildProcess process;
        bool is_expected_to_run = false;
        bool is_paused = false;
        Nanoseconds resumed_at = 0;
    };

    void start(std::size_t index);
    void kill(std::size_t index);
    void resume(Client& client);
    void note_end(std::size_t index);
    void note_hanging_workers();

    ClientSettings settings_;
    SharedState& shared_;
    std::uint64_t started_ = 0;
    std::uint64_t covered_kills_ = 0;
    std::array<Client, client_count> clients_;
    std::vector<HoldRecord> abandoned_;
    std::vector<std::string> problems_;
};

}  // namespace redlock::chaos
