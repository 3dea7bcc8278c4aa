// SPDX-License-Identifier: Apache-2.0
// The compiled library: include this first in one source file, and define REDLOCK_COMPILED for all other
// files or for the whole program. It defines what the public headers declare.
#pragma once

#ifdef REDLOCK_INLINE
#error "<redlock/src.hpp> must be the first include of redlock in its file"
#endif
#define REDLOCK_SOURCE

#include "redlock/async.hpp"
#include "redlock/custom.hpp"
#include "redlock/mutex.hpp"
#include "redlock/observer.hpp"
#include "redlock/production.hpp"
#include "redlock/redlock.hpp"
#include "redlock/shards.hpp"

// With REDLOCK_COMPILED, headers do not include their definitions. custom.hpp includes the templates.
#include "redlock/detail/api/check.hpp"
#include "redlock/detail/api/endpoint.hpp"
#include "redlock/detail/api/handoff.hpp"
#include "redlock/detail/api/observer.hpp"
#include "redlock/detail/api/options.hpp"
#include "redlock/detail/api/production.hpp"
#include "redlock/detail/api/result.hpp"
#include "redlock/detail/api/shards.hpp"
#include "redlock/detail/base/sanitizer_warning.hpp"
#include "redlock/detail/client/client.hpp"
#include "redlock/detail/client/sync_waits.hpp"
#include "redlock/detail/engine/turn.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

template detail::ClientInterface::Owner detail::make_client<>(std::unique_ptr<TransportBase>,
                                                              std::unique_ptr<const ClockBase>, Options);
template Task<CheckReport> detail::survey_nodes<>(Scheduler&, Token, std::string);

// The tests and the simulators use these without a Redlock.
template class detail::Algorithm<>;
template class detail::Contest<>;
template class detail::Extender<>;
template class detail::Adoption<>;
template class detail::Sharing<>;
template class detail::Renewer<>;
template class detail::Waiting<>;
template class detail::Locker<>;
template class detail::Connection<detail::OperatingSystem>;
template class detail::BasicTransport<detail::OperatingSystem>;

template class BasicRedlock<hiredis::Transport, LeaseClock>;
template class BasicLock<hiredis::Transport, LeaseClock>;
template class BasicMutex<hiredis::Transport, LeaseClock>;
template class BasicRecursiveMutex<hiredis::Transport, LeaseClock>;
template class BasicSharedMutex<hiredis::Transport, LeaseClock>;

template Settings Settings::from_environment<>(const MakeTls&);
template Settings Settings::from<>(const Entries&, const MakeTls&, const Log&);

template Shards::Shards(const std::vector<Shard>&, const Options&);
template struct detail::ShardsOverTags<Shards>;

}}  // namespace redlock
