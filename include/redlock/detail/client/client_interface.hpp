// SPDX-License-Identifier: Apache-2.0
// The door between the public classes and Client.
//
// Only the constructor of a Redlock names Client. So only a file that constructs one makes the compiler
// generate the library, and <redlock/interface.hpp> need not even include it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/base/clock_base.hpp"
#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/client/async_call.hpp"
#include "redlock/detail/client/orders.hpp"
#include "redlock/fwd.hpp"
#include "redlock/node_status.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class Engine;
class MutexHolders;
class Scheduler;
class TransportBase;
using LeasePtr = Ref<Lease>;

struct LeaseFacts {
    std::span<const std::string> resources;
    std::string_view modes;  ///< see LockSpec
    std::optional<std::size_t> permit;
    const Token& token;
};

/// The virtual functions of Client; BasicRedlock and BasicLock document them. `self` owns this object. Ask
/// is_open() before you call any but the first group.
class ClientInterface {
   public:
    using Owner = std::shared_ptr<ClientInterface>;
    using Locking = Ref<AsyncCall<Result<LeasePtr>>>;
    using Changing = Ref<AsyncCall<Result<void>>>;
    using Surveyor = Task<CheckReport> (*)(Scheduler&, Token, std::string);

    ClientInterface(const ClientInterface&) = delete;
    ClientInterface& operator=(const ClientInterface&) = delete;

    [[nodiscard]] virtual bool is_forked() const noexcept = 0;
    [[nodiscard]] virtual const Options& options() const noexcept = 0;
    [[nodiscard]] virtual const ClockBase& clock() const noexcept = 0;
    /// Returns null without an observer.
    [[nodiscard]] virtual Ref<MutexHolders> mutex_holders() const noexcept = 0;
    [[nodiscard]] virtual LeaseFacts facts(const LeasePtr& lease) const noexcept = 0;
    [[nodiscard]] virtual std::uint64_t fencing_token(const LeasePtr& lease,
                                                      std::size_t resource) const noexcept = 0;
    /// Replaces LockOptions::at_least by `time` from now, for a lock that no other reader shares. The keys do
    /// not last longer than the validity. Call it right before the release.
    virtual void keep_for(const LeasePtr& lease, std::chrono::milliseconds time) noexcept = 0;

    // ---- the calls of a Redlock --------------------------------------------------------------------

    [[nodiscard]] virtual std::optional<Failure> check_call(const Claim& claim) const = 0;
    [[nodiscard]] virtual Result<LeasePtr> take(const Claim& claim) = 0;
    [[nodiscard]] virtual Locking async_take(const Owner& self, const Claim& claim,
                                             AsyncOptions&& options) = 0;

    [[nodiscard]] virtual Result<Inspection> inspect(std::string_view resource) = 0;
    [[nodiscard]] virtual std::vector<NodeStatus> nodes() = 0;
    /// The caller passes the code in, because it is a tenth of the library and most programs never use it.
    [[nodiscard]] virtual Result<CheckReport> check(std::string_view resource, Surveyor survey) = 0;
    /// These let <redlock/will.hpp> and the command run tasks of their own.
    [[nodiscard]] virtual Engine& engine() noexcept = 0;
    virtual void run_task(Task<> task) = 0;

    virtual void run(const std::stop_token& stop, std::optional<std::chrono::nanoseconds> time,
                     const SyncWaits& callers) = 0;
    virtual void poll() = 0;
    virtual void end_polling() noexcept = 0;
    [[nodiscard]] virtual int native_handle() = 0;
    [[nodiscard]] virtual std::optional<std::chrono::steady_clock::time_point> next_deadline() const = 0;

    /// Cancels the waiting calls and all later ones. Returns how many have started since it was first called.
    virtual std::size_t cancel_calls() noexcept = 0;
    /// For the Redlock's destructor: cancels the calls and waits until they end. The Locks keep working.
    virtual void close(const SyncWaits& callers) noexcept = 0;

    // ---- the calls of a Lock -----------------------------------------------------------------------

    [[nodiscard]] virtual std::chrono::nanoseconds remaining(const LeasePtr& lease) const noexcept = 0;
    [[nodiscard]] virtual TimePoint valid_until(const LeasePtr& lease) const noexcept = 0;
    [[nodiscard]] virtual std::stop_token lost(const LeasePtr& lease) = 0;
    /// With `is_before_limit`, the margin applies only before renew_limit, and not in an outage.
    [[nodiscard]] virtual std::stop_token expiring(const LeasePtr& lease, std::chrono::milliseconds margin,
                                                   bool is_before_limit) = 0;
    [[nodiscard]] virtual std::vector<NodeReport> votes(const LeasePtr& lease) = 0;
    [[nodiscard]] virtual Result<void> change(const LeasePtr& lease, const Order& order) = 0;
    [[nodiscard]] virtual Changing async_change(const Owner& self, const LeasePtr& lease, const Order& order,
                                                AsyncOptions&& options) = 0;
    [[nodiscard]] virtual Handoff detach(const LeasePtr& lease) = 0;
    /// Releases the lease. It may reset `self`.
    virtual void on_lock_destroyed(Owner& self, const LeasePtr& lease) noexcept = 0;

    // ---- for Shards --------------------------------------------------------------------------------

    /// The "{tag}" that Shards puts before the names on this client; otherwise empty. Set it before any call.
    [[nodiscard]] std::string_view shard_prefix() const noexcept { return shard_prefix_; }
    /// If one of the clients that share `first` meets a pause, all write their marks. So their pauses run
    /// side by side. Call it before any call.
    virtual void share_first_pause(std::stop_source first) = 0;
    void set_shard_prefix(std::string_view prefix) { shard_prefix_ = prefix; }

   protected:
    ClientInterface() = default;
    ~ClientInterface() = default;

   private:
    std::string shard_prefix_;
};

/// Checks the options, and creates the Client of a Redlock.
template <class = Lazy>
[[nodiscard]] ClientInterface::Owner make_client(std::unique_ptr<TransportBase> transport,
                                                 std::unique_ptr<const ClockBase> clock, Options options);

template <class = Lazy>
Task<CheckReport> survey_nodes(Scheduler& scheduler, Token random, std::string resource);

/// The one test for a fork. A child must not touch the client: a thread of the parent may have been changing
/// it.
[[nodiscard]] inline bool is_open(const ClientInterface::Owner& client) noexcept {
    return client && !client->is_forked();
}

/// These say why the client of a Redlock, or of a Lock, is not open.
[[nodiscard]] inline Failure closed_redlock(const ClientInterface::Owner& client) {
    return client ? after_fork() : Failure{errc::invalid_argument, "this Redlock was moved from"};
}
[[nodiscard]] inline Failure closed_lock(const ClientInterface::Owner& client) {
    return client ? after_fork() : Failure{errc::lost, "this Lock owns nothing"};
}

template <class Lock>
[[nodiscard]] Result<Lock> lock_of(ClientInterface::Owner client, Result<LeasePtr>&& lease) {
    if (!lease) return std::move(lease).error();
    return Lock{std::move(client), *std::move(lease)};
}

}}}  // namespace redlock::detail
