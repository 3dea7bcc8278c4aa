// SPDX-License-Identifier: Apache-2.0
// Turns SIGTERM and SIGINT into a stop request. No other header includes this one.
//
//     election.run(redlock::stop_on_signals());
#pragma once

#include "redlock/detail/base/stop_token.hpp"
#include "redlock/detail/platform/signal_relay.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// Returns a token that SIGTERM and SIGINT fire. Another of these signals, more than a second after the
/// first, ends the process. Nothing else in the library installs a signal handler.
///
/// - You may call it at any time, from any thread. Later calls return the same token.
/// - It blocks no signal, so the programs that you start are not affected.
/// - An ignored signal stays ignored, and a handler that you have installed before is still called. If you
///   install one later, it replaces ours.
/// - In a forked child, the signals have their earlier effect until you call this function there. The child
///   then gets its own token.
/// - The token's callbacks run on a thread of the library, and must not throw.
/// - A shared library that calls it is never unloaded.
///
/// Throws std::system_error if it cannot open a descriptor or start a thread.
[[nodiscard]] inline std::stop_token stop_on_signals() { return detail::SignalRelay::token(); }

}}  // namespace redlock
