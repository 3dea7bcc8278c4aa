// SPDX-License-Identifier: Apache-2.0
// redlock run --metrics-file: a job's metrics, for the textfile collector of node_exporter.
#pragma once

#include <chrono>
#include <string>
#include <vector>

namespace command {

/// The state of one `redlock run`.
struct RunRecord {
    enum class Outcome { running, succeeded, job_failed, lost, contended, error };

    std::vector<std::string> names{};
    Outcome outcome = Outcome::error;
    int exit_status = 0;
    /// When the job started. It identifies the run, so it must be the same at the start and at the end.
    std::chrono::system_clock::time_point started_at{};
    std::chrono::duration<double> waited{};
    std::chrono::duration<double> ran{};
};

/// Merges the record into the file and replaces the file atomically. Waits at most two seconds for other
/// writers. Throws std::runtime_error on failure, or if the file contains anything but these metrics.
void write_textfile(const std::string& path, const RunRecord& record);

}  // namespace command
