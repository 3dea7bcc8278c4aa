// SPDX-License-Identifier: Apache-2.0
// The state that a Redlock and its locks share: the parts of the library, and the blocking calls on them.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "redlock/async/async_calls.hpp"
#include "redlock/async/io_thread.hpp"
#include "redlock/check.hpp"
#include "redlock/check/inspection.hpp"
#include "redlock/check/statuses.hpp"
#include "redlock/check/survey.hpp"
#include "redlock/core/adoption.hpp"
#include "redlock/core/algorithm.hpp"
#include "redlock/core/command.hpp"
#include "redlock/core/failures.hpp"
#include "redlock/core/lease.hpp"
#include "redlock/core/lease_events.hpp"
#include "redlock/core/numbers.hpp"
#include "redlock/core/renewer.hpp"
#include "redlock/core/round_factory.hpp"
#include "redlock/engine/background_thread.hpp"
#include "redlock/engine/engine.hpp"
#include "redlock/engine/upcalls.hpp"
#include "redlock/events.hpp"
#include "redlock/impl/told_call.hpp"
#include "redlock/inspect.hpp"
#include "redlock/node_status.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/support/fork.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/support/threads.hpp"
#include "redlock/token.hpp"
#include "redlock/waiting/retry.hpp"
#include "redlock/waiting/waiting.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// The blocking calls. Thread-safe. The last owner drains what is in flight.
template <class Transport, class Clock>
class RedlockImpl final : private Upcalls<typename Clock::time_point>,
                          private LeaseEvents<typename Clock::time_point> {
   public:
    using EngineType = Engine<Transport, Clock>;
    using TimePoint = typename Clock::time_point;
    using LeasePtr = Ref<Lease<TimePoint>>;
    using Caller = typename EngineType::Caller;

    /// The last owner may be a callback on a thread of the client, which cannot wait for its own end, or a
    /// thread that such a callback waits for; then another thread destroys the client. A forked child waits
    /// for nothing and destroys nothing, since threads that do not exist there may hold it: it closes its
    /// copies of the sockets and leaves the memory.
    [[nodiscard]] static std::shared_ptr<RedlockImpl> make(std::unique_ptr<Transport> transport, Clock clock,
                                                           const Options& options) {
        std::shared_ptr<RedlockImpl> client{new RedlockImpl{std::move(transport), std::move(clock), options},
                                            [](RedlockImpl* last) { destroy(last); }};
        client->background_thread_.set_owner(client);
        return client;
    }

    RedlockImpl(std::unique_ptr<Transport> transport, Clock clock, const Options& options)
        : engine_{std::move(transport), std::move(clock), options},
          rounds_{engine_},
          algorithm_{engine_, rounds_, *this},
          adoption_{engine_, rounds_},
          waiting_{engine_, algorithm_},
          renewer_{engine_, algorithm_, *this},
          background_thread_{engine_, renewer_},
          calls_{engine_},
          io_thread_{calls_} {
        engine_.set_upcalls(this);
        if (engine_.options().io_thread) io_thread_.start();
    }
    RedlockImpl(const RedlockImpl&) = delete;
    RedlockImpl& operator=(const RedlockImpl&) = delete;

    /// All remaining work takes at most one node_timeout, but see EventLoop::drain().
    ~RedlockImpl() {
        io_thread_.join();  // it may drive still
        const TimePoint until = end();
        background_thread_.join(until);
        engine_.drain(until);
        engine_.end_waits();
        if (engine_.events()) engine_.events()->close(options().node_timeout);
    }

    /// Called when its Redlock is destroyed: calls that still wait, on other threads, end `cancelled`.
    void close() noexcept {
        if (is_forked()) return;
        calls_.close();
        calls_.end(/*waits_for_coroutines=*/true);
        engine_.let_any_run_callbacks();  // what could not end here
        engine_.end_polling();
    }

    [[nodiscard]] TimePoint now() const { return engine_.now(); }
    [[nodiscard]] const Options& options() const noexcept { return engine_.options(); }

    /// As acquire() without a wait or renewal. Code that only tries need not compile what waits.
    [[nodiscard]] Result<LeasePtr> try_acquire(Ref<const Claim> claim, std::chrono::milliseconds ttl) {
        if (is_forked()) return after_fork();
        ToldCall<EngineType> call{engine_, claim};
        auto result = engine_.run(algorithm_.try_acquire(std::move(claim), ttl, nullptr));
        call.tell(result);
        if (result) observe(*result);
        return result;
    }

    [[nodiscard]] Result<LeasePtr> acquire(Ref<const Claim> claim, const LockOptions& how) {
        if (is_forked()) return after_fork();
        if (how.renew) background_thread_.start();  // before anything is held that would need it
        const bool may_last = how.wait.count() != 0;
        ToldCall<EngineType> call{engine_, claim};
        Caller caller{engine_, how.stop.itself(), may_last ? calls_.closing() : std::stop_token{}};
        auto result = waiting_.acquire(std::move(claim), how, caller);
        call.tell(result);
        if (result) watch(*result, how);
        return result;
    }

    [[nodiscard]] Result<void> extend(const LeasePtr& lease, std::chrono::milliseconds ttl) {
        if (is_forked()) return after_fork();
        if (auto bad = check_ttl(ttl)) return *std::move(bad);
        return engine_.run(algorithm_.extend(lease, ttl));
    }

    /// Where memory runs out before the release is sent, nothing extends the lease any more.
    [[nodiscard]] Result<void> release(const LeasePtr& lease) noexcept try {
        if (is_forked()) return after_fork();
        renewer_.forget(*lease);
        return engine_.run(waiting_.release(lease, IfUnconnected::extend_deadline));
    } catch (const std::bad_alloc&) {
        if (!is_forked()) static_cast<void>(lease->begin_release(now()));
        return out_of_memory();
    }

    /// For destructors: sends the release, and waits for nothing but room, where thousands are under way. The
    /// last owner's destructor ends the client within one node_timeout in all.
    static void drop(std::shared_ptr<RedlockImpl> client, const LeasePtr& lease) noexcept {
        if (client->is_forked()) return;
        if (lease->is_asynchronous) {
            client->release_later(lease);
            return give_up(std::move(client));
        }
        if (lease->state() == LeaseState::released) return;
        const TimePoint until = client->now() + client->options().node_timeout;
        if (client->waiting_.has_many_unattended()) {
            client->release_and_wait(lease);
        } else {
            client->release_now(lease);
        }
        if (client.use_count() == 1) client->end_by_ = until;
    }

    void keep(const LeasePtr& lease) {
        if (is_forked()) return;
        background_thread_.start();
        renewer_.watch(lease);
    }

    /// Stops holding it and sends the nodes nothing. False: it was not held, or it still is.
    [[nodiscard]] bool detach(const LeasePtr& lease) {
        if (is_forked()) return false;
        const bool is_handed_on = engine_.run(waiting_.detach(lease));
        if (lease->state() != LeaseState::held) renewer_.forget(*lease);
        return is_handed_on;
    }

    [[nodiscard]] Result<LeasePtr> adopt(Ref<const Claim> claim, Token token, Numbers fences,
                                         const LockOptions& how) {
        if (is_forked()) return after_fork();
        if (how.renew) background_thread_.start();
        ToldCall<EngineType> call{engine_, claim, AcquiredEvent::Way::adopted};
        auto result =
            engine_.run(adoption_.adopt(std::move(claim), std::move(token), std::move(fences), how.ttl));
        call.tell(result);
        if (result) watch(*result, how);
        return result;
    }

    [[nodiscard]] Result<Inspection> inspect(std::string resource) {
        if (is_forked()) return after_fork();
        return engine_.run(gather_inspection(std::move(resource)));
    }

    [[nodiscard]] Result<CheckReport> check(const std::string& resource) {
        if (is_forked()) return after_fork();
        Survey<Transport, Clock> survey{engine_, rounds_.fresh_token(), resource};
        return engine_.run(survey.run());
    }

    [[nodiscard]] std::vector<NodeStatus> statuses() {
        if (is_forked()) return {};
        return engine_.run(gather_statuses());
    }

    [[nodiscard]] std::vector<NodeReport> reports(const LeasePtr& lease) {
        if (is_forked() || !lease->votes) return {};
        return engine_.run(gather_reports(lease));
    }

    /// Why a lease cannot have this length; nothing: it can.
    [[nodiscard]] std::optional<Failure> check_ttl(std::chrono::milliseconds ttl) const {
        return ttl_failure(ttl, options());
    }

    /// In a forked child nothing of it may be touched: a thread that does not exist there may have been
    /// changing it.
    [[nodiscard]] bool is_forked() const noexcept { return fork_mark_.is_forked(); }

    // ---- asynchronous calls: see RunningCall --------------------------------------------------------

    [[nodiscard]] EngineType& engine() noexcept { return engine_; }
    [[nodiscard]] AsyncCalls<Transport, Clock>& calls() noexcept { return calls_; }

    void expect_asynchronous_calls() { waiting_.expect_asynchronous_calls(); }
    [[nodiscard]] Task<Result<LeasePtr>> acquiring(Ref<const Claim> claim, const LockOptions& how,
                                                   Call* call) {
        if (how.renew) background_thread_.start();
        if (!engine_.events()) return waiting_.acquire(std::move(claim), how, call);
        return told_call(engine_, claim, AcquiredEvent::Way::granted, waiting_.acquire(claim, how, call));
    }
    [[nodiscard]] Task<Result<LeasePtr>> adopting(Ref<const Claim> claim, Token token, Numbers fences,
                                                  const LockOptions& how, Call* call) {
        if (how.renew) background_thread_.start();
        auto task = adoption_.adopt(claim, std::move(token), std::move(fences), how.ttl, call);
        if (!engine_.events()) return task;
        return told_call(engine_, std::move(claim), AcquiredEvent::Way::adopted, std::move(task));
    }
    [[nodiscard]] Task<Result<void>> extending(const LeasePtr& lease, std::chrono::milliseconds ttl,
                                               Call* call) {
        return algorithm_.extend(lease, ttl, call);
    }
    [[nodiscard]] Task<Result<void>> releasing(const LeasePtr& lease, Call* call) {
        renewer_.forget(*lease);
        return waiting_.release(lease, IfUnconnected::extend_deadline, call);
    }
    /// Of an asynchronous call.
    void hold(const LeasePtr& lease, const LockOptions& how) {
        lease->is_asynchronous = true;
        watch(lease, how);
    }

    /// Sends the release and waits for no answer. Where another thread drives, waits until that has sent it:
    /// the process may end right after this, or that thread may be kept from running.
    void release_now(const LeasePtr& lease) noexcept try {
        if (!release_later(lease)) run_alone(after_sending());
    } catch (const std::bad_alloc&) {  // the other thread sends it
    }
    void release_and_wait(const LeasePtr& lease) noexcept try {
        renewer_.forget(*lease);
        run_alone(waiting_.release(lease, IfUnconnected::send));
    } catch (const std::bad_alloc&) {
        static_cast<void>(lease->begin_release(now()));
    }

    /// The same, and waits for nothing. False: another thread is to send it.
    bool release_later(const LeasePtr& lease) noexcept try {
        if (is_forked() || lease->state() == LeaseState::released) return true;
        renewer_.forget(*lease);
        return !waiting_.release_later(lease) || engine_.flush_inbox();
    } catch (const std::bad_alloc&) {
        static_cast<void>(lease->begin_release(now()));
        return true;
    }

    /// One owner less, who must not wait: where it is the last, another thread destroys the client.
    static void give_up(std::shared_ptr<RedlockImpl> client) noexcept {
        const bool before = std::exchange(must_not_wait(), true);
        client.reset();
        must_not_wait() = before;
    }

    void run(const std::stop_token& stop, const std::optional<TimePoint>& until) {
        if (is_forked()) return;
        calls_.run(stop, until, true);
        if (calls_.closing().stop_requested()) end_calls();  // what this thread kept from ending before
    }
    /// Those that are under way have been cancelled, since the Redlock is destroyed.
    void end_calls() noexcept { calls_.end(/*waits_for_coroutines=*/false); }

    /// For an event loop of the application's own.
    [[nodiscard]] int native_handle() {
        if (is_forked()) return -1;
        const bool was_polling = engine_.begin_polling();
        const int opened = handle_;
        if (was_polling && opened >= 0) return opened;  // loops ask again and again
        try {
            return handle_ = engine_.run(open_handle());
        } catch (...) {
            engine_.end_polling();
            throw;
        }
    }

    [[nodiscard]] static Failure after_fork() {
        return Failure{errc::invalid_argument,
                       "this Redlock was made before a fork; make a new one in the child process"};
    }

   private:
    [[nodiscard]] static bool& must_not_wait() noexcept {
        thread_local bool is_set = false;
        return is_set;
    }

    Task<int> open_handle() {
        co_await engine_.next_turn(nullptr);
        if constexpr (IsPollable<Transport>) co_return engine_.transport().native_handle();
        co_return -1;
    }

    /// Runs no callbacks of other calls meanwhile: whoever destroys a Lock does not expect them.
    template <class T>
    void run_alone(Task<T> task) {
        Caller caller{engine_};
        caller.runs_no_callbacks = true;
        static_cast<void>(engine_.run(caller, std::move(task)));
    }
    /// A timer fires when the driver has written what was handed in before.
    Task<Verdict> after_sending() { co_return co_await engine_.sleep_until(engine_.now(), nullptr); }

    static void destroy(RedlockImpl* last) noexcept {
        if (last->is_forked()) return last->engine_.transport().abandon();
        if (must_not_wait() || !last->io_thread_.stop()) return delete_elsewhere(last);
        last->end_by_ = last->end();  // once: waiting for a renewal and draining share it
        if (last->background_thread_.is_this_thread() || !last->background_thread_.stop(*last->end_by_)) {
            delete_elsewhere(last);
        } else {
            delete last;
        }
    }

    /// Where no thread can be started, the client is left as it is: this thread cannot wait for its own end.
    static void delete_elsewhere(RedlockImpl* last) noexcept {
        try {
            start_thread([last] { delete last; }).detach();
        } catch (const std::system_error&) {
        } catch (const std::bad_alloc&) {
        }
    }

    [[nodiscard]] TimePoint end() const {
        return end_by_ ? *end_by_ : engine_.now() + engine_.options().node_timeout;
    }

    /// An observer learns of the end of a validity when it comes.
    void observe(const LeasePtr& lease) noexcept try {
        if (lease->events && renewer_.add(lease)) background_thread_.wake_by(lease->valid_until());
    } catch (const std::bad_alloc&) {  // the release reports the loss
    }

    void watch(const LeasePtr& lease, const LockOptions& how) {
        if (!how.renew) return observe(lease);
        lease->renewal = {how.ttl, lease->acquired_at + limit_of(how)};
        renewer_.watch(lease);
    }

    [[nodiscard]] static std::chrono::nanoseconds limit_of(const LockOptions& how) {
        return std::min(how.renew_limit, ages);
    }

    /// Sleeps until now: it resumes in the driver's turn, after what has arrived is read.
    Task<std::vector<NodeReport>> gather_reports(LeasePtr lease) {
        co_await engine_.sleep_until(engine_.now(), nullptr);
        co_return rounds_.reports(lease->votes->ballots);
    }

    /// Answers when all nodes have, or at the end of the node_timeout. A peek that is put off begins anew,
    /// with a fresh clock.
    Task<Inspection> gather_inspection(std::string resource) {
        const TimePoint connect_by = engine_.now() + engine_.options().connect_timeout;
        auto round = rounds_.peek(resource);
        round->if_unconnected = IfUnconnected::defer;
        if (co_await engine_.verdict_of(round, nullptr) == Verdict::deferred) {
            co_await engine_.connections_until(connect_by, nullptr);
            round = rounds_.peek(resource);
            co_await engine_.verdict_of(round, nullptr);
        }
        co_return inspection_of(rounds_.reports(round->ballots), round->ballots, options());
    }

    /// The same: the nodes are asked for their time. A proxy that bears no questions is asked nothing.
    Task<std::vector<NodeStatus>> gather_statuses() {
        const TimePoint connect_by = engine_.now() + engine_.options().connect_timeout;
        co_await engine_.next_turn(nullptr);
        if (engine_.lacks_connections()) co_await engine_.connections_until(connect_by, nullptr);
        const TimePoint started = engine_.now();
        auto round = engine_.make_round(time_command(), started, rounds_.end_of(started));
        round->wants_all = true;
        if (engine_.options().ask_nodes) co_await engine_.verdict_of(round, nullptr);
        std::vector<NodeStatus> statuses;
        for (std::size_t i = 0; i < engine_.size(); ++i) {
            statuses.push_back(status_of(engine_, i, round->ballots[i]));
        }
        co_return statuses;
    }

    // ---- upcalls -----------------------------------------------------------------------------------

    void on_notice(std::size_t node, std::string_view payload) override { waiting_.on_notice(node, payload); }
    void on_turn() override { waiting_.on_turn(); }
    void on_unfinished() noexcept override { background_thread_.on_unfinished(); }
    void on_reminder(TimePoint when) noexcept override { background_thread_.on_reminder(when); }
    void on_lease_shortened(Lease<TimePoint>& lease) override {
        renewer_.on_lease_shortened(lease);
        waiting_.on_lease_shortened(lease);
    }
    void on_due_changed() override { background_thread_.on_due_changed(); }
    void on_lost(Lease<TimePoint>& lease) override { background_thread_.trigger(lease.lost_source()); }

    EngineType engine_;
    RoundFactory<Transport, Clock> rounds_;
    Algorithm<Transport, Clock> algorithm_;
    Adoption<Transport, Clock> adoption_;
    Waiting<Transport, Clock> waiting_;
    Renewer<Transport, Clock> renewer_;
    BackgroundThread<Transport, Clock> background_thread_;
    AsyncCalls<Transport, Clock> calls_;
    IoThread<Transport, Clock> io_thread_;
    std::atomic<int> handle_{-1};      ///< for event loops; negative: nobody has asked for it
    std::optional<TimePoint> end_by_;  ///< set by the last owner
    ForkMark fork_mark_;
};

}}}  // namespace redlock::detail
