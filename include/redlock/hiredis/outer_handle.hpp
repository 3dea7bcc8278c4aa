// SPDX-License-Identifier: Apache-2.0
// One descriptor for an event loop of the application's own, behind which are all that a transport waits for.
#pragma once

#include <poll.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "redlock/hiredis/system.hpp"
#include "redlock/hiredis/wake_up.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

/// An epoll instance. A socket must be forgotten before it is closed: a forked child may have a copy of it,
/// and then the kernel would go on watching what nobody can remove any more.
class OuterHandle {
   public:
    OuterHandle()
        : epoll_{::epoll_create1(EPOLL_CLOEXEC)},
          timer_{::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)} {
        if (epoll_ < 0 || timer_ < 0) {
            const int error = errno;
            close_all();
            throw std::system_error{error, std::generic_category(), "redlock: epoll"};
        }
        control(EPOLL_CTL_ADD, timer_, POLLIN);
        control(EPOLL_CTL_ADD, signal_.fd(), POLLIN);
    }
    OuterHandle(const OuterHandle&) = delete;
    OuterHandle& operator=(const OuterHandle&) = delete;
    ~OuterHandle() { close_all(); }

    [[nodiscard]] int fd() const noexcept { return epoll_; }

    /// Makes it readable until clear(). Thread-safe.
    void signal() const noexcept { signal_.wake(); }
    void clear() const noexcept { signal_.clear(); }

    /// From now on it is readable when one of the sockets is ready, or at that time; sooner does no harm.
    void watch(const std::vector<pollfd>& sockets, std::optional<SteadyTime> until) {
        const std::lock_guard lock{mutex_};
        for (Watched& known : watched_) known.is_wanted = false;
        for (const pollfd& socket : sockets) {
            if (socket.fd >= 0) watch(socket);
        }
        std::erase_if(watched_, [&](const Watched& known) {
            if (!known.is_wanted) control(EPOLL_CTL_DEL, known.fd, 0);
            return !known.is_wanted;
        });
        set_timer(until);
    }

    /// Before the socket is closed.
    void forget(int fd) noexcept {
        const std::lock_guard lock{mutex_};
        const auto has_fd = [fd](const Watched& known) { return known.fd == fd; };
        if (std::erase_if(watched_, has_fd) > 0) control(EPOLL_CTL_DEL, fd, 0);
    }

   private:
    struct Watched {
        int fd;
        short events;
        bool is_wanted;
    };

    void watch(const pollfd& socket) {
        for (Watched& known : watched_) {
            if (known.fd != socket.fd) continue;
            known.is_wanted = true;
            if (std::exchange(known.events, socket.events) != socket.events) {
                control(EPOLL_CTL_MOD, socket.fd, socket.events);
            }
            return;
        }
        watched_.push_back({socket.fd, socket.events, true});
        control(EPOLL_CTL_ADD, socket.fd, socket.events);
    }

    void control(int operation, int fd, short events) const noexcept {
        epoll_event event{};
        event.events = static_cast<std::uint32_t>(events);  // the numbers are those of poll()
        ::epoll_ctl(epoll_, operation, fd, &event);
    }

    /// One that is set for a sooner time stays: it is set anew when that has come.
    void set_timer(std::optional<SteadyTime> until) noexcept {
        const SteadyTime now = std::chrono::steady_clock::now();
        if (set_for_ ? *set_for_ > now && (!until || *set_for_ <= *until) : !until) return;
        set_for_ = until ? std::max(*until, now + std::chrono::nanoseconds{1}) : until;
        const std::chrono::nanoseconds since = set_for_.value_or(SteadyTime{}).time_since_epoch();
        itimerspec when{};  // zero: it is not set, and not readable
        when.it_value.tv_sec = since.count() / 1'000'000'000;
        when.it_value.tv_nsec = since.count() % 1'000'000'000;
        ::timerfd_settime(timer_, TFD_TIMER_ABSTIME, &when, nullptr);
    }

    void close_all() const noexcept {
        if (epoll_ >= 0) ::close(epoll_);
        if (timer_ >= 0) ::close(timer_);
    }

    std::mutex mutex_;  ///< sockets are closed by the thread that drives, and watched by the one that polls
    WakeUp signal_;     // first, since it may throw
    int epoll_;
    int timer_;
    std::vector<Watched> watched_;
    std::optional<SteadyTime> set_for_;  ///< what the timer is set for
};

/// Made when it is first asked for.
class OuterHandleSlot {
   public:
    OuterHandleSlot() = default;
    OuterHandleSlot(const OuterHandleSlot&) = delete;
    OuterHandleSlot& operator=(const OuterHandleSlot&) = delete;
    ~OuterHandleSlot() { delete get(); }

    /// None: it was not asked for. Thread-safe.
    [[nodiscard]] OuterHandle* get() const noexcept { return handle_.load(std::memory_order_acquire); }

    [[nodiscard]] OuterHandle& open() {
        if (get() == nullptr) handle_.store(new OuterHandle, std::memory_order_release);
        return *get();
    }

   private:
    std::atomic<OuterHandle*> handle_{nullptr};
};

}}}  // namespace redlock::hiredis
