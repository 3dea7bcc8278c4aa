// SPDX-License-Identifier: Apache-2.0
// The system calls that only Linux has. posix.hpp defines the same names without them.
#pragma once

#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/small_vector.hpp"
#include "redlock/detail/platform/above_standard.hpp"
#include "redlock/detail/platform/descriptor.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail { namespace on_linux {

/// If time_t has 32 bits, the result is capped at 68 years.
[[nodiscard]] inline timespec timespec_of(std::chrono::nanoseconds time) noexcept {
    using Seconds = std::chrono::duration<time_t>;
    using Fraction = std::chrono::duration<decltype(timespec::tv_nsec), std::nano>;
    constexpr std::chrono::seconds longest = Seconds::max();
    timespec split{};
    split.tv_sec = Seconds{std::min(std::chrono::floor<std::chrono::seconds>(time), longest)}.count();
    split.tv_nsec = Fraction{time % std::chrono::seconds{1}}.count();
    return split;
}

/// Waits for an event or the timeout, and fills in `revents`. It may return earlier.
inline void wait(std::vector<pollfd>& watched, std::optional<std::chrono::nanoseconds> timeout) noexcept {
    const timespec limit = timeout ? timespec_of(*timeout) : timespec{};
    ::ppoll(watched.data(), watched.size(), timeout ? &limit : nullptr, nullptr);
}

/// Where one thread sleeps, as on a condition variable. 32 spots share a futex, so that one system call can
/// wake any of them together.
class Spot {
   public:
    /// Both spots must last as long as either is used.
    explicit Spot(Spot* previous) noexcept
        : bit_{previous != nullptr ? std::rotl(previous->bit_, 1) : 1},
          notices_{previous == nullptr || bit_ == 1 ? own_notices_ : previous->notices_} {}

    /// Unlocks, and sleeps until it is notified or `until` has passed. It may return earlier. Returns false
    /// after a timeout.
    bool wait(std::unique_lock<std::mutex>& lock, std::chrono::steady_clock::time_point until) noexcept {
        const std::uint32_t seen = notices_.load(std::memory_order_relaxed);
        const timespec limit = timespec_of(until.time_since_epoch());
        lock.unlock();
        const bool is_timeout = futex(wait_bitset, seen, &limit, bit_) != 0 && errno == ETIMEDOUT;
        lock.lock();
        return !is_timeout;
    }

    /// Neither function needs the sleeper's mutex. The second overwrites `spots`.
    void notify() noexcept { notify(bit_); }
    static void notify_all(std::span<Spot*> spots) noexcept {
        while (!spots.empty()) {
            Spot& first = *spots.front();
            std::uint32_t bits = 0;
            std::size_t left = 0;
            for (Spot* const spot : spots) {
                if (&spot->notices_ == &first.notices_) {
                    bits |= spot->bit_;
                } else {
                    spots[left++] = spot;
                }
            }
            first.notify(bits);
            spots = spots.first(left);
        }
    }

   private:
    // FUTEX_WAIT_BITSET_PRIVATE and FUTEX_WAKE_BITSET_PRIVATE. Alpine installs <linux/futex.h> separately.
    static constexpr int wait_bitset = 137;
    static constexpr int wake_bitset = 138;
#ifdef SYS_futex_time64
    static constexpr long futex_call = sizeof(time_t) > sizeof(long) ? SYS_futex_time64 : SYS_futex;
#else
    static constexpr long futex_call = SYS_futex;
#endif

    void notify(std::uint32_t bits) noexcept {
        ++notices_;
        futex(wake_bitset, INT_MAX, nullptr, bits);
    }

    long futex(int operation, std::uint32_t value, const timespec* limit, std::uint32_t bits) noexcept {
        return ::syscall(futex_call, &notices_, operation, value, limit, nullptr, bits);
    }

    const std::uint32_t bit_;
    std::atomic<std::uint32_t> own_notices_{0};
    std::atomic<std::uint32_t>& notices_;
};

/// A file descriptor that becomes readable when wake() is called, from any thread.
class WakeUp {
   public:
    [[nodiscard]] int fd() const noexcept { return counter_.get(); }

    void wake() const noexcept {
        const std::uint64_t one = 1;
        [[maybe_unused]] const auto written = ::write(fd(), &one, sizeof one);  // if full, it is readable
    }

    void clear() const noexcept {
        std::uint64_t count = 0;
        [[maybe_unused]] const auto size = ::read(fd(), &count, sizeof count);
    }

   private:
    Descriptor counter_{checked(above_standard([] { return ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK); }),
                                "redlock: cannot open an eventfd to wake its I/O")};
};

/// One descriptor that stands for all of a transport's sockets and timers, for the application's event loop.
class OuterHandle {
   public:
    OuterHandle() {
        control(EPOLL_CTL_ADD, timer_.get(), POLLIN);
        control(EPOLL_CTL_ADD, signal_.fd(), POLLIN);
    }

    [[nodiscard]] int fd() const noexcept { return epoll_.get(); }

    /// Makes fd() readable until clear(). Thread-safe.
    void signal() const noexcept { signal_.wake(); }
    void clear() const noexcept { signal_.clear(); }

    /// Makes fd() readable when a socket is ready or at `until`. It may become readable earlier.
    void watch(const std::vector<pollfd>& sockets,
               std::optional<std::chrono::steady_clock::time_point> until) {
        const std::lock_guard lock{mutex_};
        for (Watched& known : watched_) known.is_wanted = false;
        for (const pollfd& socket : sockets) {
            if (socket.fd >= 0) watch(socket);
        }
        drop_if(watched_, [&](const Watched& known) {
            if (!known.is_wanted) control(EPOLL_CTL_DEL, known.fd, 0);
            return !known.is_wanted;
        });
        set_timer(until);
    }

    /// Stops watching a socket. Call this before closing the socket. Otherwise, if a forked child has a copy,
    /// epoll would keep watching it, and we could no longer remove it.
    void forget(int fd) noexcept {
        const std::lock_guard lock{mutex_};
        const auto has_fd = [fd](const Watched& known) { return known.fd == fd; };
        if (drop_if(watched_, has_fd) > 0) control(EPOLL_CTL_DEL, fd, 0);
    }

   private:
    using SteadyTime = std::chrono::steady_clock::time_point;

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
        ::epoll_ctl(epoll_.get(), operation, fd, &event);
    }

    /// Leaves the timer alone if it is set for an earlier time; it is set again after it fires.
    void set_timer(std::optional<SteadyTime> until) noexcept {
        const SteadyTime now = std::chrono::steady_clock::now();
        if (set_for_ ? *set_for_ > now && (!until || *set_for_ <= *until) : !until) return;
        set_for_ = until ? std::max(*until, now + std::chrono::nanoseconds{1}) : until;
        itimerspec when{};  // zero disarms the timer and makes it unreadable
        when.it_value = timespec_of(set_for_.value_or(SteadyTime{}).time_since_epoch());
        ::timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &when, nullptr);
    }

    std::mutex mutex_;  ///< the driver closes sockets, and another thread may call watch()
    WakeUp signal_;
    Descriptor epoll_{checked(above_standard([] { return ::epoll_create1(EPOLL_CLOEXEC); }),
                              "redlock: cannot open an epoll descriptor for an event loop")};
    Descriptor timer_{
        checked(above_standard([] { return ::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK); }),
                "redlock: cannot open a timerfd for an event loop")};
    SmallVector<Watched, 8> watched_;
    std::optional<SteadyTime> set_for_;  ///< when the timer fires
};

}}}}  // namespace redlock::detail::on_linux
