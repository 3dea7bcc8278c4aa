// SPDX-License-Identifier: Apache-2.0
// The only source file of redlock::c. It defines the functions of <redlock/c.h> through the public C++
// interface; from detail/ it takes only helpers for texts, settings, threads and forks. Compile it as C++23,
// with:
// - REDLOCK_C_TLS, for rediss:// nodes. This needs OpenSSL.
// - REDLOCK_C_EXPORT, to keep the functions visible under -fvisibility=hidden.
#include <pthread.h>
#include <syslog.h>

#ifdef __APPLE__
#include <mach/mach.h>
#else
#include <semaphore.h>
#endif

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <exception>
#include <memory>
#include <mutex>
#include <new>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "redlock/c.h"
#include "redlock/detail/api/production.hpp"
#include "redlock/detail/api/standard_error.hpp"
#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/sanitizer_warning.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/base/threads.hpp"
#include "redlock/detail/base/wording.hpp"
#include "redlock/detail/settings/entries.hpp"
#include "redlock/production.hpp"

#ifdef REDLOCK_C_TLS
#include "redlock/tls.hpp"
#endif

#ifdef REDLOCK_C_EXPORT
#define REDLOCK_C_API __attribute__((visibility("default")))
#else
#define REDLOCK_C_API
#endif

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::c {

using std::chrono::milliseconds;

// ---- codes and messages ----------------------------------------------------------------------------------

static constexpr Wording c_wording{.tls = "the setting ca if its CA is private",
                                   .fencing = "",
                                   .node_timeout = "",
                                   .quorum_timeout = "",
                                   .connect_timeout = "",
                                   .backlog = "",
                                   .wait = "the wait",
                                   .wait_unreachable = "the wait",
                                   .endless = "REDLOCK_FOREVER",
                                   .check = "redlock check NAME, with the name of a lock"};

static int report(redlock_error* error, int code, std::string_view message) noexcept {
    if (error == nullptr) return code;
    constexpr std::string_view more = "...";
    constexpr std::size_t room = sizeof error->message - 1;
    const bool fits = message.size() <= room;
    char* end = error->message;
    end += (fits ? message : cut_to(message, room - more.size())).copy(end, room);
    if (!fits) end += more.copy(end, more.size());
    *end = '\0';
    error->code = code;
    return code;
}

/// The code stays even if no memory is left for the message.
template <class Describe>
static int report_described(redlock_error* error, int code, const Describe& describe) noexcept try {
    return error == nullptr ? code : report(error, code, describe());
} catch (const std::bad_alloc&) {
    return report(error, code, "out of memory");
}

[[nodiscard]] static int code_of(const Failure& failure) noexcept {
    switch (failure.code()) {
        case errc::contended: return REDLOCK_CONTENDED;
        case errc::unreachable:
            return failure.is_login_refused() ? REDLOCK_LOGIN_REFUSED : REDLOCK_UNREACHABLE;
        case errc::too_slow: return REDLOCK_TOO_SLOW;
        case errc::cancelled: return REDLOCK_CANCELLED;
        case errc::lost: return REDLOCK_LOST;
        case errc::invalid_argument: return REDLOCK_INVALID_ARGUMENT;
        case errc::unknown:
        case errc::fenced: break;  // only a fence says that
    }
    return REDLOCK_UNKNOWN;
}

/// A message begins with the name of its code.
[[nodiscard]] static std::string message_of(const Failure& failure) {
    std::string message = failure.message();
    if (failure.is_login_refused()) message.replace(0, to_string(failure.code()).size(), "login_refused");
    return message;
}

/// pthread_cancel() would unwind through the library, and terminate the process.
class CancellationDeferred {
   public:
    CancellationDeferred() noexcept { ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before_); }
    CancellationDeferred(const CancellationDeferred&) = delete;
    CancellationDeferred& operator=(const CancellationDeferred&) = delete;
    ~CancellationDeferred() { ::pthread_setcancelstate(before_, &before_); }

   private:
    int before_ = PTHREAD_CANCEL_ENABLE;
};

/// Turns the Result or the exception of `call` into a code and a message.
template <class Call>
static int guarded(redlock_error* error, const Call& call) noexcept {
    const CancellationDeferred deferred;
    try {
        const Result<void> result = call();
        if (result) return report(error, REDLOCK_OK, "");
        return report_described(error, code_of(result.error()), [&] { return message_of(result.error()); });
    } catch (const std::invalid_argument& thrown) {
        return report_described(error, REDLOCK_INVALID_ARGUMENT,
                                [&] { return printable(words_for(thrown)); });
    } catch (const std::exception& thrown) {
        return report_described(error, REDLOCK_SYSTEM, [&] { return printable(words_for(thrown)); });
    }
}

[[nodiscard]] static Failure is_null(std::string_view parameter) {
    return Failure{errc::invalid_argument, joined({parameter, " is NULL"})};
}

// ---- the settings ----------------------------------------------------------------------------------------

/// If a list lacks a value, its final NULL stands in the place of one. So this reads past a NULL only if the
/// name before it may have none.
[[nodiscard]] static Settings::Entries entries_of(const char* const* list) {
    std::vector<std::pair<const char*, const char*>> pairs;
    for (; list != nullptr && list[0] != nullptr; list += 2) {
        pairs.emplace_back(list[0], list[1]);
        settings::check_name(list[0], pairs.size());
        if (list[1] == nullptr && std::ranges::count(settings::parts_of_address, list[0]) != 0)
            throw std::invalid_argument{joined({"the setting ", list[0], " is NULL"})};
    }
    return pairs;
}

[[nodiscard]] static std::shared_ptr<const Tls> make_tls([[maybe_unused]] const TlsOptions& options) {
#ifdef REDLOCK_C_TLS
    return openssl_tls(options);
#else
    throw std::invalid_argument{
        "a node uses TLS, but redlock's C library was built without it: install OpenSSL's headers "
        "(libssl-dev) and build it with -DREDLOCK_TLS=ON; if your project builds it through find_package, "
        "add the component tls"};
#endif
}

/// The user's log function, which the library's threads may outlive.
class UserLog {
   public:
    UserLog(redlock_log_fn function, void* context) : function_{function}, context_{context} {}

    void write(Level level, std::string_view text) {
        if (function_ == nullptr) return standard_error_(level, text);
        const std::string line{text};
        const std::lock_guard lock{mutex_};
        if (!is_closed_) function_(context_, level == Level::error ? LOG_ERR : LOG_WARNING, line.c_str());
    }

    /// Waits for a call that runs on another thread, and bars later ones.
    void close() noexcept {
        if (fork_mark_.is_forked()) return;  // a thread of the parent may have left the mutex locked
        const std::lock_guard lock{mutex_};
        is_closed_ = true;
    }

   private:
    const redlock_log_fn function_;
    void* const context_;
    const StandardError standard_error_{};
    const ForkMark fork_mark_{};
    std::recursive_mutex mutex_;  ///< the function may close its client
    bool is_closed_ = false;
};

// ---- shutting down ---------------------------------------------------------------------------------------

/// A signal handler may call post(). Unlike a pipe, a forked child does not share it with its parent.
class Semaphore {
   public:
    Semaphore(const Semaphore&) = delete;
    Semaphore& operator=(const Semaphore&) = delete;
#ifdef __APPLE__  // it has no sem_init()
    Semaphore() {
        if (::semaphore_create(mach_task_self(), &own_, SYNC_POLICY_FIFO, 0) != KERN_SUCCESS)
            throw std::bad_alloc{};
    }
    ~Semaphore() { ::semaphore_destroy(mach_task_self(), own_); }
    void post() noexcept { ::semaphore_signal(own_); }
    [[nodiscard]] bool wait() noexcept { return ::semaphore_wait(own_) == KERN_SUCCESS; }

   private:
    semaphore_t own_{};
#else
    Semaphore() {
        if (::sem_init(&own_, 0, 0) != 0) throw_system_error(errno, "cannot create a semaphore");
    }
    ~Semaphore() { ::sem_destroy(&own_); }
    void post() noexcept { ::sem_post(&own_); }
    [[nodiscard]] bool wait() noexcept { return ::sem_wait(&own_) == 0; }

   private:
    sem_t own_{};
#endif
};

/// A stop that a signal handler may request. request_stop() is not safe there, so a thread calls it. That
/// thread starts with the first call that may wait.
class Shutdown {
   public:
    Shutdown() = default;
    Shutdown(const Shutdown&) = delete;
    Shutdown& operator=(const Shutdown&) = delete;
    ~Shutdown() {
        if (fork_mark_.is_forked()) {
            [[maybe_unused]] const Relay* const of_parent = relay_.release();
            return;
        }
        request();
        // The request that has led to this may still be under way, in a handler that nobody can join.
        while (request_ != Request::made) std::this_thread::yield();
        if (is_relayed_) relay_->thread.join();
    }

    void request() noexcept {
        Request none = Request::none;
        if (fork_mark_.is_forked() || !request_.compare_exchange_strong(none, Request::under_way)) return;
        const int saved = errno;
        relay_->requested.post();
        errno = saved;
        request_ = Request::made;
    }

    [[nodiscard]] bool is_requested() const noexcept { return request_ != Request::none; }

    /// Throws std::system_error if the thread cannot be started.
    [[nodiscard]] std::stop_token token() {
        if (!is_relayed_ && !fork_mark_.is_forked()) start_relay();
        return stop_.get_token();
    }

   private:
    enum class Request : std::uint8_t { none, under_way, made };

    /// A forked child must destroy none of these.
    struct Relay {
        Semaphore requested;
        std::mutex starting;
        std::thread thread;
    };

    void start_relay() {
        const std::lock_guard lock{relay_->starting};
        if (is_relayed_) return;
        relay_->thread = start_thread([this] {
            while (!relay_->requested.wait()) {  // a debugger may interrupt it
            }
            stop_.request_stop();
        });
        is_relayed_ = true;
    }

    const ForkMark fork_mark_{};
    std::unique_ptr<Relay> relay_ = std::make_unique<Relay>();
    std::atomic<bool> is_relayed_{false};
    std::atomic<Request> request_{Request::none};
    std::stop_source stop_;
};

}}}  // namespace redlock::detail::c

// ---- the functions of c.h --------------------------------------------------------------------------------

namespace c = redlock::detail::c;

struct redlock_client {
    redlock_client(const redlock::Settings& settings, std::shared_ptr<c::UserLog> its_log)
        : log{std::move(its_log)}, locks{std::in_place, settings} {}

    const std::shared_ptr<c::UserLog> log;
    c::Shutdown shutdown;
    std::optional<redlock::Redlock> locks;
};

struct redlock_lock {
    redlock::Lock held;
};

REDLOCK_C_API int redlock_version(void) { return REDLOCK_C_VERSION; }

REDLOCK_C_API int redlock_open(const char* const* settings, redlock_log_fn log, void* log_context,
                               redlock_client** client, redlock_error* error) {
    return c::guarded(error, [&]() -> redlock::Result<void> {
        if (client == nullptr) return c::is_null("the pointer for the client");
        *client = nullptr;
        const auto user_log = std::make_shared<c::UserLog>(log, log_context);
        const auto write = [user_log](redlock::Level level, std::string_view text) {
            user_log->write(level, text);
        };
        auto found =
            redlock::detail::settings_from(c::entries_of(settings), c::c_wording, c::make_tls, write);
        found.options.fail_on_wrong_login = true;
        *client = new redlock_client{found, user_log};
        return {};
    });
}

REDLOCK_C_API void redlock_shutdown(redlock_client* client) {
    if (client != nullptr) client->shutdown.request();
}

REDLOCK_C_API void redlock_close(redlock_client* client) {
    if (client == nullptr) return;
    const c::CancellationDeferred deferred;
    client->locks.reset();  // the log gets its last lines, and may still call redlock_shutdown()
    client->log->close();
    delete client;
}

REDLOCK_C_API int redlock_acquire(redlock_client* client, const char* name, int64_t ttl_ms, int64_t wait_ms,
                                  uint32_t flags, redlock_lock** lock, redlock_error* error) {
    using redlock::errc;
    return c::guarded(error, [&]() -> redlock::Result<void> {
        if (lock == nullptr) return c::is_null("the pointer for the lock");
        *lock = nullptr;
        if (client == nullptr) return c::is_null("the client");
        if (name == nullptr) return c::is_null("the name");
        if (const uint32_t unknown = flags & ~(REDLOCK_RENEW | REDLOCK_IGNORE_CANCEL | REDLOCK_KEEP_DEADLINE);
            unknown != 0) {
            return redlock::Failure{
                errc::invalid_argument,
                redlock::detail::joined({"this version does not know the flags ", unknown})};
        }
        redlock::LockOptions how{.ttl = c::milliseconds{ttl_ms},
                                 .wait = c::milliseconds{wait_ms},
                                 .renew = (flags & REDLOCK_RENEW) != 0};
        how.inner.keeps_deadline = (flags & REDLOCK_KEEP_DEADLINE) != 0;
        if ((flags & REDLOCK_IGNORE_CANCEL) == 0) {
            if (client->shutdown.is_requested())
                return redlock::Failure{errc::cancelled, "the client is shutting down"};
            how.stop = client->shutdown.token();
        }
        auto handle = std::make_unique<redlock_lock>();  // first, so that no lock is taken in vain
        auto result = client->locks->lock(name, how);
        if (!result) return std::move(result).error();
        handle->held = *std::move(result);
        *lock = handle.release();
        return {};
    });
}

REDLOCK_C_API int64_t redlock_remaining_ms(const redlock_lock* lock) {
    return lock != nullptr ? std::chrono::floor<c::milliseconds>(lock->held.remaining()).count() : 0;
}

REDLOCK_C_API uint64_t redlock_fencing_token(const redlock_lock* lock) {
    return lock != nullptr ? lock->held.fencing_token() : 0;
}

REDLOCK_C_API int redlock_extend(redlock_lock* lock, int64_t ttl_ms, redlock_error* error) {
    return c::guarded(error, [&]() -> redlock::Result<void> {
        if (lock == nullptr) return c::is_null("the lock");
        return lock->held.extend(c::milliseconds{ttl_ms});
    });
}

REDLOCK_C_API int redlock_unlock(redlock_lock* lock, redlock_error* error) {
    return c::guarded(error, [&]() -> redlock::Result<void> {
        if (lock == nullptr) return c::is_null("the lock");
        return lock->held.unlock();
    });
}

REDLOCK_C_API void redlock_lock_free(redlock_lock* lock) {
    const c::CancellationDeferred deferred;
    delete lock;
}
