// SPDX-License-Identifier: Apache-2.0
// What linux.hpp provides, built from poll(), pipes and a thread. That header documents the functions.
#pragma once

#include <poll.h>
#include <unistd.h>
#ifdef __APPLE__
#include <sys/random.h>  // getentropy()
#endif

#include <algorithm>
#include <array>
#include <chrono>
#include <climits>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <span>
#include <thread>
#include <vector>

#include "redlock/detail/base/as_size.hpp"
#include "redlock/detail/base/threads.hpp"
#include "redlock/detail/platform/above_standard.hpp"
#include "redlock/detail/platform/descriptor.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail { namespace on_posix {

/// poll() counts whole milliseconds, so this may return up to 1 ms late.
inline void wait(std::vector<pollfd>& watched, std::optional<std::chrono::nanoseconds> timeout) noexcept {
    using std::chrono::milliseconds;
    milliseconds limit{-1};
    if (timeout) {
        const std::chrono::nanoseconds longest = milliseconds{INT_MAX};
        limit = std::chrono::ceil<milliseconds>(std::clamp(*timeout, std::chrono::nanoseconds{0}, longest));
    }
    ::poll(watched.data(), as_size<nfds_t>(watched.size()), static_cast<int>(limit.count()));
}

class Spot {
   public:
    explicit Spot(Spot* /*previous*/) {}

    bool wait(std::unique_lock<std::mutex>& lock, std::chrono::steady_clock::time_point until) {
        return notified_.wait_until(lock, until) == std::cv_status::no_timeout;
    }

    void notify() noexcept { notified_.notify_one(); }
    static void notify_all(std::span<Spot*> spots) noexcept {
        for (Spot* const spot : spots) spot->notify();
    }

   private:
    std::condition_variable notified_;
};

class WakeUp {
   public:
    WakeUp() {
        const auto open = [this] {  // the reader gets the lower number
            std::array<int, 2> ends{};
            if (::pipe(ends.data()) != 0) return -1;
            writer_ = Descriptor::nonblocking(ends[1]);
            return ends[0];
        };
        reader_ = Descriptor::nonblocking(
            checked(above_standard(open), "redlock: cannot open a pipe to wake its I/O"));
    }

    [[nodiscard]] int fd() const noexcept { return reader_.get(); }

    void wake() const noexcept {
        [[maybe_unused]] const auto written = ::write(writer_.get(), "", 1);  // a full pipe is readable too
    }

    void clear() const noexcept {
        std::array<char, 256> bytes{};
        while (::read(reader_.get(), bytes.data(), bytes.size()) == std::ssize(bytes)) {
        }
    }

   private:
    Descriptor reader_;
    Descriptor writer_;
};

/// POSIX has no epoll, so a thread polls the sockets. An event makes a pipe readable until the next watch().
class OuterHandle {
   public:
    OuterHandle() = default;
    OuterHandle(const OuterHandle&) = delete;
    OuterHandle& operator=(const OuterHandle&) = delete;
    ~OuterHandle() {
        {
            const std::lock_guard lock{mutex_};
            is_closed_ = true;
            interrupt();
        }
        thread_.join();
    }

    [[nodiscard]] int fd() const noexcept { return readable_.fd(); }

    void signal() noexcept {
        const std::lock_guard lock{mutex_};
        set(is_signalled_, true);
    }
    void clear() noexcept {
        const std::lock_guard lock{mutex_};
        set(is_signalled_, false);
    }

    void watch(const std::vector<pollfd>& sockets,
               std::optional<std::chrono::steady_clock::time_point> until) {
        const std::lock_guard lock{mutex_};
        next_.reserve(sockets.size() + 1);
        next_.assign(sockets.begin(), sockets.end());
        next_.push_back({interruption_.fd(), POLLIN, 0});
        until_ = until;
        set(has_fired_, false);
        interrupt();
    }

    /// Ends the thread's poll(), which would keep the socket open. The event loop then calls watch() again.
    void forget(int /*fd*/) const noexcept { interruption_.wake(); }

   private:
    void run() noexcept {
        std::vector<pollfd> sockets;
        std::unique_lock lock{mutex_};
        for (;;) {
            changed_.wait(lock, [this] { return !next_.empty() || is_closed_; });
            if (is_closed_) return;
            sockets.swap(next_);
            next_.clear();
            interruption_.clear();
            std::optional<std::chrono::nanoseconds> timeout;
            if (until_) timeout = *until_ - std::chrono::steady_clock::now();
            lock.unlock();
            wait(sockets, timeout);
            lock.lock();
            if (next_.empty()) set(has_fired_, true);
        }
    }

    // interrupt() and set() need the mutex.
    void interrupt() noexcept {
        interruption_.wake();
        changed_.notify_one();
    }

    /// Sets one of the two reasons why fd() is readable.
    void set(bool& reason, bool value) noexcept {
        const bool was_readable = is_signalled_ || has_fired_;
        reason = value;
        if (was_readable == (is_signalled_ || has_fired_)) return;
        if (was_readable) return readable_.clear();
        readable_.wake();
    }

    WakeUp readable_;
    WakeUp interruption_;  ///< ends the thread's poll()
    std::mutex mutex_;
    std::condition_variable changed_;
    std::vector<pollfd> next_;  ///< what the thread polls next; empty once it has begun
    std::optional<std::chrono::steady_clock::time_point> until_;
    bool is_signalled_ = false;
    bool has_fired_ = false;
    bool is_closed_ = false;
    // Last, because it uses the other members.
    std::thread thread_ = start_thread([this] { run(); }, "the thread that wakes an event loop");
};

}}}}  // namespace redlock::detail::on_posix
