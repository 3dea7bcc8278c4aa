// SPDX-License-Identifier: Apache-2.0
// Keeps the local queues by name, for as long as each is needed.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/list.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/protocol/claim.hpp"
#include "redlock/detail/waiting/local_queue.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// The mutex of LocalQueues guards it.
class QueueTable {
   public:
    /// These two need no mutex, so that a process without waiters never takes it.
    [[nodiscard]] bool empty() const noexcept { return queue_count_.load(std::memory_order_relaxed) == 0; }
    [[nodiscard]] bool has_remembered() const noexcept {
        return has_remembered_.load(std::memory_order_relaxed);
    }

    [[nodiscard]] const auto& all() const noexcept { return queues_; }

    [[nodiscard]] LocalQueue* find(const Claim& claim) noexcept {
        const auto entry = queues_.find(claim.awaited());
        return entry != queues_.end() ? &entry->second : nullptr;
    }

    [[nodiscard]] LocalQueue& queue_of(const Claim& claim) {
        if (LocalQueue* const queue = find(claim)) return *queue;
        const Claim& awaited = claim.awaited();
        auto twin = queues_.end();
        if (!queues_.empty() && awaited.permits == 0 && (!awaited.has_readers() || awaited.only_reads())) {
            const std::size_t reads = awaited.has_readers() ? 0 : awaited.resources.size();
            twin = queues_.find(TwinName{awaited.resources, std::string(reads, '1')});
        }
        auto& [name, queue] = *queues_.try_emplace(awaited.name()).first;
        queue.name = &name;
        if (twin != queues_.end()) (queue.twin = &twin->second)->twin = &queue;
        queue_count_ = queues_.size();
        return queue;
    }

    bool erase_if_unused(LocalQueue& queue) {
        if (!queue.is_unused()) return false;
        REDLOCK_ASSERT(queue.count == 0 && queue.called == 0 && queue.deciding == 0);
        REDLOCK_ASSERT(queue.twin == nullptr || queue.twin->twin == &queue);
        if (queue.twin != nullptr) queue.twin->twin = nullptr;
        queues_.erase(queues_.find(*queue.name));
        queue_count_ = queues_.size();
        return true;
    }

    /// Keeps the queue until `until`, even without waiters.
    void remember(LocalQueue& queue, TimePoint until) noexcept {
        first_expiry_ = remembered_.empty() ? until : first_of(first_expiry_, until);
        if (std::exchange(queue.is_remembered, true)) return;
        remembered_.push_back(queue);
        has_remembered_ = true;
    }

    void forget_expired(TimePoint now) {
        if (!has_passed(first_expiry_, now)) return;
        first_expiry_ = now + std::chrono::hours{1};
        for (LocalQueue* next = remembered_.first(); next != nullptr;) {
            LocalQueue& queue = *std::exchange(next, next->next);
            for (std::optional<TimePoint>* until : {&queue.yield_until, &queue.polled_until}) {
                if (*until && has_passed(**until, now)) until->reset();
                if (*until) first_expiry_ = first_of(first_expiry_, **until);
            }
            if (queue.yield_until || queue.polled_until) continue;
            remembered_.remove(queue);
            queue.is_remembered = false;
            erase_if_unused(queue);
        }
        has_remembered_ = !remembered_.empty();
    }

   private:
    /// Names the queue of the readers or the writers of some resources.
    struct TwinName {
        const std::vector<std::string>& resources;
        std::string modes;
        std::size_t permits = 0;
    };

    std::map<ClaimName, LocalQueue, ByClaimName> queues_;
    List<LocalQueue> remembered_;
    TimePoint first_expiry_{};  ///< of the remembered queues
    std::atomic<bool> has_remembered_{false};
    std::atomic<std::size_t> queue_count_{0};
};

}}}  // namespace redlock::detail
