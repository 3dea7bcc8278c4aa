// SPDX-License-Identifier: Apache-2.0
// The metrics file is also the only state: each run locks it, reads it, changes its own series and renames a
// new file over it.
#include "run/textfile.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <format>
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <stdexcept>
#include <string_view>
#include <thread>
#include <utility>

#include <redlock/detail/base/format.hpp>
#include <redlock/detail/base/system_errors.hpp>

namespace command {
namespace {

using namespace std::chrono_literals;
using Outcome = RunRecord::Outcome;
using Path = std::filesystem::path;
using File = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;
using Samples = std::map<std::string, std::string>;  ///< maps `name{labels}` to its value

constexpr std::size_t max_size = std::size_t{4} << 20U;
constexpr mode_t readable_by_all = 0644;

/// Names and help texts. Never change a help text: node_exporter rejects a metric if two files disagree on
/// it.
constexpr std::array<std::pair<const char*, const char*>, 8> families{{
    {"redlock_runs_total", "Finished runs, by outcome"},
    {"redlock_run_running", "1 while the job runs"},
    {"redlock_run_last_start_timestamp_seconds", "When the job last started; 0 if never"},
    {"redlock_run_last_success_timestamp_seconds", "When the job last succeeded; 0 if never"},
    {"redlock_run_last_failure_timestamp_seconds", "When a run last failed; 0 if never"},
    {"redlock_run_last_exit_status", "Exit status of the last run that was not contended"},
    {"redlock_run_last_duration_seconds", "How long the last finished job ran"},
    {"redlock_run_last_wait_seconds", "How long the last started job waited for the lock"},
}};

constexpr std::array<std::pair<Outcome, const char*>, 5> final_outcomes{{
    {Outcome::succeeded, "succeeded"},
    {Outcome::job_failed, "failed"},
    {Outcome::lost, "lock_lost"},
    {Outcome::contended, "contended"},
    {Outcome::error, "error"},
}};

/// Quotes a label value. Bytes that are not UTF-8 and control characters become visible escapes.
std::string label_value(std::string_view text) {
    std::string value = "\"";
    for (const char c : redlock::detail::printable(text)) {
        if (c == '"' || c == '\\') value += '\\';
        value += c;
    }
    return value + '"';
}

/// The file's name is a label because two jobs may share a lock, and node_exporter rejects duplicate series.
std::string file_label(const Path& path) { return "{file=" + label_value(path.filename().string()); }

std::string resource_label(const std::vector<std::string>& names) {
    std::string list;
    for (const std::string& name : std::set<std::string>{names.begin(), names.end()}) {
        if (!list.empty()) list += ", ";
        list += name;
    }
    return ",resource=" + label_value(list);
}

/// Formats with six decimals, whatever the locale.
std::string in_seconds(std::chrono::duration<double> time) {
    const auto micros = std::max(std::chrono::round<std::chrono::microseconds>(time), 0us).count();
    return std::format("{}.{:06}", micros / 1'000'000, micros % 1'000'000);
}

void merge(Samples& samples, const Path& path, const RunRecord& record) {
    const std::string labels = file_label(path) + resource_label(record.names);
    for (const auto& [outcome, name] : final_outcomes) {
        std::string& count = samples[std::format("redlock_runs_total{},outcome=\"{}\"}}", labels, name)];
        std::uint64_t before = 0;
        std::from_chars(count.data(), count.data() + count.size(), before);
        count = std::to_string(before + (outcome == record.outcome ? 1 : 0));
    }
    const auto gauge = [&](const std::string& name) -> std::string& {
        return samples.try_emplace("redlock_run_" + name + labels + '}', "0").first->second;
    };
    std::string& running = gauge("running");
    std::string& last_start = gauge("last_start_timestamp_seconds");
    std::string& last_success = gauge("last_success_timestamp_seconds");
    std::string& last_failure = gauge("last_failure_timestamp_seconds");
    if (record.outcome == Outcome::contended) return;

    const std::string start = in_seconds(record.started_at.time_since_epoch());
    const std::string now = in_seconds(std::chrono::system_clock::now().time_since_epoch());
    if (record.outcome == Outcome::running) {
        if (start < last_start && last_start <= now) return;  // the next holder has written its start first
        running = "1";
        last_start = start;
        gauge("last_wait_seconds") = in_seconds(record.waited);
        return;
    }
    if (last_start == start) running = "0";  // otherwise the value belongs to another run
    (record.outcome == Outcome::succeeded ? last_success : last_failure) = now;
    gauge("last_exit_status") = std::to_string(record.exit_status);
    if (record.outcome != Outcome::error) gauge("last_duration_seconds") = in_seconds(record.ran);
}

/// The samples get the file's present name, in case it was renamed or copied.
Samples parse(const std::string& text, const Path& path) {
    const std::string file = file_label(path);
    Samples samples;
    std::istringstream lines{text};
    std::size_t number = 1;
    for (std::string line; std::getline(lines, line); ++number) {
        if (line.empty() || line.starts_with("# HELP redlock_run") ||
            line.starts_with("# TYPE redlock_run")) {
            continue;
        }
        const auto labels = line.find("{file=\"");
        const auto resource = line.find("\",resource=\"", labels);
        const auto end = line.rfind("\"} ");
        if (!line.starts_with("redlock_run") || end == std::string::npos || end <= resource ||
            end + 3 == line.size() || line.find_first_not_of("0123456789.-", end + 3) != std::string::npos) {
            throw std::runtime_error{
                std::format("line {} is not a metric of redlock run; use a separate file", number)};
        }
        samples[line.substr(0, labels) + file + line.substr(resource + 1, end + 1 - resource)] =
            line.substr(end + 3);
    }
    return samples;
}

std::string render(const Samples& samples) {
    std::ostringstream text;
    for (const auto& [name, help] : families) {
        const std::string prefix = std::string{name} + '{';
        text << "# HELP " << name << ' ' << help << "\n# TYPE " << name
             << (prefix.ends_with("_total{") ? " counter\n" : " gauge\n");
        for (const auto& [series, value] : samples) {
            if (series.starts_with(prefix)) text << series << ' ' << value << '\n';
        }
    }
    return text.str();
}

[[noreturn]] void throw_errno(const char* what) { redlock::detail::throw_system_error(errno, what); }

File adopt(int fd, const char* mode, const char* what) {
    if (fd < 0) throw_errno(what);
    File file{::fdopen(fd, mode), [](std::FILE* open) { return std::fclose(open); }};
    if (file) return file;
    ::close(fd);
    throw std::bad_alloc{};
}

/// Opens or creates the file and locks it. Starts again if another run replaces it in between.
File open_locked(const Path& path) {
    const auto deadline = std::chrono::steady_clock::now() + 2s;
    for (;; std::this_thread::sleep_for(2ms)) {
        struct stat named{};
        if (::lstat(path.c_str(), &named) == 0 && !S_ISREG(named.st_mode)) {
            throw std::runtime_error{S_ISLNK(named.st_mode) ? "it is a symbolic link, not a regular file"
                                                            : "it is not a regular file"};
        }
        // NFS locks only files that are open for writing, but another user's file can only be read.
        constexpr int flags = O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
        int fd = ::open(path.c_str(), flags | O_RDWR, readable_by_all);
        if (fd < 0) fd = ::open(path.c_str(), flags | O_RDONLY, readable_by_all);
        File file = adopt(fd, "r", "cannot open it");
        struct stat opened{};
        if (::flock(fd, LOCK_EX | LOCK_NB) != 0) {
            if (errno != EWOULDBLOCK) throw_errno("cannot lock it");
        } else if (::fstat(fd, &opened) == 0 && ::lstat(path.c_str(), &named) == 0 &&
                   opened.st_ino == named.st_ino) {
            return file;
        }
        if (std::chrono::steady_clock::now() >= deadline) {
            throw std::runtime_error{"another process keeps it locked"};
        }
    }
}

void check_size(const std::string& text) {
    if (text.size() > max_size) throw std::runtime_error{"a metrics file is limited to 4 MiB"};
}

std::string read_all(const File& file) {
    std::string text;
    std::array<char, 4096> block{};
    while (std::feof(file.get()) == 0) {
        text.append(block.data(), std::fread(block.data(), 1, block.size(), file.get()));
        if (std::ferror(file.get()) != 0) throw_errno("cannot read it");
        check_size(text);
    }
    return text;
}

/// There is no fsync: on a busy disk it would delay the job. node_exporter ignores the temporary file because
/// its name does not end in .prom.
void replace_file(const Path& path, const std::string& text) {
    check_size(text);
    std::string temporary = (path.parent_path() / ".redlock-XXXXXX").string();
    const int fd = ::mkostemp(temporary.data(), O_CLOEXEC);
    File file = adopt(fd, "w", "cannot create a file in its directory");
    if (::fchmod(fd, readable_by_all) != 0 || std::fputs(text.c_str(), file.get()) < 0 ||
        std::fclose(file.release()) != 0 || std::rename(temporary.c_str(), path.c_str()) != 0) {
        const int cause = errno;
        ::unlink(temporary.c_str());
        redlock::detail::throw_system_error(cause, "cannot replace it");
    }
}

}  // namespace

void write_textfile(const std::string& path, const RunRecord& record) {
    try {
        const File locked = open_locked(path);
        Samples samples = parse(read_all(locked), path);
        merge(samples, path, record);
        replace_file(path, render(samples));
    } catch (const std::exception& error) {
        throw std::runtime_error{"no metrics written to '" + redlock::detail::printable(path) +
                                 "': " + std::string{redlock::detail::words_for(error)}};
    }
}

}  // namespace command
