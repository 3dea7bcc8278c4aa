// SPDX-License-Identifier: Apache-2.0
// Turns flags and variables into the nodes and the options, for Settings::from_environment() and the command.
#pragma once

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/settings/durations.hpp"
#include "redlock/detail/settings/input.hpp"
#include "redlock/detail/settings/login.hpp"
#include "redlock/detail/settings/node_list.hpp"
#include "redlock/detail/settings/sources.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/options.hpp"
#include "redlock/tls/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

/// Returns "host:pid", for Options::owner.
[[nodiscard]] inline std::string owner_of_this_process() {
    std::array<char, 256> name{};
    if (::gethostname(name.data(), name.size() - 1) != 0) name[0] = '\0';
    std::string host{name.data()};
    std::ranges::replace_if(
        host, [](char letter) { return letter <= ' ' || letter > '~'; }, '?');
    return joined({host, ":", ::getpid()});
}

// ---- the nodes -------------------------------------------------------------------------------------------

[[nodiscard]] inline Endpoints nodes_in_file(const Setting& file) {
    return nodes_in(file.source + ": '" + file.text + "'", read_file(file.source, file.text), true);
}

[[nodiscard]] inline Endpoints nodes_in_value(const Setting& list) try {
    return nodes_in(list.source, list.text, false);
} catch (const std::invalid_argument&) {
    if (!is_regular_file(list.text)) throw;
    throw std::invalid_argument{joined(
        {list.source, " takes URIs; for a file, use ", list.source, list.is_flag() ? "-file" : "_FILE"})};
}

/// Everybody on the machine sees the command lines of all processes.
[[nodiscard]] inline Endpoints nodes_in_flag(const Setting& list) {
    Endpoints nodes = nodes_in_value(list);
    for (const Endpoint& node : nodes.list()) {
        if (node.password().empty()) continue;
        throw std::invalid_argument{"--nodes: the URI of " + node.display() +
                                    " has a password, which ps(1) shows to everybody; use --password-file, "
                                    "--nodes-file, or the variables REDLOCK_PASSWORD or REDLOCK_NODES"};
    }
    return nodes;
}

/// `ways` lists for a message how the user can name the nodes.
[[nodiscard]] inline Endpoints nodes_from(const Sources& sources, std::string_view ways) {
    const Setting list = sources.raw("--nodes");
    if (list.is_flag()) return nodes_in_flag(list);
    if (!is_blank(list.text) && !sources.raw("--nodes-file").is_flag()) return nodes_in_value(list);
    if (const Setting file = sources["--nodes-file"]; file.is_set()) return nodes_in_file(file);
    const std::string path = "/etc/redlock/nodes";
    if (::access(path.c_str(), F_OK) == 0 || errno != ENOENT)
        return nodes_in_file({"the default nodes file", path});
    if (const std::string why = ignored_variable(); !why.empty())
        throw std::invalid_argument{joined({"no nodes: name them in ", path, "; ", why})};
    throw std::invalid_argument{joined({"no nodes: name them with ", ways, ", or in ", path,
                                        ", as in redis://10.0.0.1,redis://10.0.0.2,redis://10.0.0.3"})};
}

// ---- the options -----------------------------------------------------------------------------------------

/// Rewrites the library's complaint about an option so that it names the variable. A text that is not valid
/// may be anything, so it is left out.
[[nodiscard]] inline std::invalid_argument naming_variables(const std::invalid_argument& error,
                                                            const Sources& sources) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 9> flag_of{{
        {"Options::restart_quarantine", "--quarantine"},
        {"Options::fence_ttl", "--fence-ttl"},
        {"Options::fence_suffix", "--fence-suffix"},
        {"Options::queue_suffix", "--queue-suffix"},
        {"Options::meta_prefix", "--meta-prefix"},
        {"TlsOptions::ca_file", "--ca"},
        {"TlsOptions::cert_file", "--cert"},
        {"TlsOptions::key_file", "--key"},
        {"TlsOptions::server_name", "--server-name"},
    }};
    std::string text{words_for(error)};
    for (const auto& [option, flag] : flag_of) {
        const Setting setting = sources.raw(flag);
        const std::size_t at = text.find(option);
        if (setting.is_flag() || at == npos) continue;
        const bool quotes_value = at == 0 && text.compare(option.size(), 5, " is '") == 0;
        const std::size_t but = quotes_value ? text.rfind(", but ") : npos;
        const bool is_rule = but != npos && text.compare(but, 11, ", but must ") == 0;
        text.replace(at, is_rule ? but + 5 : option.size(), setting.source);
    }
    return std::invalid_argument{text};
}

[[nodiscard]] inline std::optional<std::chrono::milliseconds> time_in(const Setting& setting) {
    if (setting.text.empty()) return std::nullopt;
    const std::optional<double> seconds = seconds_in(setting.text);
    if (!seconds) throw std::invalid_argument{setting.source + not_a_time};
    return milliseconds_of(*seconds, setting.source);
}

/// Sets what all clients must agree on.
inline void add_agreements(Options& options, const Sources& sources) {
    options.restart_quarantine = time_in(sources["--quarantine"]);
    options.fence_ttl = time_in(sources["--fence-ttl"]).value_or(options.fence_ttl);
    for (const auto& [flag, word] : {std::pair{"--fence-suffix", &options.fence_suffix},
                                     std::pair{"--queue-suffix", &options.queue_suffix},
                                     std::pair{"--meta-prefix", &options.meta_prefix}}) {
        if (Setting setting = sources[flag]; setting.is_set()) *word = std::move(setting.text);
    }
    options.validate();
}

/// Returns nothing if no node uses TLS.
[[nodiscard]] inline std::optional<TlsOptions> tls_options_from(const Sources& sources,
                                                                const Endpoints& nodes) {
    if (std::ranges::none_of(nodes.list(), &Endpoint::uses_tls)) {
        // The user believes that the connections are encrypted, unless a flag names other nodes for once.
        const bool has_other_nodes =
            sources.raw("--nodes").is_flag() || sources.raw("--nodes-file").is_flag();
        for (const char* flag : {"--ca", "--cert", "--key", "--server-name"}) {
            const Setting setting = sources.raw(flag);
            // A script may keep the name of its lock in REDLOCK_KEY.
            const bool may_be_unrelated = has_other_nodes || setting.source == "REDLOCK_KEY";
            if (!setting.is_flag() && (may_be_unrelated || is_blank(setting.text))) continue;
            throw std::invalid_argument{setting.source +
                                        " is for nodes with rediss://, but no node has that"};
        }
        return std::nullopt;
    }
    const auto file = [&sources](const char* flag) {
        const Setting setting = sources[flag];
        if (!setting.is_flag() && setting.is_set() && ::access(setting.text.c_str(), R_OK) != 0)
            throw unreadable(setting.source, setting.text, errno);
        return setting.text;
    };
    return TlsOptions{.ca_file = file("--ca"),
                      .cert_file = file("--cert"),
                      .key_file = file("--key"),
                      .server_name = sources["--server-name"].text};
}

/// Adds all settings to `options`, whose timeouts must be set already. Calls `make_tls` if a node needs it.
/// Returns the text for a LoginHint. Reads each file once, because it may be a pipe.
template <class Locks, class MakeTls>
[[nodiscard]] std::string add_settings(Options& options, const Sources& sources, const Endpoints& nodes,
                                       const MakeTls& make_tls) {
    try {
        add_agreements(options, sources);
        if (auto tls = tls_options_from(sources, nodes)) options.tls = make_tls(*std::move(tls));
    } catch (const std::invalid_argument& error) {
        throw naming_variables(error, sources);
    }
    return add_credentials<Locks>(options, sources, nodes);
}

}}}  // namespace redlock::detail::settings
