// SPDX-License-Identifier: Apache-2.0
// The library as a module: `import redlock;` replaces the headers. It omits the macros, TLS, Asio, metrics,
// formatters, wills and the test nodes, whose headers you can include before it. It is compiled with
// REDLOCK_COMPILED and linked with redlock.cpp, so importers compile no library code.
module;

#include <redlock/async.hpp>
#include <redlock/check.hpp>
#include <redlock/events.hpp>
#include <redlock/fencing.hpp>
#include <redlock/leader.hpp>
#include <redlock/mutex.hpp>
#include <redlock/observer.hpp>
#include <redlock/production.hpp>
#include <redlock/redlock.hpp>
#include <redlock/shards.hpp>
#include <redlock/signals.hpp>

export module redlock;

export namespace redlock {

// locks
using redlock::BasicLock;
using redlock::BasicMutex;
using redlock::BasicRecursiveMutex;
using redlock::BasicRedlock;
using redlock::BasicSharedMutex;
using redlock::Clock;
using redlock::Handoff;
using redlock::LeaseClock;
using redlock::Lock;
using redlock::Mutex;
using redlock::one_of;
using redlock::RecursiveMutex;
using redlock::Redlock;
using redlock::ResourceAccess;
using redlock::Resources;
using redlock::Shard;
using redlock::Shards;
using redlock::shared;
using redlock::SharedMutex;
using redlock::Token;

// options
using redlock::Credentials;
using redlock::CredentialsFunction;
using redlock::endless;
using redlock::Endpoint;
using redlock::Endpoints;
using redlock::forever;
using redlock::LockOptions;
using redlock::Options;
using redlock::RetryPolicy;

// services
using redlock::production_options;
using redlock::Settings;
using redlock::stop_on_signals;
using redlock::TlsOptions;

// results
using redlock::errc;
using redlock::Error;
using redlock::error_category;
using redlock::Failure;
using redlock::make_error_code;
using redlock::NodeReport;
using redlock::Result;
using redlock::to_json;
using redlock::to_string;
using redlock::Vote;

// inspecting nodes
using redlock::CheckReport;
using redlock::Finding;
using redlock::Inspection;
using redlock::NodeStatus;
using redlock::operator<<;
using redlock::operator==;
using redlock::Severity;

// fencing
using redlock::fence_prologue;
using redlock::fence_side_key;
using redlock::fenced_command;
using redlock::fenced_eval;
using redlock::fenced_read_command;
using redlock::fenced_read_eval;
using redlock::fenced_read_script;
using redlock::fenced_script;
using redlock::FenceGuard;
using redlock::fencing_token_max;
using redlock::LuaScript;
using redlock::mysql_fence_check;
using redlock::mysql_fence_record;
using redlock::mysql_fence_table;
using redlock::mysql_idle_limit;
using redlock::mysql_idle_limit_reset;
using redlock::postgres_fence;
using redlock::postgres_fence_table;
using redlock::postgres_read_begin;
using redlock::postgres_read_check;
using redlock::postgres_read_setup;
using redlock::read_fence_prologue;

// leader election
using redlock::BasicLeaderElection;
using redlock::LeaderElection;
using redlock::LeaderOptions;

// events
using redlock::AcquiredEvent;
using redlock::AttemptEvent;
using redlock::ClockJumpedEvent;
using redlock::ClockOffsetEvent;
using redlock::combine_observers;
using redlock::Event;
using redlock::ExtendedEvent;
using redlock::LateVoteEvent;
using redlock::Level;
using redlock::log_to;
using redlock::LostEvent;
using redlock::MissedEvent;
using redlock::MisuseEvent;
using redlock::NodeEvent;
using redlock::NodeHealthEvent;
using redlock::NotAcquiredEvent;
using redlock::NotCoveredEvent;
using redlock::NotifiedEvent;
using redlock::Observer;
using redlock::OtherListEvent;
using redlock::PatienceGrownEvent;
using redlock::QuarantinedEvent;
using redlock::ReclaimedEvent;
using redlock::ReleasedEvent;
using redlock::RenewalLateEvent;
using redlock::ResourceEvent;
using redlock::SharedEvent;
using redlock::StatusEvent;
using redlock::UnsafeNodeEvent;
using redlock::WaitingEvent;
using redlock::WillEvent;

// coroutines
using redlock::Async;
using redlock::AsyncOptions;
using redlock::Executor;
using redlock::spawn;
using redlock::sync_wait;
using redlock::Task;

}  // namespace redlock
