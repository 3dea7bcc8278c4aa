// SPDX-License-Identifier: Apache-2.0
// The command line of redlock wills.
#pragma once

#include <CLI/CLI.hpp>
#include <functional>

#include "settings/flags.hpp"
#include "wills/wills.hpp"

namespace command {

inline void add_wills(CLI::App& app, const Settings& settings, WillsSettings& how,
                      std::function<int()>& chosen) {
    CLI::App* sub = app.add_subcommand("wills", "free the locks of dead processes that have left a will");
    sub->add_option("DIR", how.directory, "the directory that the programs give to will_in()")->required();
    sub->add_flag("--watch", how.watches, "keep running, and act as soon as a process dies");
    sub->add_option("--shards", how.shards, "the programs use the clusters' tags TAG-0 to TAG-(N-1)")
        ->type_name("N")
        ->transform(decimal)
        ->check(CLI::Range(1, 4096).description(""));
    sub->footer("Give it the holder's nodes, password and certificates; see redlock --help.");
    sub->callback([&] {
        how.directory = unmarked(how.directory);
        chosen = [&] { return wills(settings, how); };
    });
}

}  // namespace command
