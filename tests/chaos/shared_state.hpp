// SPDX-License-Identifier: Apache-2.0
// The memory that the supervisor and all clients share: who holds what, the guarded counters and statistics.
// It lives outside Redis, in a file that every process maps.
#pragma once

#include <pthread.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>

#include "chaos/settings.hpp"
#include "support/posix.hpp"

namespace redlock::chaos {

// What a worker is doing. The report of a hung worker shows it.
enum class Activity : std::uint32_t {
    nothing,
    locking,
    holding,
    extending,
    sharing,
    unlocking,
    detaching,
    adopting
};
[[nodiscard]] const char* to_string(Activity activity);

enum class Access : std::uint64_t { write, read };  // wide, so that a record has no padding

// The period in which a holder had the right to act on a resource, according to the library.
struct HoldRecord {
    std::uint64_t id = 0;  // unique
    std::uint32_t resource = 0;
    std::uint32_t worker = 0;
    Nanoseconds from = 0;
    Nanoseconds until = 0;
    std::uint64_t token = 0;
    Access access = Access::write;
    Nanoseconds kept_until = 0;  // the end of LockOptions::at_least
};

// A hold that has not ended. If its process is killed, the supervisor reads it here.
struct OpenHold {
    std::atomic<std::uint64_t> id{0};  // 0 if there is no hold; written last
    std::atomic<std::uint32_t> resource{0};
    std::atomic<Nanoseconds> from{0};
    std::atomic<Nanoseconds> until{0};
    std::atomic<std::uint64_t> token{0};
    std::atomic<Access> access{Access::write};
};

struct alignas(64) WorkerSlot {
    static constexpr std::size_t holds_max = 2;

    std::atomic<Nanoseconds> active_at{0};
    std::atomic<Nanoseconds> acquired_at{0};
    std::atomic<Activity> activity{Activity::nothing};
    std::array<OpenHold, holds_max> holds;
    std::atomic<bool> is_covered{false};  // a will may free the lock of these holds
    std::array<char, 41> token{};         // its ownership token; read it only after the process is dead
};

// The longest time without an acquisition. The supervisor turns the measurement on and off.
struct Gap {
    static constexpr Nanoseconds not_counted = std::numeric_limits<Nanoseconds>::max();

    std::atomic<Nanoseconds> since{not_counted};
    std::atomic<Nanoseconds> longest{0};

    void note(Nanoseconds last_acquisition, Nanoseconds now);
};

// The resource that a lock protects: a number that a holder reads and later writes. A fence guards it.
class GuardedCounter {
   public:
    void initialise();

    // Returns the number, or nothing if the token is stale. Readers do not make each other stale.
    [[nodiscard]] std::optional<std::uint64_t> read(std::uint64_t token, Access holder);
    // Returns true if the fence admitted the write.
    [[nodiscard]] bool write(std::uint64_t token, std::uint64_t value);

    // Call these only while no client is running.
    [[nodiscard]] std::uint64_t value() const { return value_; }
    [[nodiscard]] std::uint64_t admitted_writes() const { return admitted_; }

   private:
    class Locked;

    bool admit(std::uint64_t token, Access holder);
    void finish_write();

    pthread_mutex_t mutex_;  // robust and process-shared: a client may be killed while it holds it
    std::uint64_t largest_token_;
    std::uint64_t largest_of_writers_;
    std::uint64_t value_;
    std::uint64_t admitted_;
    // A write in progress. If the writer is killed, the next owner of the mutex completes it.
    volatile bool is_writing_;
    std::uint64_t next_value_;
    std::uint64_t next_admitted_;
};

struct Counts {
    using Count = std::atomic<std::uint64_t>;

    Count acquired{0};
    Count read{0};    // locks that read at least one resource
    Count joined{0};  // reads with a lease that the process already had
    Count passed_on{0};
    Count became_readers{0};
    Count shares_failed{0};
    Count permits{0};
    Count kept{0};  // releases before the end of at_least
    Count contended{0};
    Count unreachable{0};
    Count failed_otherwise{0};
    Count extended{0};
    Count extensions_failed{0};
    Count handed_over{0};
    Count adopted{0};
    Count readers_adopted{0};
    Count adopted_from_the_dead{0};
    Count adoptions_failed{0};
    Count freed_by_wills{0};
    Count outlived{0};        // sections whose validity ended before their work
    Count ended_early{0};     // the validity ended early because a quorum said so
    Count late_refused{0};    // the fence refused a read or write of such a holder
    Count valid_refused{0};   // the fence refused a valid holder: a violation
    Count unlocked_late{0};   // unlock() reported that the lock was lost
    Count unlock_unknown{0};  // unlock() reported that no quorum confirmed it
};

struct SharedState {
    std::atomic<std::uint64_t> next_hold{1};
    std::atomic<Nanoseconds> last_acquisition{0};
    Gap overall;
    Gap minority;  // while at most a minority of the nodes was in trouble
    Counts counts;
    std::array<WorkerSlot, worker_count> workers;
    std::array<GuardedCounter, resource_count> counters{};

    void note_acquisition(WorkerSlot& worker, Nanoseconds now);
};

// The mapped file. Records of finished holds are appended to a second file next to it.
class SharedMemory {
   public:
    enum class Open { create, existing };

    SharedMemory(const std::string& directory, Open how);
    SharedMemory(const SharedMemory&) = delete;
    SharedMemory& operator=(const SharedMemory&) = delete;
    ~SharedMemory();

    [[nodiscard]] SharedState& operator*() const { return *state_; }
    [[nodiscard]] SharedState* operator->() const { return state_; }

    // Appends the record atomically, with a single write(). Throws CannotRun on failure.
    void append(const HoldRecord& record) const;
    // Returns the next appended record, if there is one.
    [[nodiscard]] std::optional<HoldRecord> next_record();

   private:
    test::FileDescriptor records_;
    off_t read_ = 0;
    SharedState* state_ = nullptr;
};

}  // namespace redlock::chaos
