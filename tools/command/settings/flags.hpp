// SPDX-License-Identifier: Apache-2.0
// The flags that all subcommands share.
#pragma once

#include <format>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include <redlock/detail/base/format.hpp>
#include <redlock/detail/protocol/quorum.hpp>

#include "settings/settings.hpp"

namespace command {

/// Turns a time into a number of seconds; see seconds_in().
inline const CLI::Validator time_in_seconds{
    [](std::string& text) -> std::string {
        const auto seconds = seconds_in(text);
        if (!seconds) {
            return redlock::detail::printable(redlock::detail::in_quotes(text)) +
                   redlock::detail::settings::why_no_time(text);
        }
        text = std::format("{:.15}", *seconds);
        return {};
    },
    ""};

/// Drops leading zeros, with which the parser would read a number as octal.
inline const CLI::Validator decimal{
    [](std::string& text) -> std::string {
        while (text.size() > 1 && text[0] == '0' && text[1] >= '0' && text[1] <= '9') text.erase(0, 1);
        return {};
    },
    ""};

/// The parser reads "[a,b]" as a list of two words. So such a word gets a mark, which is removed afterwards.
inline constexpr char mark = '\x01';

inline std::vector<std::string> marked(int argc, char** argv) {
    std::vector<std::string> words;
    for (int i = argc - 1; i > 0; --i) {  // the parser expects reverse order
        const std::string word = argv[i];
        words.push_back(word.starts_with('[') && word.ends_with(']') ? mark + word : word);
    }
    return words;
}

inline std::string unmarked(const std::string& word) { return word.substr(word.starts_with(mark) ? 1 : 0); }
inline std::vector<std::string> unmarked(std::vector<std::string> words) {
    for (std::string& word : words) word = unmarked(word);
    return words;
}

/// Adds the flags that a variable can replace; see Sources.
inline void add_sources(CLI::App& app, redlock::detail::settings::Sources& sources) {
    const auto add = [&](const char* name, const std::string& type, const char* help) {
        const auto keep = [&sources, name, type](const std::string& text) {
            // A script may pass an empty text for a flag that it does not need. But a WORD can be empty.
            if (!text.empty() || type == "WORD") sources.given[name] = text;
        };
        return app.add_option_function<std::string>(sources.given_as(name), keep, help)->type_name(type);
    };
    add("nodes", "URI,URI,...", "the nodes");
    add("nodes_file", "FILE", "a file with their URIs (/etc/redlock/nodes)");
    add("user", "NAME", "log in as this user");
    add("password_file", "FILE", "its first line is the password; or set REDLOCK_PASSWORD");
    add("sentinel_user", "NAME", "log in to sentinels as this user");
    add("sentinel_password_file", "FILE", "their password; or set REDLOCK_SENTINEL_PASSWORD");
    app.add_option_function<std::string>(
           "--quarantine",
           [&sources](const std::string& time) {  // a negative time means the default, whatever the variable
               const auto usual = redlock::detail::quarantine_of({});
               sources.given["quarantine"] =
                   seconds_in(time) < 0 ? redlock::detail::joined({usual.count(), "ms"}) : time;
           },
           "how long a node that may have forgotten locks grants none (30s); 0 for test servers")
        ->check(time_in_seconds)
        ->type_name("TIME");
    add("ca", "FILE", "the CAs that sign the nodes' certificates, for rediss://");
    add("cert", "FILE", "our certificate");
    add("key", "FILE", "its key");
    add("server_name", "NAME", "the name in the nodes' certificates");
    add("tls_verify", "yes|no", "no accepts any certificate, so anybody can pose as a node (yes)");
    add("fence_ttl", "TIME", "how long the nodes keep an unused fencing counter (10m)")
        ->transform(time_in_seconds);
    add("fence_suffix", "WORD", "ends the key of a fencing counter (redlock-fence)");
    add("queue_suffix", "WORD", "ends the key of a queue of waiters (redlock-queue)");
    add("meta_prefix", "WORD", "starts the two keys that describe a node (redlock-)");
    for (CLI::Option* option : app.get_options()) {
        if (option->get_expected_min() > 0)
            option->group("Settings, or variables such as REDLOCK_NODES and REDLOCK_FENCE_TTL");
    }
}

inline void add_settings(CLI::App& app, Settings& all) {
    add_sources(app, all.sources);
    app.add_option("--node-timeout", all.node_timeout_s,
                   "the least time that a node gets to answer (50ms); a call waits up to 1s")
        ->transform(time_in_seconds)
        ->type_name("TIME");
    app.add_option("--connect-timeout", all.connect_timeout_s,
                   "how long connecting and logging in may take (1s)")
        ->transform(time_in_seconds)
        ->type_name("TIME");
    for (CLI::Option* option : app.get_options()) {
        if (option->get_expected_min() > 0)
            option->transform([](const std::string& word) { return unmarked(word); });
    }
    app.add_flag("-v,--verbose", all.verbosity, "say what happens; twice: each attempt too");
}

}  // namespace command
