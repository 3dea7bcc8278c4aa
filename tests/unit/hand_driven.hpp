// SPDX-License-Identifier: Apache-2.0
// A client without threads: the test takes the engine's turns and advances the clock.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/client/locker.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {

class HandDriven final {
   public:
    using Locker = detail::Locker<>;
    using LeasePtr = detail::LeasePtr;
    using TimePoint = detail::TimePoint;

    // A call that is running; must not outlive the client.
    template <class T>
    struct Started final : detail::TaskDone {
        explicit Started(Task<T> what) : task{std::move(what)} {}
        void on_task_done() noexcept override { is_done = true; }
        Task<T> task;
        bool is_done = false;
    };
    template <class T>
    using StartedPtr = std::unique_ptr<Started<T>>;

    // A cold client has not connected yet, and has made no attempt.
    enum class Begins : std::uint8_t { warm, cold };

    explicit HandDriven(World& world, const Options& options = plain_options(), Begins begins = Begins::warm);
    HandDriven(const HandDriven&) = delete;
    HandDriven& operator=(const HandDriven&) = delete;
    ~HandDriven();

    [[nodiscard]] Locker& locker() noexcept { return locker_; }

    // An event that is due within a step happens at its end.
    void pass(Nanoseconds time, Nanoseconds step = 1ms);

    [[nodiscard]] StartedPtr<Result<LeasePtr>> start_lock(const std::string& name, const LockOptions& how);
    [[nodiscard]] StartedPtr<Result<LeasePtr>> start_lock_all(const std::vector<std::string>& names,
                                                              const LockOptions& how,
                                                              std::size_t permits = 0);
    [[nodiscard]] LeasePtr lock(const std::string& name, const LockOptions& how);
    [[nodiscard]] LeasePtr read(const std::string& name, const LockOptions& how);
    [[nodiscard]] StartedPtr<Result<void>> start_share(const LeasePtr& lease);
    [[nodiscard]] StartedPtr<Result<void>> start_extend(const LeasePtr& lease, std::chrono::milliseconds ttl);
    [[nodiscard]] StartedPtr<Result<void>> start_unlock(const LeasePtr& lease, detail::Call* call = nullptr);
    [[nodiscard]] StartedPtr<bool> start_detach(const LeasePtr& lease);
    void keep(const LeasePtr& lease);
    void notify(std::size_t node, std::string_view payload);
    // Whether nothing is pending for any node.
    [[nodiscard]] bool is_settled() const;

   private:
    // Connects, and loads the release script into the nodes.
    void warm_up();

    [[nodiscard]] detail::Ref<detail::LockSpec> spec_of(const std::vector<std::string>& names) const;
    // Returns null if the call does not end soon.
    [[nodiscard]] LeasePtr lease_from(const StartedPtr<Result<LeasePtr>>& started);

    template <class T>
    [[nodiscard]] static StartedPtr<T> start(Task<T> task);

    World& world_;
    Locker locker_;
    detail::Engine& engine_ = locker_.engine();
};

}  // namespace redlock::test
