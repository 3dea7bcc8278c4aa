// SPDX-License-Identifier: Apache-2.0
// One descriptor that stands for all of a transport's sockets and timers, for the application's event loop.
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

/// An epoll instance. Call forget() before closing a socket: if a forked child has a copy, the kernel would
/// keep watching it, and there would be no way to remove it.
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

    /// Makes fd() readable until clear(). Thread-safe.
    void signal() const noexcept { signal_.wake(); }
    void clear() const noexcept { signal_.clear(); }

    /// Makes fd() readable when a socket is ready or at `until`. It may become readable earlier.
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

    /// Stops watching a socket.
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
        event.events = static_cast<std::uint32_t>(events);  // epoll uses the same bits as poll()
        ::epoll_ctl(epoll_, operation, fd, &event);
    }

    /// Leaves the timer alone if it is set for an earlier time; it is set again after it fires.
    void set_timer(std::optional<SteadyTime> until) noexcept {
        const SteadyTime now = std::chrono::steady_clock::now();
        if (set_for_ ? *set_for_ > now && (!until || *set_for_ <= *until) : !until) return;
        set_for_ = until ? std::max(*until, now + std::chrono::nanoseconds{1}) : until;
        const std::chrono::nanoseconds since = set_for_.value_or(SteadyTime{}).time_since_epoch();
        itimerspec when{};  // zero disarms the timer and makes it unreadable
        when.it_value.tv_sec = since.count() / 1'000'000'000;
        when.it_value.tv_nsec = since.count() % 1'000'000'000;
        ::timerfd_settime(timer_, TFD_TIMER_ABSTIME, &when, nullptr);
    }

    void close_all() const noexcept {
        if (epoll_ >= 0) ::close(epoll_);
        if (timer_ >= 0) ::close(timer_);
    }

    std::mutex mutex_;  ///< the driver closes sockets, and another thread may call watch()
    WakeUp signal_;     // first, because its constructor may throw
    int epoll_;
    int timer_;
    std::vector<Watched> watched_;
    std::optional<SteadyTime> set_for_;  ///< when the timer fires
};

/// Creates the OuterHandle on first use.
class OuterHandleSlot {
   public:
    OuterHandleSlot() = default;
    OuterHandleSlot(const OuterHandleSlot&) = delete;
    OuterHandleSlot& operator=(const OuterHandleSlot&) = delete;
    ~OuterHandleSlot() { delete get(); }

    /// Returns null before open(). Thread-safe.
    [[nodiscard]] OuterHandle* get() const noexcept { return handle_.load(std::memory_order_acquire); }

    [[nodiscard]] OuterHandle& open() {
        if (get() == nullptr) handle_.store(new OuterHandle, std::memory_order_release);
        return *get();
    }

   private:
    std::atomic<OuterHandle*> handle_{nullptr};
};

}}}  // namespace redlock::hiredis
