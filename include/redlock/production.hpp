// SPDX-License-Identifier: Apache-2.0
// The recommended options, and settings from the environment. No other header includes this one.
//
//     const auto settings = redlock::Settings::from_environment();
//     redlock::Redlock locks{settings.nodes, settings.options};
#pragma once

#include <functional>
#include <memory>

#include "redlock/detail/base/lazy.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/observer.hpp"
#include "redlock/options.hpp"
#include "redlock/redlock.hpp"
#include "redlock/tls/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// Returns the options that we recommend for production. You may change any field. Since 0.6.
/// - `quorum_timeout` and `close_timeout` are 1 s, so that calls ride out a lost packet or a slow disk.
/// - `fence_ttl` is ten minutes, so that unused names do not fill the nodes.
/// - `owner` is "host:pid". In a forked child, call this function again.
/// - The `observer` writes warnings and errors to standard error, with their level.
///
/// It sets no quarantine, so the nodes must be durable. docs/operate/nodes.md has the steps that keep their
/// data.
[[nodiscard]] Options production_options();

/// The arguments for a Redlock's constructor. Since 0.6.
struct Settings {
    Endpoints nodes;  ///< the nodes of the Redlock
    Options options;  ///< its options

    /// The type of openssl_tls().
    using MakeTls = std::function<std::shared_ptr<const Tls>(TlsOptions)>;

    /// Starts from production_options(), and reads the variables that the redlock command reads:
    /// - REDLOCK_NODES, or the file that REDLOCK_NODES_FILE names, or /etc/redlock/nodes;
    /// - REDLOCK_USER, and REDLOCK_PASSWORD or REDLOCK_PASSWORD_FILE;
    /// - REDLOCK_QUARANTINE, REDLOCK_FENCE_TTL, REDLOCK_FENCE_SUFFIX, REDLOCK_QUEUE_SUFFIX and
    ///   REDLOCK_META_PREFIX;
    /// - REDLOCK_CA, REDLOCK_CERT, REDLOCK_KEY and REDLOCK_SERVER_NAME.
    ///
    /// For rediss:// nodes, include <redlock/tls.hpp> and pass `redlock::openssl_tls`. An empty variable
    /// counts as unset. A program with setuid, setgid or file capabilities reads no variable.
    ///
    /// Throws std::invalid_argument for a bad or missing value, and std::runtime_error for a file that cannot
    /// be read. The message names the variable, and never shows a secret. Does not connect, but waits for a
    /// file that is a pipe. Thread-safe, unless another thread changes the environment.
    template <class = detail::Lazy>
    [[nodiscard]] static Settings from_environment(const MakeTls& make_tls = {});
};

}}  // namespace redlock

#ifndef REDLOCK_COMPILED
#include "redlock/detail/api/production.hpp"
#endif
