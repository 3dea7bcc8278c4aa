// SPDX-License-Identifier: Apache-2.0
// redlock: locks for shells, cron jobs and operators. See redlock.1.
#include <exception>
#include <functional>
#include <iostream>
#include <map>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>

#include <redlock/version.hpp>

#include "reports/reports.hpp"
#include "run/flags.hpp"
#include "settings/flags.hpp"

namespace command {
namespace {

int parse_and_do(int argc, char** argv) {
    CLI::App app{"Locks over independent Redis nodes, by the Redlock algorithm"};
    app.name("redlock");
    app.set_version_flag("--version", "redlock " REDLOCK_VERSION);
    app.require_subcommand(1);
    app.fallthrough();
    Settings settings;
    add_settings(app, settings);
    std::function<int()> chosen;

    RunSettings run;
    add_run(app, settings, run, chosen);

    std::string name;
    bool is_json = false;
    CLI::App* check = app.add_subcommand("check", "whether the nodes are fit for locks, and what to set");
    check->add_option("NAME", name, "of a lock: whether its keys may be used");
    check->add_flag("--json", is_json, "for programs");
    check->callback(
        [&] { chosen = [&] { return command::check(settings, unmarked({name}).front(), is_json); }; });

    CLI::App* inspect = app.add_subcommand("inspect", "who holds a lock, and what each node says");
    inspect->add_option("NAME", name, "of the lock")->required();
    inspect->callback([&] { chosen = [&] { return command::inspect(settings, unmarked({name}).front()); }; });

    WatchSettings watch_settings;
    CLI::App* watch = app.add_subcommand("watch", "a live table of nodes and locks");
    watch->add_option("NAME", watch_settings.names, "of locks");
    watch->add_option("--interval", watch_settings.interval_s, "between two looks (1s)")
        ->transform(time_in_seconds)
        ->type_name("TIME");
    watch->add_option("--count", watch_settings.count, "end after so many looks")->type_name("NUMBER");
    watch->callback([&] {
        watch_settings.names = unmarked(std::move(watch_settings.names));
        chosen = [&] { return command::watch(settings, watch_settings); };
    });

    try {
        app.parse(marked(argc, argv));
    } catch (const CLI::ParseError& error) {
        if (app.exit(error) == 0) return 0;
        return check->parsed() ? 3 : command::failed;  // as monitoring plugins say it
    }
    return chosen();
}

}  // namespace
}  // namespace command

int main(int argc, char** argv) {
    try {
        return command::parse_and_do(argc, argv);
    } catch (const std::exception& error) {
        command::say_error(error);
        return command::failed;
    }
}
