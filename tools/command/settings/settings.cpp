// SPDX-License-Identifier: Apache-2.0
#include "settings/settings.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <memory>
#include <stdexcept>
#include <string_view>
#include <utility>

#include <redlock/endpoint.hpp>
#include <redlock/observer.hpp>
#ifdef REDLOCK_COMMAND_TLS
#include <redlock/tls.hpp>
#endif

#include "settings/credentials.hpp"

namespace command {
namespace {

void add_tls(redlock::Options& options, const Settings& settings, const redlock::Endpoints& nodes) {
    const bool uses_tls = std::ranges::any_of(nodes.list(), &redlock::Endpoint::uses_tls);
#ifdef REDLOCK_COMMAND_TLS
    if (!uses_tls) {
        if (settings.ca.empty() && settings.cert.empty() && settings.server_name.empty()) return;
        throw std::invalid_argument{"--ca, --cert and --server-name are for nodes with rediss://"};
    }
    options.tls = redlock::openssl_tls({.ca_file = settings.ca,
                                        .cert_file = settings.cert,
                                        .key_file = settings.key,
                                        .server_name = settings.server_name});
#else
    static_cast<void>(options);
    if (!uses_tls && settings.ca.empty()) return;
    throw std::invalid_argument{"this redlock was built without OpenSSL, and knows no TLS"};
#endif
}

/// Writes errors to standard error, and more with --verbose. Writes `hint` once, if a login is refused.
std::shared_ptr<redlock::Observer> log_of(const Settings& settings, std::string hint) {
    using redlock::Level;
    const Level least = settings.verbosity == 0   ? Level::error
                        : settings.verbosity == 1 ? Level::info
                                                  : Level::debug;
    return redlock::log_to(
        [least, hint = std::move(hint)](Level level, std::string_view text) mutable {
            if (text.starts_with("acquired") || text.starts_with("unlocked"))
                level = std::max(level, Level::info);
            // run() itself says why it got no lock.
            if (level >= least && !text.starts_with("failed to lock")) say(std::string{text});
            if (level == Level::warning && !hint.empty() && is_refused_login(text)) {
                say("a node refused the login: " + std::exchange(hint, {}));
            }
        },
        settings.verbosity == 0 ? Level::warning : Level::debug);
}

}  // namespace

bool Settings::is_verbose() const { return verbosity > 0 || ::isatty(STDERR_FILENO) == 1; }

std::string owner_of_this_process() {
    std::array<char, 256> name{};
    if (::gethostname(name.data(), name.size() - 1) != 0) name[0] = '\0';
    std::string host{name.data()};
    std::replace_if(
        host.begin(), host.end(), [](char letter) { return letter <= ' ' || letter > '~'; }, '?');
    return host + ":" + std::to_string(::getpid());
}

redlock::Options options_of(const Settings& settings, const redlock::Endpoints& nodes) {
    redlock::Options options;
    options.fence_ttl = milliseconds_of(settings.fence_ttl_s, "--fence-ttl");
    options.fence_suffix = settings.fence_suffix;
    options.queue_suffix = settings.queue_suffix;
    options.meta_prefix = settings.meta_prefix;
    options.node_timeout = milliseconds_of(settings.node_timeout_s, "--node-timeout");
    options.connect_timeout = milliseconds_of(settings.connect_timeout_s, "--connect-timeout");
    if (settings.quarantine_s >= 0)
        options.restart_quarantine = milliseconds_of(settings.quarantine_s, "--quarantine");
    options.client_name = "redlock-command";
    options.owner = owner_of_this_process();
    options.validate();
    add_tls(options, settings, nodes);
    options.observer = log_of(settings, add_credentials(options, settings, nodes));
    return options;
}

redlock::Redlock connect(const Settings& settings) {
    const redlock::Endpoints nodes = nodes_of(settings);
    return redlock::Redlock{nodes, options_of(settings, nodes)};
}

}  // namespace command
