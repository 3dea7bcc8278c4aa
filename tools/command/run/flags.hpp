// SPDX-License-Identifier: Apache-2.0
// The command line of redlock run.
#pragma once

#include <chrono>
#include <cstdlib>
#include <functional>
#include <stdexcept>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "run/run.hpp"
#include "settings/flags.hpp"

namespace command {

inline constexpr const char* run_footer =
    R"(A TIME is in seconds unless it has a unit: 30, 500ms, 1m30s, 2h, 1d.

If Redis is new, or may have forgotten locks, run first waits out its quarantine,
even with -n or -w. That takes 30s. In tests, set REDLOCK_QUARANTINE=0.

The command gets these variables:
  REDLOCK_NAME           the name of the lock
  REDLOCK_FENCING_TOKEN  its fencing token; send it with each write
  REDLOCK_PERMIT         with --permits: the number of the permit, from 0
With --also, it gets REDLOCK_NAME_2, REDLOCK_FENCING_TOKEN_2 and so on too.

The exit status is that of the command, or:
  1    another client holds the lock (see -E)
  123  the job was ended at --max-time
  124  the lock was lost, or had less than --stop-time left
  125  redlock itself failed, or Redis could not grant the lock
  126  the command cannot be run
  127  the command was not found

To run a nightly job on one of several machines, put this in each crontab:
  PATH=/usr/local/bin:/usr/bin:/bin
  REDLOCK_NODES_FILE=/etc/redlock/nodes
  0 3 * * * redlock run -n -E 0 --hold 30s --max-time 6h backup -- ./backup.sh

See redlock --help for the nodes, and man redlock for the rest.)";

/// The parser stops at the NAME, and leaves the rest in `how.job`. As in flock(1), -c may follow the name,
/// and so may --also. A bare second name cannot: `run a git checkout -- file` runs git.
inline void parse_after_name(RunSettings& how, std::vector<std::string> shell_lines) {
    std::vector<std::string>& words = how.job;
    const auto shift = [&] {
        std::string first = std::move(words.front());
        words.erase(words.begin());
        return first;
    };
    while (!words.empty() && words.front().starts_with('-')) {
        const std::string word = shift();
        if (word == "--") break;
        const std::string flag = word.substr(0, word.find('='));
        if (flag != "--also" && flag != "-c" && flag != "--command") {
            throw std::invalid_argument{"'" + flag + "' is not a command; options go before the NAME"};
        }
        if (flag == word && (words.empty() || words.front() == "--"))
            throw std::invalid_argument{flag + " needs an argument"};
        (flag == "--also" ? how.names : shell_lines)
            .push_back(flag == word ? shift() : word.substr(flag.size() + 1));
    }
    if (shell_lines.empty()) {
        if (words.empty()) throw std::invalid_argument{"a COMMAND is required, or -c and a shell line"};
        return;
    }
    if (shell_lines.size() > 1 || !words.empty()) {
        throw std::invalid_argument{"-c takes one quoted shell line, and no other COMMAND"};
    }
    const char* shell = std::getenv("SHELL");
    words = {shell != nullptr && *shell != '\0' ? shell : "/bin/sh", "-c", shell_lines.front()};
    how.is_shell_line = true;
}

inline void check_permits(const RunSettings& how) {
    if (how.permits == 0) return;
    if (how.is_shared) {
        throw std::invalid_argument{"--permits cannot be combined with --shared: a permit has one holder"};
    }
    if (how.names.size() > 1) {
        throw std::invalid_argument{"--permits cannot be combined with --also: a permit is taken alone"};
    }
}

inline void add_run(CLI::App& app, Settings& settings, RunSettings& how, std::function<int()>& chosen) {
    CLI::App* run = app.add_subcommand("run", "run a command while a lock is held");
    const auto add_time = [run](const char* flag, auto& time, const char* help) {
        run->add_option_function<double>(
               flag, [&time, flag](double seconds) { time = milliseconds_of(seconds, flag); }, help)
            ->transform(time_in_seconds)
            ->type_name("TIME");
    };
    const auto* name = run->add_option("NAME")->description("the lock")->required();
    run->add_option("COMMAND", how.job, "the command and its arguments, after --");
    run->positionals_at_end();
    const auto* line =
        run->add_option("-c,--command")->description("run this line with $SHELL")->type_name("LINE");
    run->add_option("--also", how.names, "take this lock too, all or none; may be repeated")
        ->allow_extra_args(false)
        ->type_name("NAME");
    const auto* nonblock =
        run->add_flag("-n,--nonblock,--nb")->description("give up if another client holds the lock");
    add_time("-w,--wait,--timeout", how.wait, "wait this long for a holder or an outage (no limit)");
    run->add_option("-E,--conflict-exit-code", how.conflict_status,
                    "the exit status if another client holds the lock (1)")
        ->transform(decimal)
        ->check(CLI::Range(0, 255))
        ->type_name("NUMBER");
    const auto* shared =
        run->add_flag("-s,--shared")->description("run beside other readers, but never beside a writer");
    const auto* exclusive = run->add_flag("-x,-e,--exclusive")->description("the default, as in flock");
    run->add_option("--permits", how.permits, "take one of this many permits, NAME/0, NAME/1 and so on")
        ->transform(decimal)
        ->check(CLI::Range(1, 1024).description(""))
        ->type_name("NUMBER");
    run->add_flag("-o,--close")->description("the default: background processes do not keep the lock");
    run->add_flag("--single-child", how.is_single_child,
                  "forward signals only to the command, not to its children");
    add_time("--hold", how.hold, "keep the lock at least this long, even if the command ends sooner");
    add_time("--ttl", how.ttl, "how soon others get the lock if this machine dies (30s)");
    add_time("--stop-time", how.stop_time,
             "if renewals fail, send SIGTERM this long before the lock expires (6s, at most --ttl / 3)");
    add_time("--max-time", how.max_time, "end the job if it runs longer than this (no limit)");
    add_time("--kill-after", how.kill_after, "the time from SIGTERM to SIGKILL if redlock ends the job (5s)");
    run->add_option("--metrics-file", how.metrics_file, "record the run in this textfile for node_exporter")
        ->type_name("FILE");
    run->footer(run_footer);
    run->callback([&, run, name, line, nonblock, shared, exclusive] {
        if (how.hold > std::chrono::days{364}) throw std::invalid_argument{"--hold is at most 52 weeks"};
        if (nonblock->count() > 0 && nonblock->as<bool>()) how.wait = {};
        for (const CLI::Option* flag : run->parse_order()) {  // the last one wins, as in flock
            if (flag == shared || flag == exclusive) how.is_shared = flag == shared && shared->as<bool>();
        }
        how.names.insert(how.names.begin(), name->results().front());
        how.names = unmarked(std::move(how.names));
        how.job = unmarked(std::move(how.job));
        parse_after_name(how, unmarked(line->results()));
        check_permits(how);
        chosen = [&] { return command::run(settings, how); };
    });
}

}  // namespace command
