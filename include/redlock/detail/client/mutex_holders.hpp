// SPDX-License-Identifier: Apache-2.0
// Knows which thread holds which Mutex of a Redlock, so that the observer hears of a thread's mistakes.
#pragma once

#include <cstddef>
#include <map>
#include <mutex>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/lock/lease.hpp"
#include "redlock/detail/nodes/event_queue.hpp"
#include "redlock/resources.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// Exists only with an observer. The address of its Resources identifies a Mutex. Thread-safe, but a forked
/// child must not use it.
class MutexHolders final : public Counted {
   public:
    explicit MutexHolders(EventQueue& events) noexcept : events_{&events} {}

    /// This thread has locked the Mutex.
    void add(const Resources& mutex, const LeasePtr& lease) noexcept try {
        const std::lock_guard lock{mutex_};
        for (std::size_t i = 0; i < mutex.names().size(); ++i)
            holds_.emplace(mutex.names()[i], Hold{&mutex, i, std::this_thread::get_id(), lease});
    } catch (const std::bad_alloc&) {  // there will be no warning
    }

    /// Forgets that `thread` holds the Mutex, or that any thread does.
    void remove(const Resources& mutex, std::optional<std::thread::id> thread = std::nullopt) noexcept {
        const std::lock_guard lock{mutex_};
        for (const std::string& name : mutex.names()) {
            for (auto [next, end] = holds_.equal_range(name); next != end;) {
                const auto at = next++;
                const Hold& hold = at->second;
                if (hold.mutex == &mutex && (!thread || hold.thread == *thread)) holds_.erase(at);
            }
        }
    }

    /// This thread is about to wait for `wanted`. Reports each of its own locks that is in the way once.
    void check_wait(const Resources& wanted, TimePoint now) noexcept {
        const std::lock_guard lock{mutex_};
        for (std::size_t i = 0; i < wanted.names().size(); ++i) {
            std::size_t places = wanted.permits().value_or(1);
            for (auto [at, end] = holds_.equal_range(wanted.names()[i]); at != end; ++at) {
                Hold& hold = at->second;
                if (!hold.keeps_this_thread_from(wanted, i, now) || --places > 0) continue;
                if (std::exchange(hold.is_reported, true)) return;
                return events_->post_misuse(MisuseEvent::Kind::waits_for_itself, [&] {
                    return joined({"a thread waits for ", in_quotes(wanted.names()[i]),
                                   ", which it already holds through a Mutex; fix: lock it only once, "
                                   "because a Mutex is not recursive"});
                });
            }
        }
    }

    void on_stray_unlock(const Resources& mutex, bool reads) const noexcept {
        events_->post_misuse(MisuseEvent::Kind::unlocks_without_lock, [&] {
            return joined({"a thread called ", reads ? "unlock_shared()" : "unlock()", " on ",
                           in_quotes(mutex.names()), " without holding ", reads ? "a read" : "the write",
                           " lock, so nothing was released; fix: unlock once, on the thread and in the "
                           "mode in which you locked"});
        });
    }

   private:
    struct Hold {
        const Resources* mutex = nullptr;
        std::size_t index = 0;  ///< of the name in `mutex`
        std::thread::id thread;
        LeasePtr lease;
        bool is_reported = false;

        [[nodiscard]] bool keeps_this_thread_from(const Resources& wanted, std::size_t i,
                                                  TimePoint now) const {
            if (thread != std::this_thread::get_id() || !lease->is_valid_at(now)) return false;
            const LockSpec& held = lease->current_spec();
            if (held.pool || wanted.permits()) return held.pool && held.permit < wanted.permits();
            return !(wanted.is_shared(i) && held.has_readers() && held.modes[index] == '1');
        }
    };

    const Ref<EventQueue> events_;
    std::mutex mutex_;
    std::multimap<std::string_view, Hold> holds_;  ///< by name
};

}}}  // namespace redlock::detail
