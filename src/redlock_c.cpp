// SPDX-License-Identifier: Apache-2.0
// The only source file of redlock::c. It defines the functions of <redlock/c.h> through the public C++
// interface; from detail/ it takes only helpers for texts, settings, threads and forks. Compile it as C++23,
// with:
// - REDLOCK_C_TLS, for rediss:// nodes. This needs OpenSSL.
// - REDLOCK_C_EXPORT, to keep the functions visible under -fvisibility=hidden.
#include <pthread.h>
#include <syslog.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <exception>
#include <memory>
#include <mutex>
#include <new>
#include <optional>
#include <span>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/c.h"
#include "redlock/detail/api/production.hpp"
#include "redlock/detail/api/standard_error.hpp"
#include "redlock/detail/api/undecided.hpp"
#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/sanitizer_warning.hpp"
#include "redlock/detail/base/shutdown.hpp"
#include "redlock/detail/base/system_errors.hpp"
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
                                   .wait = "the wait, and wait_unreachable_ms if it is set",
                                   .wait_unreachable = "the wait or wait_unreachable_ms",
                                   .endless = "REDLOCK_FOREVER",
                                   .check = "redlock check NAME, with the name of a lock"};

static void copy_text(std::string_view text, std::span<char> buffer) noexcept {
    constexpr std::string_view more = "...";
    const std::size_t room = buffer.size() - 1;
    const bool fits = text.size() <= room;
    char* end = buffer.data();
    end += (fits ? text : cut_to(text, room - more.size())).copy(end, room);
    if (!fits) end += more.copy(end, more.size());
    *end = '\0';
}

static int report(redlock_error* error, int code, std::string_view message) noexcept {
    if (error == nullptr) return code;
    copy_text(message, error->message);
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
    if (failure.is_login_refused()) return REDLOCK_LOGIN_REFUSED;
    switch (failure.code()) {
        case errc::contended: return REDLOCK_CONTENDED;
        case errc::unreachable: return REDLOCK_UNREACHABLE;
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

// ---- options and results ---------------------------------------------------------------------------------

/// A caller's struct has at least the size of its first release, so keep that bound if you append a field. A
/// far larger one is not a later release's.
template <class Struct>
[[nodiscard]] static bool is_size_of(std::size_t size) noexcept {
    return size >= sizeof(Struct) && size <= 4096;
}

static constexpr redlock_options default_options = REDLOCK_OPTIONS_INIT;

/// Throws std::invalid_argument for what only C can get wrong.
static void check(const redlock_options& options) {
    if (!is_size_of<redlock_options>(options.size))
        throw std::invalid_argument{"the options have a wrong size: start from REDLOCK_OPTIONS_INIT"};
    const std::span bytes{reinterpret_cast<const unsigned char*>(&options), options.size};
    if (std::ranges::any_of(bytes.subspan(sizeof options), [](unsigned char byte) { return byte != 0; }))
        throw std::invalid_argument{"the options set a field that this version does not know"};
    constexpr std::uint32_t known = REDLOCK_RENEW | REDLOCK_IGNORE_CANCEL | REDLOCK_KEEP_DEADLINE;
    if (const std::uint32_t unknown = options.flags & ~known; unknown != 0)
        throw std::invalid_argument{joined({"this version does not know the flags ", unknown})};
    if (options.renew_limit_ms != REDLOCK_FOREVER && (options.flags & REDLOCK_RENEW) == 0)
        throw std::invalid_argument{"renew_limit_ms needs the flag REDLOCK_RENEW"};
}

[[nodiscard]] static LockOptions lock_options_of(const redlock_options& options) {
    check(options);
    return {.ttl = milliseconds{options.ttl_ms},
            .wait = milliseconds{options.wait_ms},
            .renew = (options.flags & REDLOCK_RENEW) != 0,
            .renew_limit = milliseconds{options.renew_limit_ms},
            .wait_unreachable = milliseconds{options.wait_unreachable_ms},
            .at_least = milliseconds{options.at_least_ms},
            .inner = {.keeps_deadline = (options.flags & REDLOCK_KEEP_DEADLINE) != 0}};
}

/// The function of redlock_on_lost().
class LostCall {
   public:
    /// Returns false if there is one already.
    [[nodiscard]] bool set(std::stop_token lost, redlock_lost_fn function, void* context) {
        // The function may free its lock, and so this object, before emplace() returns.
        const auto callback = std::make_shared<Callback>();
        if (is_set_.exchange(true)) return false;
        callback_ = callback;
        callback->emplace(std::move(lost), Bound{function, context});
        return true;
    }

    /// In a forked child, the destructor could wait for ever for a thread of the parent.
    void abandon() noexcept { std::construct_at(&callback_); }

   private:
    struct Bound {
        redlock_lost_fn function;
        void* context;
        void operator()() const { function(context); }
    };
    using Callback = std::optional<std::stop_callback<Bound>>;

    std::atomic<bool> is_set_{false};
    std::shared_ptr<Callback> callback_;
};

}}}  // namespace redlock::detail::c

// ---- the functions of c.h --------------------------------------------------------------------------------

namespace c = redlock::detail::c;

struct redlock_client {
    redlock_client(const redlock::Settings& settings, std::shared_ptr<c::UserLog> its_log)
        : log{std::move(its_log)}, locks{std::in_place, settings} {}

    const std::shared_ptr<c::UserLog> log;
    redlock::detail::Shutdown shutdown;
    std::optional<redlock::Redlock> locks;
};

struct redlock_lock {
    redlock::Lock held;
    std::string handoff;
    c::LostCall on_lost;  ///< ends before `held`
    redlock::detail::ForkMark fork_mark;
};

namespace {

/// Makes a handle of the lock that `call(locks, how)` returns. `text` is the call's parameter `called`.
template <class Call>
int take(redlock_client* client, const char* text, std::string_view called, const redlock_options* given,
         redlock_lock** lock, redlock_error* error, const Call& call) {
    return c::guarded(error, [&]() -> redlock::Result<void> {
        if (lock == nullptr) return c::is_null("the pointer for the lock");
        *lock = nullptr;
        if (client == nullptr) return c::is_null("the client");
        if (text == nullptr) return c::is_null(called);
        const redlock_options& options = given != nullptr ? *given : c::default_options;
        redlock::LockOptions how = c::lock_options_of(options);
        if ((options.flags & REDLOCK_IGNORE_CANCEL) == 0) {
            if (client->shutdown.is_requested())
                return redlock::Failure{redlock::errc::cancelled, "the client is shutting down"};
            how.stop = client->shutdown.token();
        }
        auto handle = std::make_unique<redlock_lock>();  // first, so that no lock is taken in vain
        auto result = call(*client->locks, how);
        if (!result) return std::move(result).error();
        handle->held = *std::move(result);
        *lock = handle.release();
        return {};
    });
}

/// For the calls of Lock that report no error.
[[nodiscard]] redlock::Result<void> check_handle(const redlock_lock* lock) {
    if (lock == nullptr) return c::is_null("the lock");
    if (!lock->fork_mark.is_forked()) return {};
    return redlock::Failure{redlock::errc::invalid_argument,
                            "the lock belongs to the parent of this process"};
}

}  // namespace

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
    redlock_options options = c::default_options;
    options.flags = flags;
    options.ttl_ms = ttl_ms;
    options.wait_ms = wait_ms;
    return redlock_acquire_with(client, name, &options, lock, error);
}

REDLOCK_C_API int redlock_acquire_with(redlock_client* client, const char* name,
                                       const redlock_options* options, redlock_lock** lock,
                                       redlock_error* error) {
    return take(client, name, "the name", options, lock, error,
                [name](redlock::Redlock& locks, const auto& how) { return locks.lock(name, how); });
}

REDLOCK_C_API int redlock_adopt(redlock_client* client, const char* text, const redlock_options* options,
                                redlock_lock** lock, redlock_error* error) {
    return take(
        client, text, "the text", options, lock, error, [text](redlock::Redlock& locks, const auto& how) {
            auto adopted = locks.adopt(redlock::Handoff::parse(text), how);
            if (!adopted && adopted.error() == redlock::errc::unknown)
                adopted.error().set_login_refused(redlock::detail::refuse_login(adopted.error().nodes()));
            return adopted;
        });
}

REDLOCK_C_API int redlock_inspect(redlock_client* client, const char* name, redlock_holder* holder,
                                  size_t size, redlock_error* error) {
    using State = redlock::Inspection::State;
    return c::guarded(error, [&]() -> redlock::Result<void> {
        if (holder == nullptr) return c::is_null("the pointer for the holder");
        if (!c::is_size_of<redlock_holder>(size))
            throw std::invalid_argument{"the size of the holder is wrong: pass sizeof(redlock_holder)"};
        std::memset(holder, 0, size);
        if (client == nullptr) return c::is_null("the client");
        if (name == nullptr) return c::is_null("the name");
        auto seen = client->locks->inspect(name);
        if (!seen) return std::move(seen).error();
        if (seen->state == State::undecided) return redlock::detail::undecided(name, *std::move(seen));
        holder->remaining_ms = seen->remaining.count();
        holder->is_held = seen->state == State::held ? 1 : 0;
        c::copy_text(seen->owner, holder->owner);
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

REDLOCK_C_API int redlock_on_lost(redlock_lock* lock, redlock_lost_fn function, void* context,
                                  redlock_error* error) {
    return c::guarded(error, [&]() -> redlock::Result<void> {
        if (auto checked = check_handle(lock); !checked) return checked;
        if (function == nullptr) return c::is_null("the function");
        if (lock->on_lost.set(lock->held.lost(), function, context)) return {};
        return redlock::Failure{redlock::errc::invalid_argument, "the lock has a function already"};
    });
}

REDLOCK_C_API int redlock_detach(redlock_lock* lock, const char** text, redlock_error* error) {
    return c::guarded(error, [&]() -> redlock::Result<void> {
        if (text != nullptr) *text = nullptr;
        if (auto checked = check_handle(lock); !checked) return checked;
        const redlock::Handoff handoff = lock->held.detach();
        if (!handoff) {
            return redlock::Failure{redlock::errc::lost,
                                    redlock::detail::in_quotes(lock->held.resource()) +
                                        " has expired, or was lost, released or detached"};
        }
        lock->handoff = handoff.str();  // only one call gets here
        if (text != nullptr) *text = lock->handoff.c_str();
        return {};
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
    if (lock != nullptr && lock->fork_mark.is_forked()) lock->on_lost.abandon();
    delete lock;
}
