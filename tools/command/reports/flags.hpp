// SPDX-License-Identifier: Apache-2.0
// The flags of the subcommands for operators.
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>

#include "reports/reports.hpp"
#include "settings/flags.hpp"

namespace command {

struct ReportSettings {
    std::string name{};
    std::string pattern = "*";
    std::size_t shards = 0;
    bool is_json = false;
    bool wants_all = false;
    bool is_confirmed = false;
    bool is_forced = false;
    WatchSettings watch{};
    std::vector<std::string> accepted{};
};

inline void warn_of_pattern(const ReportSettings& how) {
    const auto has_star = [](const std::string& name) { return name.contains('*'); };
    if (has_star(how.name) || std::ranges::any_of(how.watch.names, has_star)) {
        say("the * is part of the name; only redlock list takes patterns");
    }
}

/// Parsing sets `chosen` if the command line names one of these subcommands.
inline void add_reports(CLI::App& app, const Settings& settings, ReportSettings& how,
                        std::function<int()>& chosen) {
    const auto add = [&](const char* name, const char* description, const std::function<int()>& action) {
        return app.add_subcommand(name, description)->callback([&settings, &how, &chosen, action] {
            how.name = unmarked(how.name);
            how.pattern = unmarked(how.pattern);
            how.watch.names = unmarked(std::move(how.watch.names));
            if (settings.is_verbose()) warn_of_pattern(how);
            chosen = action;
        });
    };

    CLI::App* sub = add("check", "check that the nodes are fit for locks, and say what to set", [&] {
        // The shell makes two words of `--accept replicated, slow`. The second is no NAME.
        if (!how.accepted.empty() && how.accepted.back().ends_with(','))
            how.accepted.push_back(std::exchange(how.name, {}));
        const Codes accepted = codes_to_accept(unmarked(how.accepted));
        return how.shards == 0 ? check(settings, how.name, accepted, how.is_json)
                               : check_shards(settings, how.shards, accepted, how.is_json);
    });
    CLI::Option* name = sub->add_option("NAME", how.name, "also check the rights to this lock's keys");
    sub->add_option("--shards", how.shards,
                    "check the clusters' tags TAG-0 to TAG-(N-1), and report the worst")
        ->type_name("N")
        ->transform(decimal)
        ->check(CLI::Range(1, 4096).description(""))
        ->excludes(name);
    sub->add_option("--accept", how.accepted, "turn this warning into a note; may be a list, or repeated")
        ->allow_extra_args(false)
        ->type_name("CODE");
    sub->add_flag("--json", how.is_json, "print one JSON object");

    sub = add("list", "show what is locked, by whom, and for how long",
              [&] { return list(settings, how.pattern, how.wants_all, how.is_json); });
    sub->add_option("PATTERN", how.pattern, "only names that match, such as 'orders/*'");
    sub->add_flag("--all", how.wants_all, "also show leftover keys, and what may be other clients' locks");
    sub->add_flag("--json", how.is_json, "print one JSON object");

    sub = add("inspect", "show who holds a lock, and what each node says",
              [&] { return inspect(settings, how.name, how.is_json); });
    sub->add_option("NAME", how.name, "the lock")->required();
    sub->add_flag("--json", how.is_json,
                  "print one JSON object; exit with 0 if free, 1 if held, 2 if undecided");

    sub = add("watch", "show a live table of nodes and locks", [&] { return watch(settings, how.watch); });
    sub->add_option("NAME", how.watch.names, "the locks");
    sub->add_option("--interval", how.watch.interval_s, "the time between updates (1s)")
        ->transform(time_in_seconds)
        ->type_name("TIME");
    sub->add_option("--count", how.watch.count, "exit after this many updates")
        ->transform(decimal)
        ->type_name("NUMBER");

    sub = add("break", "take a lock from its holder",
              [&] { return break_lock(settings, how.name, how.is_confirmed, how.is_forced); });
    sub->add_option("NAME", how.name, "the lock")->required();
    sub->add_flag("-y,--yes", how.is_confirmed, "do not ask");
    sub->add_flag("--force", how.is_forced, "also delete a short string that is not a token of this library");
}

}  // namespace command
