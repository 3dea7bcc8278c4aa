// SPDX-License-Identifier: Apache-2.0
#include "settings/output.hpp"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace command {
namespace {

using namespace std::chrono_literals;

/// A job such as sudo or ssh may have switched the terminal's newline translation off.
const char* line_end() {
    termios modes{};
    return ::tcgetattr(STDERR_FILENO, &modes) == 0 && (modes.c_oflag & OPOST) == 0 ? "\r\n" : "\n";
}

void write_line(const std::string& line) { write_all(STDERR_FILENO, line + line_end()); }

bool is_writable(int descriptor, int timeout_ms) noexcept {
    pollfd writable{descriptor, POLLOUT, 0};
    return ::poll(&writable, 1, timeout_ms) > 0;
}

/// A full pipe takes our line only after a whole page was read. This number shows a slow reader sooner.
int unread_bytes() noexcept {
    struct stat kind{};
    int bytes = 0;
    ::fstat(STDERR_FILENO, &kind);
    ::ioctl(STDERR_FILENO, S_ISFIFO(kind.st_mode) ? FIONREAD : TIOCOUTQ, &bytes);
    return bytes;
}

/// O_NONBLOCK would need no thread, but the job and the caller share that flag with us.
class MessageQueue {
   public:
    void add(std::string line) {
        const std::scoped_lock lock{mutex_};
        lines_.push_back(std::move(line));
        if (lines_.size() > lines_max) {  // the last lines say how the job ended
            lines_.pop_front();
            lines_.front() = "redlock: the output is too slow: lines are dropped";
        }
        if (has_writer_) return;
        try {
            std::thread{&MessageQueue::write_until_empty, this}.detach();
            has_writer_ = true;
        } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch): await() writes the lines
        }
    }

    void await(bool (*is_in_hurry)()) {
        using std::chrono::steady_clock;
        auto limit = steady_clock::time_point::max();
        auto read_at = steady_clock::now();
        std::unique_lock lock{mutex_};
        for (std::pair progress{written_, unread_bytes()}; has_writer_ || !lines_.empty();) {
            if (!has_writer_ && is_writable(STDERR_FILENO, 0)) {
                write_first(lock);
            } else {
                is_empty_.wait_for(lock, 50ms);
            }
            const auto now = steady_clock::now();
            const std::pair latest{written_, unread_bytes()};
            if (std::exchange(progress, latest) != latest) read_at = now;
            if (is_in_hurry()) limit = std::min(limit, now + 1s);
            if (now >= std::min(limit, read_at + patience)) return;
        }
    }

   private:
    static constexpr std::size_t lines_max = 10'000;
    static constexpr std::chrono::seconds patience{5};

    void write_first(std::unique_lock<std::mutex>& lock) {
        const std::string line = std::move(lines_.front());
        lines_.pop_front();
        lock.unlock();
        write_line(line);
        lock.lock();
        ++written_;
    }

    void write_until_empty() {
        std::unique_lock lock{mutex_};
        while (!lines_.empty()) write_first(lock);
        has_writer_ = false;
        is_empty_.notify_all();
    }

    std::mutex mutex_;
    std::condition_variable is_empty_;
    std::deque<std::string> lines_;
    std::size_t written_ = 0;
    bool has_writer_ = false;
};

/// It is never destroyed, because its thread may be blocked until the process exits.
MessageQueue& message_queue() {
    static MessageQueue& queue = *new MessageQueue;
    return queue;
}

std::atomic<bool>& are_messages_queued() noexcept {
    static std::atomic<bool> are_queued = false;
    return are_queued;
}

}  // namespace

void write_all(int descriptor, std::string_view rest) noexcept {
    while (!rest.empty()) {
        const ssize_t written = ::write(descriptor, rest.data(), rest.size());
        if (written > 0) {
            rest.remove_prefix(static_cast<std::size_t>(written));
        } else if (written < 0 && errno == EAGAIN) {  // another process has set O_NONBLOCK
            is_writable(descriptor, -1);
        } else if (written == 0 || errno != EINTR) {
            return;
        }
    }
}

void write_message(std::string line) {
    are_messages_queued() ? message_queue().add(std::move(line)) : write_line(line);
}

void queue_messages() noexcept { are_messages_queued() = true; }

void await_messages(bool (*is_in_hurry)()) noexcept { message_queue().await(is_in_hurry); }

}  // namespace command
