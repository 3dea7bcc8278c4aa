// SPDX-License-Identifier: Apache-2.0
#include "unit/hand_driven.hpp"

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/protocol/lock_spec.hpp"

namespace redlock::test {

template <class T>
HandDriven::StartedPtr<T> HandDriven::start(Task<T> task) {
    auto started = std::make_unique<Started<T>>(std::move(task));
    started->task.start(*started);
    return started;
}

HandDriven::HandDriven(World& world, const Options& options, Begins begins)
    : world_{world},
      locker_{std::make_unique<ScriptedTransport>(world), detail::clock_of(world.clock), options} {
    if (begins == Begins::warm) warm_up();
}

// Ends the renewals and background tasks that are in progress.
HandDriven::~HandDriven() {
    if (locker_.renewer().tasks() == 0 && !engine_.has_background_tasks()) return;
    engine_.drain(engine_.now());
    engine_.end_waits();
}

void HandDriven::pass(Nanoseconds time, Nanoseconds step) {
    const auto end = world_.clock.now() + time;
    do {
        static_cast<void>(locker_.renewer().run_due());
        engine_.take_turn();
        world_.clock.advance(step);
    } while (world_.clock.now() < end);
    static_cast<void>(locker_.renewer().run_due());
    engine_.take_turn();
}

HandDriven::StartedPtr<Result<HandDriven::LeasePtr>> HandDriven::start_lock(const std::string& name,
                                                                            const LockOptions& how) {
    return start_lock_all({name}, how);
}

HandDriven::StartedPtr<Result<HandDriven::LeasePtr>> HandDriven::start_lock_all(
    const std::vector<std::string>& names, const LockOptions& how, std::size_t permits) {
    const auto spec = spec_of(names);
    spec->permits = permits;
    return start(locker_.acquire(spec, how, nullptr));
}

HandDriven::LeasePtr HandDriven::lock(const std::string& name, const LockOptions& how) {
    return lease_from(start_lock(name, how));
}

HandDriven::LeasePtr HandDriven::read(const std::string& name, const LockOptions& how) {
    const auto spec = spec_of({name});
    spec->modes = "1";
    return lease_from(start(locker_.acquire(spec, how, nullptr)));
}

HandDriven::StartedPtr<Result<void>> HandDriven::start_share(const LeasePtr& lease) {
    return start(locker_.task_for(lease, {detail::Order::Kind::share}, nullptr));
}

HandDriven::StartedPtr<Result<void>> HandDriven::start_extend(const LeasePtr& lease,
                                                              std::chrono::milliseconds ttl) {
    return start(locker_.task_for(lease, {detail::Order::Kind::extend, ttl}, nullptr));
}

HandDriven::StartedPtr<Result<void>> HandDriven::start_unlock(const LeasePtr& lease, detail::Call* call) {
    return start(locker_.release(lease, call));
}

namespace {

Task<bool> has_token(Task<std::optional<Token>> hand_over) { co_return (co_await hand_over).has_value(); }

}  // namespace

HandDriven::StartedPtr<bool> HandDriven::start_detach(const LeasePtr& lease) {
    return start(has_token(locker_.hand_over(lease)));
}

void HandDriven::keep(const LeasePtr& lease) { locker_.renewer().watch(lease); }

void HandDriven::notify(std::size_t node, std::string_view payload) {
    const auto as_driver = [&]() -> Task<> {
        co_await engine_.next_turn(nullptr);
        locker_.on_notice(node, payload);
    };
    const auto started = start(as_driver());
    engine_.take_turn();
}

bool HandDriven::is_settled() const { return engine_.is_idle(); }

void HandDriven::warm_up() {
    if (const LeasePtr lease = lock("warm-up", {})) {
        const auto unlock = start_unlock(lease);
        pass(10ms);
    }
    world_.forget_handed();
}

detail::Ref<detail::LockSpec> HandDriven::spec_of(const std::vector<std::string>& names) const {
    auto spec = detail::make_ref<detail::LockSpec>(names);
    if (engine_.options().fencing) spec->fence_suffix = "redlock-fence";
    if (engine_.options().notify) spec->queue_suffix = "redlock-queue";
    return spec;
}

HandDriven::LeasePtr HandDriven::lease_from(const StartedPtr<Result<LeasePtr>>& started) {
    pass(10ms);
    return started->is_done ? started->task.take().value() : nullptr;
}

}  // namespace redlock::test
