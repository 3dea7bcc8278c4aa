// SPDX-License-Identifier: Apache-2.0
// The fence for a resource inside this process. Users include <redlock/fencing.hpp>.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "redlock/fence_errors.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

namespace detail {

/// The return type of FenceGuard::apply() for an action that returns T: Result<T>, or T if it is a Result.
template <class T>
struct GuardedResult {
    using Type = Result<std::remove_cvref_t<T>>;
};
template <class T>
struct GuardedResult<Result<T>> {
    using Type = Result<T>;
};

}  // namespace detail

/// Fences resources inside this process, such as a file that no other process writes. Remembers two tokens
/// per resource, the largest that it has seen and the largest that wrote, until it is destroyed or forget()
/// is called.
///
/// Thread-safe: a call waits for other threads' actions, however long they take. An action may call the same
/// guard, but must not wait for another thread that does.
class FenceGuard {
   public:
    /// Records the token unless a larger one came before. The same token may be used any number of times.
    /// - errc::fenced: a larger token came before.
    /// - errc::invalid_argument: the token is 0 or above fencing_token_max, or the call comes from an action
    ///   on the same resource with a smaller token. The rest of that action would otherwise run with a stale
    ///   token.
    [[nodiscard]] Result<void> admit(std::string_view resource, std::uint64_t token) {
        return apply(resource, token, [] {});
    }

    /// Runs `action` if admit() accepts the token. The check and the action are atomic with respect to all
    /// other threads' calls, on any resource. Returns the action's value as a Result (unchanged if it already
    /// is one), or the Failure of admit(). If the action throws, the exception propagates and the token stays
    /// recorded, since the action may have written: smaller tokens are refused, and the same one may retry.
    template <class Action>
    [[nodiscard]] auto apply(std::string_view resource, std::uint64_t token, Action action)
        -> detail::GuardedResult<std::invoke_result_t<Action>>::Type {
        return run(resource, token, Access::write, action);
    }

    /// Like apply(), for an action that only reads. Readers do not refuse each other, whatever their tokens,
    /// but their actions run one at a time. Afterwards, a write with a smaller token is refused.
    /// - errc::fenced: a larger token has written.
    /// - errc::invalid_argument: the token is 0 or above fencing_token_max, or the call comes from an action
    ///   that writes the same resource with a smaller token.
    template <class Action>
    [[nodiscard]] auto read(std::string_view resource, std::uint64_t token, Action action)
        -> detail::GuardedResult<std::invoke_result_t<Action>>::Type {
        return run(resource, token, Access::read, action);
    }

    /// Returns the largest token that read or wrote, or 0.
    [[nodiscard]] std::uint64_t largest(std::string_view resource) const {
        const std::lock_guard lock{mutex_};
        const auto entry = largest_.find(resource);
        return entry == largest_.end() ? 0 : entry->second.seen;
    }

    /// Forgets the resource's tokens. Call it only when no holder of an earlier lock can still read or write.
    void forget(std::string_view resource) {
        const std::lock_guard lock{mutex_};
        if (const auto entry = largest_.find(resource); entry != largest_.end()) largest_.erase(entry);
    }

   private:
    enum class Access : std::uint8_t { read, write };

    struct Largest {
        std::uint64_t seen = 0;
        std::uint64_t written = 0;
    };

    struct Entry {
        std::string_view resource;
        std::uint64_t token;
        Access access;
    };

    /// Records an action while it runs. Actions of one guard can nest.
    class RunningAction {
       public:
        RunningAction(std::vector<Entry>& actions, Entry action) : actions_{actions} {
            actions_.push_back(action);
        }
        RunningAction(const RunningAction&) = delete;
        RunningAction& operator=(const RunningAction&) = delete;
        ~RunningAction() { actions_.pop_back(); }

       private:
        std::vector<Entry>& actions_;
    };

    template <class Action>
    [[nodiscard]] auto run(std::string_view resource, std::uint64_t token, Access access, Action& action)
        -> detail::GuardedResult<std::invoke_result_t<Action>>::Type {
        const std::lock_guard lock{mutex_};
        if (auto refusal = note(resource, token, access)) return *std::move(refusal);
        const RunningAction this_action{actions_, {resource, token, access}};
        if constexpr (std::is_void_v<std::invoke_result_t<Action>>) {
            std::move(action)();
            return {};
        } else {
            return std::move(action)();
        }
    }

    [[nodiscard]] std::optional<Failure> note(std::string_view resource, std::uint64_t token, Access access) {
        if (auto error = detail::fence_error(token); !error.empty()) {
            return Failure{errc::invalid_argument, std::move(error)};
        }
        for (const Entry& action : actions_) {
            if (action.resource != resource || action.token >= token) continue;
            if (action.access == Access::read && access == Access::read) continue;
            const char* const use = action.access == Access::read ? "read" : "written";
            return Failure{errc::invalid_argument, "'" + std::string{resource} + "' is being " + use +
                                                       " with " + std::to_string(action.token) + ", before " +
                                                       std::to_string(token)};
        }
        auto entry = largest_.find(resource);
        if (entry == largest_.end()) entry = largest_.emplace(resource, Largest{}).first;
        Largest& known = entry->second;
        const std::uint64_t needed = access == Access::read ? known.written : known.seen;
        if (token < needed) return detail::fenced_off(resource, token, std::to_string(needed));
        known.seen = std::max(known.seen, token);
        if (access == Access::write) known.written = token;
        return std::nullopt;
    }

    mutable std::recursive_mutex mutex_;  // an action may call the guard
    std::vector<Entry> actions_;          // the running actions, all on the thread that holds the mutex
    std::map<std::string, Largest, std::less<>> largest_;
};

}}  // namespace redlock
