// SPDX-License-Identifier: Apache-2.0
// Measures the processor time of a client, without that of the proxies in the same process. It needs Linux.
#pragma once

#include <chrono>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <thread>
#include <vector>

namespace redlock::bench {

// The threads that start after its construction. The earlier ones must go on running.
class LaterThreads {
   public:
    LaterThreads() {
        for (const auto& thread : std::filesystem::directory_iterator{"/proc/self/task"})
            earlier_.push_back(thread.path() / "schedstat");
    }

    // Sleeps for that time.
    [[nodiscard]] double percent_of_core_during(std::chrono::duration<double> time) const {
        const double before = seconds_used();
        std::this_thread::sleep_for(time);
        return 100 * (seconds_used() - before) / time.count();
    }

   private:
    [[nodiscard]] double seconds_used() const {
        double seconds = static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
        for (const std::filesystem::path& file : earlier_) {
            double nanoseconds = 0;
            if (!(std::ifstream{file} >> nanoseconds))
                throw std::runtime_error{"cannot read " + file.string()};
            seconds -= nanoseconds / 1e9;
        }
        return seconds;
    }

    std::vector<std::filesystem::path> earlier_;
};

}  // namespace redlock::bench
