// SPDX-License-Identifier: Apache-2.0
// The flags that all subcommands share.
#pragma once

#include <iomanip>
#include <sstream>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include <redlock/detail/base/format.hpp>

#include "settings/settings.hpp"

namespace command {

/// Turns a time into a number of seconds; see seconds_in().
inline const CLI::Validator time_in_seconds{
    [](std::string& text) -> std::string {
        const auto seconds = seconds_in(text);
        if (!seconds) {
            return redlock::detail::printable(redlock::detail::in_quotes(text)) +
                   " is not a time; write it like 500ms, 1.5s, 1m30s, 2h or 1d";
        }
        std::ostringstream number;
        number << std::setprecision(15) << *seconds;
        text = number.str();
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

inline std::vector<std::string> unmarked(std::vector<std::string> words) {
    for (std::string& word : words) {
        if (word.starts_with(mark)) word.erase(0, 1);
    }
    return words;
}

inline void add_settings(CLI::App& app, Settings& all) {
    app.add_option("--nodes", all.nodes, "comma-separated URIs; or the variable REDLOCK_NODES")
        ->type_name("URI,URI,...");
    app.add_option("--nodes-file", all.nodes_file,
                   "a file with the URIs; or REDLOCK_NODES_FILE (/etc/redlock/nodes)")
        ->type_name("FILE");
    app.add_option("--user", all.user, "log in as this user; or REDLOCK_USER")->type_name("NAME");
    app.add_option("--password-file", all.password_file,
                   "its first line is the password; or REDLOCK_PASSWORD")
        ->type_name("FILE");
    app.add_option("--node-timeout", all.node_timeout_s, "how long a node may take to answer (500ms)")
        ->transform(time_in_seconds)
        ->type_name("TIME");
    app.add_option("--connect-timeout", all.connect_timeout_s,
                   "how long connecting and logging in may take (1s)")
        ->transform(time_in_seconds)
        ->type_name("TIME");
    app.add_option("--quarantine", all.quarantine_s,
                   "how long a restarted node does not vote; needed for sentinels and clusters")
        ->transform(time_in_seconds)
        ->type_name("TIME");
    app.add_option("--ca", all.ca, "the CAs that sign the nodes' certificates, for rediss://")
        ->type_name("FILE");
    auto* cert = app.add_option("--cert", all.cert, "our certificate")->type_name("FILE");
    auto* key = app.add_option("--key", all.key, "its key")->type_name("FILE");
    cert->needs(key);
    key->needs(cert);
    app.add_option("--server-name", all.server_name, "the name in the nodes' certificates")
        ->type_name("NAME");
    app.add_option("--fence-ttl", all.fence_ttl_s, "how long the nodes keep an unused fencing counter (1d)")
        ->transform(time_in_seconds)
        ->type_name("TIME");
    app.add_option("--fence-suffix", all.fence_suffix, "ends the key of a fencing counter (redlock-fence)")
        ->type_name("WORD");
    app.add_option("--queue-suffix", all.queue_suffix, "ends the key of a queue of waiters (redlock-queue)")
        ->type_name("WORD");
    app.add_option("--meta-prefix", all.meta_prefix, "starts the two keys that describe a node (redlock-)")
        ->type_name("WORD");
    for (CLI::Option* option : app.get_options()) {
        if (option->get_expected_min() > 0)
            option->transform([](const std::string& word) { return unmarked({word}).front(); });
    }
    app.add_flag("-v,--verbose", all.verbosity, "say what happens; twice: each attempt too");
}

}  // namespace command
