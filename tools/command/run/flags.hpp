// SPDX-License-Identifier: Apache-2.0
// The command line of redlock run.
#pragma once

#include <functional>

#include <CLI/CLI.hpp>

#include "run/run.hpp"
#include "settings/flags.hpp"

namespace command {

/// What stands behind the NAME. The parser leaves a "--" there.
inline std::vector<std::string> job_of(std::vector<std::string> words) {
    if (words.front() == "--") words.erase(words.begin());
    if (words.empty()) throw std::invalid_argument{"there is no command behind --"};
    if (words.front().starts_with('-')) {
        throw std::invalid_argument{"'" + words.front() + "' is no command; options stand before the NAME"};
    }
    return words;
}

inline void add_run(CLI::App& app, Settings& settings, RunSettings& how, std::function<int()>& chosen) {
    CLI::App* run = app.add_subcommand("run", "run a command while a lock is held");
    run->add_option("NAME", how.name, "of the lock")->required();
    run->add_option("COMMAND", how.job, "and its arguments, behind --")->required();
    run->positionals_at_end();
    run->add_option("--ttl", how.ttl_s, "how soon others get the lock when this machine dies (30s)")
        ->transform(time_in_seconds)
        ->type_name("TIME");
    run->add_option("-w,--wait,--timeout", how.wait_s, "wait no longer than this (as long as it takes)")
        ->transform(time_in_seconds)
        ->check(CLI::NonNegativeNumber)
        ->type_name("TIME");
    run->add_flag("-n,--nonblock", how.is_impatient, "do not wait");
    run->add_option("-E,--conflict-exit-code", how.conflict_status,
                    "the exit status where another has the lock (1)")
        ->check(CLI::Range(0, 255))
        ->type_name("NUMBER");
    run->add_option("--kill-after", how.kill_after_s, "when the lock is lost: from SIGTERM to SIGKILL (5s)")
        ->transform(time_in_seconds)
        ->type_name("TIME");
    run->callback([&] {
        how.name = unmarked({how.name}).front();
        how.job = job_of(unmarked(std::move(how.job)));
        chosen = [&] { return command::run(settings, how); };
    });
}

}  // namespace command
