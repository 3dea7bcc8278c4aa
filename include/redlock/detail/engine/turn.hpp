// SPDX-License-Identifier: Apache-2.0
// One turn of the driver. Included at the end of engine.hpp.
//
// Only these members of Engine lead to the code of the nodes. So with the compiled library, a test or a
// simulator that drives an Engine does not compile that code again.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/inline.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "redlock/detail/nodes/closing.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

REDLOCK_INLINE Engine::Engine(const Context& context, EngineEvents& events) : Scheduler{context, events} {}

REDLOCK_INLINE Engine::~Engine() = default;

REDLOCK_INLINE bool Engine::turn(Lock& lock, const Call* own, const std::optional<TimePoint>& until) {
    REDLOCK_ASSERT(lock.owns_lock() && is_driver());
    if (!inbox_.empty() && nodes().may_have_unread() && !catch_up(lock)) return false;
    take_inbox(lock);
    const bool is_finished = own != nullptr && own->is_finished;
    if (is_finished && !nodes().have_unanswered() && !transport().unfinished()) return true;
    const bool has_callback = own != nullptr && election_.has_callback_for(*own);
    if (!has_callback) wake_runner();
    const bool may_block = !is_finished && !has_callback && inbox_.empty() && !election_.has_to_unpark();
    must_wake_driver_ = may_block;
    lock.unlock();

    nodes().repeat_releases();
    events().on_turn();
    const std::optional<TimePoint> written = nodes().write_rounds();
    const TimePoint began = written ? *written : now();
    const bool drives =
        transport().poll(*this, may_block ? time_left(until, began) : std::chrono::nanoseconds{0});
    if (drives) {
        nodes().on_polled(began);
        if (context().events() != nullptr) nodes().report_silence();
        fire_timers();
        admit_waiting();
        election_.unpark_finished();
    }

    lock.lock();
    if (drives) must_wake_driver_ = false;
    return drives;
}

REDLOCK_INLINE bool Engine::catch_up(Lock& lock) {
    lock.unlock();
    bool drives = true;
    for (int i = 0; i < 2 && drives; ++i) drives = transport().poll(*this, std::chrono::nanoseconds{0});
    lock.lock();
    return drives;
}

REDLOCK_INLINE void Engine::take_inbox(Lock& lock) {
    REDLOCK_ASSERT(lock.owns_lock() && is_driver());
    REDLOCK_ASSERT(starting_.empty() && resuming_.empty() && cancelling_.empty());
    constexpr std::size_t most = 1024;
    for (std::size_t taken = 0; !inbox_.empty() && taken < most;) {
        inbox_.take(most - taken, starting_, resuming_, cancelling_);
        taken += starting_.size() + resuming_.size() + cancelling_.size();
        lock.unlock();
        for (const SuspendedPtr& suspended : cancelling_) resume(*suspended, Verdict::cancelled);
        for (const SuspendedPtr& suspended : resuming_) resume(*suspended);
        for (SuspendedPtr& suspended : starting_) start(std::move(suspended));
        cancelling_.clear();
        resuming_.clear();
        starting_.clear();
        admit_waiting();
        lock.lock();
    }
}

REDLOCK_INLINE void Engine::drain(TimePoint until) noexcept {
    Lock lock{mutex_};
    election_.become_driver();
    take_inbox(lock);
    flush();
    const std::chrono::milliseconds node_timeout = options().node_timeout;
    const auto close_timeout = std::max(node_timeout, options().close_timeout.value_or(default_timeout));
    const TimePoint close_by = until + (close_timeout - node_timeout);
    const auto step = std::max<std::chrono::nanoseconds>(node_timeout, 2 * deadlines().round_trip());
    const TimePoint latest = until + 20 * step;
    if (window().has_waiting()) until = until + (step - node_timeout);
    const auto silence_limit =
        std::min<std::chrono::nanoseconds>(std::chrono::nanoseconds{close_timeout} / 4, node_timeout);
    for (Closing closing{nodes(), transport(), silence_limit};;) {
        closing.reconnect();
        const bool lacks_quorum = !inbox_.empty() || closing.awaits_quorum();
        const TimePoint end = lacks_quorum ? last_of(until, close_by) : until;
        if (is_over(end) || !(lacks_quorum || closing.awaits_healthy_node())) return;
        closing.limit_silence();
        const std::uint64_t successes = nodes().successful_rounds();
        static_cast<void>(turn(lock, nullptr, end));
        if (window().has_waiting() && nodes().successful_rounds() != successes)
            until = first_of(latest, now() + step);
    }
}

REDLOCK_INLINE void Engine::end_waits() noexcept {
    time_out_all();
    Lock lock{mutex_};
    while (!inbox_.empty()) take_inbox(lock);
}

}}}  // namespace redlock::detail
