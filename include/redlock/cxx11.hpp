// SPDX-License-Identifier: Apache-2.0
// Scope guards over <redlock/c.h>, for C++11 and later. They need neither exceptions nor RTTI. Link
// redlock::c, or use `pkg-config redlock-c`. c.h describes the settings, arguments and codes.
//
//     redlock::cxx11::Client locks{{"host", host}, {"port", port}, {"password", password}};
//     if (auto lock = locks.acquire("orders/42", seconds{10}, seconds{2})) pay(lock.fencing_token());
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <mutex>
#include <new>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "redlock/c.h"

// Raise v2 if a class changes its layout. The namespace of version.hpp needs C++23.
namespace redlock { namespace cxx11 { inline namespace v2 {

/// As a wait: until the lock is acquired, or until Client::shutdown().
constexpr std::chrono::milliseconds endless{REDLOCK_FOREVER};

#pragma push_macro("forever")
#undef forever
/// The same as `endless`. Qt defines `forever` as a macro, so write `endless` in a Qt program.
constexpr std::chrono::milliseconds forever = endless;
#pragma pop_macro("forever")

/// The outcome of a call. Move-only.
class Result {
   public:
    Result() noexcept = default;

    /// Copies a code and a message. If no memory is left for the message, it says that instead.
    Result(int its_code, const char* its_message) noexcept : code_{its_code} {
        if (code_ == REDLOCK_OK) return;
        const std::size_t size = std::strlen(its_message) + 1;
        message_.reset(new (std::nothrow) char[size]);
        if (message_) std::memcpy(message_.get(), its_message, size);
    }

    /// Returns true after a success.
    explicit operator bool() const noexcept { return code_ == REDLOCK_OK; }

    /// Returns REDLOCK_OK, or another code of c.h.
    int code() const noexcept { return code_; }

    /// Returns one line without secrets, which is empty after a success.
    const char* message() const noexcept {
        if (message_) return message_.get();
        return code_ == REDLOCK_OK ? "" : "out of memory";
    }

   private:
    int code_ = REDLOCK_OK;
    std::unique_ptr<char[]> message_;
};

/// The options of one call, with the meanings and the defaults of redlock_options.
struct LockOptions {
    std::chrono::milliseconds ttl{10000};                  ///< how long the lock lasts unless it is renewed
    std::chrono::milliseconds wait{0};                     ///< how long to keep trying
    std::uint32_t flags = 0;                               ///< those of c.h, such as REDLOCK_RENEW
    std::chrono::milliseconds wait_unreachable = endless;  ///< how long to wait in an outage or a quarantine
    std::chrono::milliseconds renew_limit = endless;       ///< when a renewed lock expires
    std::chrono::milliseconds at_least{0};                 ///< how long the key stays, even after a release
};

/// Who held a lock when the servers were asked, as in redlock_holder. It is true if they could tell.
struct Holder : Result {
    using Result::Result;

    bool is_held = false;                    ///< test the Holder first
    std::string owner;                       ///< may be empty although the lock is held
    std::chrono::milliseconds remaining{0};  ///< until the key expires
};

/// A lock, or the reason why there is none. The end of its scope releases the lock, as redlock_lock_free()
/// does. Move-only. Thread-safe, except for moving and destroying. It may outlive its Client.
class Lock {
   public:
    /// Creates a Lock that holds nothing. Assign one to release a lock early.
    Lock() noexcept = default;

    /// Returns true while you may rely on the lock. A temporary is released at once, so you cannot test one.
    explicit operator bool() const& noexcept { return remaining().count() > 0; }
    explicit operator bool() const&& = delete;  // give it a name

    /// Return why the Lock is false: the failure of Client::acquire(), or else REDLOCK_LOST.
    int code() const noexcept { return is_over() ? REDLOCK_LOST : acquired_.code(); }
    const char* message() const noexcept {
        return is_over() ? "lost: the lock has expired, or was lost, released or detached"
                         : acquired_.message();
    }

    /// These call redlock_remaining_ms() and redlock_fencing_token().
    std::chrono::milliseconds remaining() const noexcept {
        return std::chrono::milliseconds{redlock_remaining_ms(handle_.get())};
    }
    std::uint64_t fencing_token() const noexcept { return redlock_fencing_token(handle_.get()); }

    /// Calls redlock_extend().
    __attribute__((warn_unused_result)) Result extend(std::chrono::milliseconds ttl) noexcept {
        redlock_error error;
        return Result{redlock_extend(handle_.get(), ttl.count(), &error), error.message};
    }

    /// Calls redlock_unlock().
    Result unlock() noexcept {
        redlock_error error;
        return Result{redlock_unlock(handle_.get(), &error), error.message};
    }

    /// Calls redlock_on_lost(). `function` must not throw. The destructor waits for it, unless it runs there.
    /// Not thread-safe.
    __attribute__((warn_unused_result)) Result on_lost(std::function<void()> function) {
        std::unique_ptr<Function>& kept = handle_.get_deleter().on_lost;
        const redlock_lost_fn call = function ? &Lock::call_once : nullptr;
        const bool is_first = !kept;  // otherwise the library refuses it
        // NOLINTNEXTLINE(modernize-make-unique): C++11 lacks it
        if (is_first) kept.reset(new Function{std::move(function)});
        redlock_error error;
        const int code = redlock_on_lost(handle_.get(), call, kept.get(), &error);
        if (code != REDLOCK_OK && is_first) kept.reset();
        return Result{code, error.message};
    }

    /// Calls redlock_detach(). Returns the text for Client::adopt(), which is empty if the lock was not held.
    std::string detach() {
        const char* text = nullptr;
        return redlock_detach(handle_.get(), &text, nullptr) == REDLOCK_OK ? text : "";
    }

   private:
    friend class Client;

    using Function = std::function<void()>;

    struct Free {
        void operator()(redlock_lock* handle) const noexcept { redlock_lock_free(handle); }
        std::unique_ptr<Function> on_lost;  ///< here it outlives the handle, also in an assignment
    };

    /// The function may destroy its Lock, so it is moved out first.
    static void call_once(void* function) noexcept {
        Function{std::move(*static_cast<Function*>(function))}();
    }

    Lock(redlock_lock* handle, Result acquired) noexcept : handle_{handle}, acquired_{std::move(acquired)} {}

    bool is_over() const noexcept { return acquired_ && !*this; }

    std::unique_ptr<redlock_lock, Free> handle_;
    Result acquired_;
};

/// A name and a value for redlock_open(). The value is a string or an int. A null pointer, as from
/// std::getenv(), counts as an empty string.
class Setting {
   public:
    template <class Name, class Value>
    Setting(const Name& name, const Value& value) : name_{text_of(name)}, value_{text_of(value)} {}
    template <class Name, class Value>
    Setting(const std::pair<Name, Value>& pair)  // NOLINT(google-explicit-constructor)
        : Setting{pair.first, pair.second} {}

   private:
    friend class Client;

    static std::string text_of(int number) { return std::to_string(number); }
    static std::string text_of(unsigned number) { return std::to_string(number); }
    static std::string text_of(const char* text) { return text != nullptr ? text : ""; }
    template <class String>
    static auto text_of(const String& text) -> decltype(std::string(text.data(), text.size())) {
        return std::string(text.data(), text.size());
    }

    std::string name_;
    std::string value_;
};

/// Use one for the whole process. Move-only. Thread-safe, except for moving and destroying. Its destructor
/// calls redlock_close().
class Client {
   public:
    /// These call redlock_open(): with the variables alone, with a brace list, or with a range of pairs such
    /// as a std::map. Test the Client afterwards.
    Client() : Client(std::initializer_list<Setting>{}) {}
    Client(std::initializer_list<Setting> settings, redlock_log_fn log = nullptr, void* context = nullptr) {
        open(settings, log, context);
    }
    template <class Range, class = decltype(Setting(*std::begin(std::declval<const Range&>())))>
    explicit Client(const Range& settings, redlock_log_fn log = nullptr, void* context = nullptr) {
        open(std::vector<Setting>(std::begin(settings), std::end(settings)), log, context);
    }

    /// Returns false if a setting is bad. Every acquire() then fails for the same reason.
    explicit operator bool() const noexcept { return handle_ != nullptr; }

    /// Return the outcome of the constructor, as a Result does.
    int code() const noexcept { return opened_.code(); }
    const char* message() const noexcept { return opened_.message(); }

    /// These call redlock_acquire(). `flags` are those of c.h, such as REDLOCK_RENEW.
    __attribute__((warn_unused_result)) Lock acquire(const char* name, std::chrono::milliseconds ttl,
                                                     std::chrono::milliseconds wait = {},
                                                     std::uint32_t flags = 0) noexcept {
        return acquire_with(name, options_of(ttl, wait, flags));
    }
    __attribute__((warn_unused_result)) Lock acquire(const std::string& name, std::chrono::milliseconds ttl,
                                                     std::chrono::milliseconds wait = {},
                                                     std::uint32_t flags = 0) noexcept {
        return acquire_with(name, options_of(ttl, wait, flags));
    }

    /// These call redlock_acquire_with().
    __attribute__((warn_unused_result)) Lock acquire_with(const char* name, const LockOptions& how) noexcept {
        return take(redlock_acquire_with, name, how);
    }
    __attribute__((warn_unused_result)) Lock acquire_with(const std::string& name,
                                                          const LockOptions& how) noexcept {
        return has_nul(name) ? Lock{nullptr, name_with_nul<Result>()} : acquire_with(name.c_str(), how);
    }

    /// Calls redlock_adopt() with the text from Lock::detach().
    __attribute__((warn_unused_result)) Lock adopt(const std::string& text, const LockOptions& how) noexcept {
        return has_nul(text) ? Lock{nullptr, name_with_nul<Result>()}
                             : take(redlock_adopt, text.c_str(), how);
    }

    /// These call redlock_inspect().
    __attribute__((warn_unused_result)) Holder inspect(const char* name) {
        if (!opened_) return Holder{code(), message()};
        redlock_holder seen;
        redlock_error error;
        Holder holder{redlock_inspect(handle_.get(), name, &seen, sizeof seen, &error), error.message};
        holder.is_held = seen.is_held != 0;
        holder.owner = seen.owner;
        holder.remaining = std::chrono::milliseconds{seen.remaining_ms};
        return holder;
    }
    __attribute__((warn_unused_result)) Holder inspect(const std::string& name) {
        return has_nul(name) ? name_with_nul<Holder>() : inspect(name.c_str());
    }

    /// Calls redlock_shutdown(), so it is safe in a signal handler.
    void shutdown() noexcept { redlock_shutdown(handle_.get()); }

   private:
    struct Close {
        void operator()(redlock_client* handle) const noexcept { redlock_close(handle); }
    };

    /// C would cut the text there, and so use another lock or password.
    static bool has_nul(const std::string& text) noexcept { return text.find('\0') != std::string::npos; }

    template <class Outcome>
    static Outcome name_with_nul() noexcept {
        return Outcome{REDLOCK_INVALID_ARGUMENT, "invalid_argument: the name has a NUL byte"};
    }

    static LockOptions options_of(std::chrono::milliseconds ttl, std::chrono::milliseconds wait,
                                  std::uint32_t flags) noexcept {
        LockOptions how;
        how.ttl = ttl;
        how.wait = wait;
        how.flags = flags;
        return how;
    }

    Lock take(decltype(&redlock_adopt) call, const char* text, const LockOptions& how) noexcept {
        if (!opened_) return Lock{nullptr, Result{code(), message()}};
        redlock_options options = REDLOCK_OPTIONS_INIT;
        options.flags = how.flags;
        options.ttl_ms = how.ttl.count();
        options.wait_ms = how.wait.count();
        options.wait_unreachable_ms = how.wait_unreachable.count();
        options.renew_limit_ms = how.renew_limit.count();
        options.at_least_ms = how.at_least.count();
        redlock_lock* lock = nullptr;
        redlock_error error;
        call(handle_.get(), text, &options, &lock, &error);
        return Lock{lock, Result{error.code, error.message}};
    }

    template <class Settings>
    void open(const Settings& settings, redlock_log_fn log, void* context) {
        std::vector<const char*> list;
        for (const Setting& setting : settings) {
            if (has_nul(setting.name_) || has_nul(setting.value_)) {
                const std::string number = std::to_string(list.size() / 2 + 1);
                opened_ = {REDLOCK_INVALID_ARGUMENT,
                           ("setting number " + number + " has a NUL byte").c_str()};
                return;
            }
            list.push_back(setting.name_.c_str());
            list.push_back(setting.value_.c_str());
        }
        list.push_back(nullptr);
        redlock_client* client = nullptr;
        redlock_error error;
        opened_ = {redlock_open(list.data(), log, context, &client, &error), error.message};
        handle_.reset(client);
    }

    std::unique_ptr<redlock_client, Close> handle_;
    Result opened_;
};

/// Thrown by a Mutex that cannot be locked.
class __attribute__((visibility("default"))) Error : public std::runtime_error {
   public:
    Error(int its_code, const char* message)
        : std::runtime_error{std::string{"redlock: "} + message}, code_{its_code} {}

    /// Returns a code of c.h.
    int code() const noexcept { return code_; }

   private:
    int code_;
};

// A program may have files of both kinds, and each must get its own Mutex. Keep their layouts equal.
#ifdef __cpp_exceptions
inline namespace throwing {
#else
inline namespace aborting {
#endif

/// A distributed mutex for std::lock_guard and std::unique_lock. It is renewed while it is locked, and is as
/// thread-safe as a std::mutex. It is not recursive. The Client must outlive it and must not be moved.
class Mutex {
   public:
    Mutex(Client& locks, std::string name, std::chrono::milliseconds ttl = std::chrono::seconds{10})
        : locks_(locks), name_{std::move(name)}, ttl_{ttl} {}

    /// Waits without a limit, also through an outage. Throws Error for a bad setting, name or ttl, for a
    /// login or a database that has never worked, for a missing right, for REDLOCK_SYSTEM, and if this thread
    /// holds the mutex. Without exceptions, it prints that and aborts.
    ///
    /// After Client::shutdown() it waits for one more ttl in all, so that work can finish. From then on it
    /// tries once, and throws Error with REDLOCK_CANCELLED if that fails. Without exceptions, it waits on.
    void lock() {
        if (is_held_here()) fail(REDLOCK_INVALID_ARGUMENT, "this thread already holds the mutex");
        std::unique_lock<std::mutex> turn{threads_};
        if (enter(turn, endless, 0)) return;
        if (held_.code() != REDLOCK_CANCELLED) fail(held_.code(), held_.message());
        if (!enter(turn, wait_after_shutdown(), REDLOCK_IGNORE_CANCEL))
            fail(REDLOCK_CANCELLED, held_.message());
    }

    /// Tries once. Returns false if the lock is held or the servers fail; to learn which, use
    /// Client::acquire(). After Client::shutdown() it returns false too, unless this thread holds another
    /// Mutex. Fails as lock() does for a bad setting, name or ttl.
    __attribute__((warn_unused_result)) bool try_lock() {
        if (is_held_here()) return false;
        std::unique_lock<std::mutex> turn{threads_, std::try_to_lock};
        if (!turn) return false;
        // If this always failed after a shutdown, std::lock() on two mutexes would spin for ever.
        const std::uint32_t flags = held_by_this_thread() > 0 ? REDLOCK_IGNORE_CANCEL : 0;
        if (enter(turn, std::chrono::milliseconds{0}, flags)) return true;
        if (!locks_ || held_.code() == REDLOCK_INVALID_ARGUMENT) fail(held_.code(), held_.message());
        return false;
    }

    /// Releases the lock as the destructor of a Lock does. Only the thread that locked the mutex may call it.
    void unlock() noexcept {
        held_ = Lock{};
        --held_by_this_thread();
        holder_ = std::thread::id{};
        threads_.unlock();
    }

    /// Returns the held lock, for its fencing token and to see whether it is lost. Valid only while locked.
    const Lock& held() const noexcept { return held_; }

   private:
#ifdef __cpp_exceptions
    static constexpr bool can_throw = true;
    [[noreturn]] static void fail(int code, const char* message) { throw Error{code, message}; }
#else
    static constexpr bool can_throw = false;
    [[noreturn]] static void fail(int code, const char* message) {
        std::fprintf(stderr, "redlock: %s (code %d)\n", message, code);
        std::abort();
    }
#endif

    /// All threads share one ttl, or each would wait its own behind the others.
    std::chrono::milliseconds wait_after_shutdown() noexcept {
        const auto now = std::chrono::steady_clock::now();
        shut_down_at_ = std::min(shut_down_at_, now);
        const auto spent = std::chrono::duration_cast<std::chrono::milliseconds>(now - shut_down_at_);
        return can_throw ? std::max(ttl_, spent) - spent : endless;
    }

    static int& held_by_this_thread() noexcept {
        static thread_local int count = 0;
        return count;
    }

    bool is_held_here() const noexcept { return holder_.load() == std::this_thread::get_id(); }

    bool enter(std::unique_lock<std::mutex>& turn, std::chrono::milliseconds wait,
               std::uint32_t flags) noexcept {
        held_ = locks_.acquire(name_, ttl_, wait, flags | REDLOCK_RENEW);
        const int code = held_.code();
        if (code != REDLOCK_OK && code != REDLOCK_LOST) return false;  // a pause may have lost it already
        holder_ = std::this_thread::get_id();
        ++held_by_this_thread();
        turn.release();
        return true;
    }

    Client& locks_;
    const std::string name_;
    const std::chrono::milliseconds ttl_;
    std::mutex threads_;  ///< keeps other threads away from held_, even if the lock is lost
    std::atomic<std::thread::id> holder_{std::thread::id{}};
    Lock held_;
    std::chrono::steady_clock::time_point shut_down_at_ = std::chrono::steady_clock::time_point::max();
};

}  // namespace throwing or aborting

}}}  // namespace redlock::cxx11
