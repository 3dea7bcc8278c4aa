// SPDX-License-Identifier: Apache-2.0
// redlock: locks for shells, cron jobs and operators. See redlock.1.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <exception>
#include <functional>
#include <iostream>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include <redlock/detail/base/format.hpp>
#include <redlock/version.hpp>

#include "reports/flags.hpp"
#include "run/flags.hpp"
#include "settings/flags.hpp"
#include "wills/flags.hpp"

namespace command {
namespace {

/// If the caller closed standard error, our next socket would get its number, and with it our messages.
void reserve_standard_descriptors() noexcept {
    for (int fd = 0; fd <= STDERR_FILENO; ++fd) {
        if (::fcntl(fd, F_GETFD) < 0) ::open("/dev/null", O_RDWR | O_CLOEXEC);
    }
}

/// Names an unknown flag, but never a value, which may be a password.
std::string unexpected_argument(const CLI::App& app) {
    for (const std::string& word : app.remaining(true)) {
        if (!word.starts_with('-') || word == "--") continue;
        return "the option " + word.substr(0, word.starts_with("--") ? word.find('=') : 2);
    }
    return "an extra argument";
}

std::string missing_subcommand(const CLI::App& app) {
    std::string names;
    for (const CLI::App* one : app.get_subcommands({}))
        names += (names.empty() ? "" : ", ") + one->get_name();
    return "expected a subcommand: " + names;
}

/// Reports an error in the form that the subcommand promises, and returns the exit status. It looks at the
/// words of the command line too, because the parser may have stopped early.
int fail(const CLI::App& app, const std::vector<std::string>& words, const std::string& reason) {
    const auto has = [&](const char* word) { return std::ranges::contains(words, word); };
    const auto is = [&](const char* name) {
        return app.get_subcommands().empty() ? has(name) : app.got_subcommand(name);
    };
    int status = failed;
    if (is("check")) {
        status = check_unknown(reason, has("--json"));
        if (::isatty(STDOUT_FILENO) == 1) return status;  // do not show it twice on a terminal
    } else if (has("--json") && (is("inspect") || is("list"))) {
        std::cout << json::object({{"error", json::text(reason)}}) << '\n';
    }
    say(redlock::detail::printable(reason));
    return status;
}

int parse_and_do(int argc, char** argv) {
    CLI::App app{"Locks on one or several Redis servers, for shells, cron jobs and operators"};
    app.name("redlock");
    app.set_version_flag("--version", "redlock " REDLOCK_VERSION);
    app.require_subcommand(1);
    app.fallthrough();
    Settings settings;
    add_settings(app, settings);
    std::function<int()> chosen;

    RunSettings run;
    add_run(app, settings, run, chosen);

    ReportSettings reports;
    add_reports(app, settings, reports, chosen);

    WillsSettings will_settings;
    add_wills(app, settings, will_settings, chosen);

    const std::vector<std::string> words{argv, argv + argc};
    try {
        app.parse(marked(argc, argv));
        settings.is_report = !app.got_subcommand("run") && !app.got_subcommand("wills");
        const int status = chosen();
        const bool is_cut =
            // the lock is broken even if the output fails
            !app.got_subcommand("break") && !std::cout.flush();
        return is_cut ? fail(app, words, "the output could not be written") : status;
    } catch (const CLI::Success& request) {  // --help or --version
        return app.exit(request);
    } catch (const CLI::ExtrasError&) {
        return fail(app, words, unexpected_argument(app) + " was not expected; see --help");
    } catch (const CLI::ParseError& error) {
        const bool lacks_subcommand = error.get_name() == "RequiredError" && app.get_subcommands().empty();
        return fail(app, words, (lacks_subcommand ? missing_subcommand(app) : error.what()) + "; see --help");
    } catch (const std::exception& error) {
        return fail(app, words, message_of(error));
    }
}

}  // namespace
}  // namespace command

int main(int argc, char** argv) {
    command::reserve_standard_descriptors();
    try {
        return command::parse_and_do(argc, argv);
    } catch (const std::exception& error) {
        command::say_error(error);
        return command::failed;
    }
}
