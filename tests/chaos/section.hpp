// SPDX-License-Identifier: Apache-2.0
// A critical section under a lock. It tells the supervisor how long the holder had the right to act, and
// changes the guarded counters.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "chaos/settings.hpp"
#include "chaos/shared_state.hpp"
#include "redlock/redlock.hpp"

namespace redlock::chaos {

inline constexpr const char* pool_name = "pool";
[[nodiscard]] std::string resource_name(std::size_t index);
// The inverse. Throws if there is no such resource.
[[nodiscard]] std::size_t resource_index(std::string_view name);

class Section {
   public:
    // Enters the section for the thread `worker`, if the lock is valid.
    // A `token` other than 0 replaces the fencing token of its first resource, which is a defect.
    Section(SharedMemory& shared, std::size_t worker, const Defects& defects, const Lock& lock,
            std::uint64_t token = 0);
    Section(const Section&) = delete;
    Section& operator=(const Section&) = delete;
    ~Section() { leave(); }

    // Returns true if the lock is valid now. Also records when the validity ends, in case this process is
    // killed.
    [[nodiscard]] bool is_valid();
    // Reads the counters. Returns false if a fence refuses.
    [[nodiscard]] bool read();
    // Writes what was read, plus one. Reads again what the lock only reads.
    void write();
    // Call this before releasing or sharing the lock. Its keys will stay at least until `kept_until`.
    void leave(Nanoseconds kept_until = 0);

   private:
    struct Hold {
        std::size_t resource = 0;
        std::uint64_t token = 0;
        Access access = Access::write;
        std::uint64_t value = 0;
    };

    [[nodiscard]] std::uint64_t token_for_fence(const Hold& hold) const;
    // For a lock that is not valid now, returns when the holder's right to act ended.
    [[nodiscard]] Nanoseconds end_of_validity() const;
    void note_refusal(const Hold& hold);

    SharedMemory& shared_;
    WorkerSlot& slot_;
    std::size_t worker_;
    const Defects& defects_;
    const Lock& lock_;
    std::vector<Hold> holds_;
    Nanoseconds valid_at_ = 0;  // when the lock was last seen to be valid
    bool is_open_ = false;
};

}  // namespace redlock::chaos
