// SPDX-License-Identifier: Apache-2.0
// Collects what the process writes to standard error, as the default log does.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <fstream>
#include <string>
#include <string_view>
#include <vector>

#include "support/posix.hpp"

namespace redlock::test {

// Create it before the Redlocks, so that it outlives their threads.
class StandardError {
   public:
    StandardError() {
        const FileDescriptor file{::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600)};
        ::dup2(file.get(), STDERR_FILENO);
    }
    StandardError(const StandardError&) = delete;
    StandardError& operator=(const StandardError&) = delete;
    ~StandardError() { ::dup2(saved_.get(), STDERR_FILENO); }

    // Returns the lines that contain `words`.
    [[nodiscard]] std::vector<std::string> lines(std::string_view words = {}) const {
        std::vector<std::string> found;
        std::ifstream file{path_};
        for (std::string line; std::getline(file, line);) {
            if (line.find(words) != std::string::npos) found.push_back(line);
        }
        return found;
    }

   private:
    TemporaryDirectory directory_;
    const std::string path_ = directory_.file("log");
    const FileDescriptor saved_{::dup(STDERR_FILENO)};
};

}  // namespace redlock::test
