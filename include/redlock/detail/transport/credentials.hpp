// SPDX-License-Identifier: Apache-2.0
// The user and password for a node: from its URI, or from Options::credentials.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <exception>
#include <new>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/detached.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/scrub.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/base/threads.hpp"
#include "redlock/detail/protocol/errors.hpp"
#include "redlock/detail/transport/awaited.hpp"
#include "redlock/detail/transport/system.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The result of one call of Options::credentials.
struct CredentialsAnswer {
    Credentials credentials{};
    std::string error{};  ///< empty on success
    SteadyTime at{};      ///< when the call ended
};

/// Returns why the credentials are invalid, or an empty string.
[[nodiscard]] inline std::string_view problem_with(const Credentials& credentials) noexcept {
    constexpr std::size_t longest = credential_max;
    if (credentials.user.size() > longest) return "the user has more than 16384 bytes";
    if (credentials.password.size() > longest) return "the password has more than 16384 bytes";
    if (credentials.user.contains('\0')) return "the user contains a NUL byte";
    if (credentials.password.contains('\0')) return "the password contains a NUL byte";
    if (!credentials.user.empty() && credentials.password.empty())
        return "there is a user without a password";
    return {};
}

/// Calls `credentials` on this thread. The caller sets `at`.
[[nodiscard]] inline CredentialsAnswer call_credentials(const CredentialsFunction& credentials,
                                                        const Endpoint& endpoint) try {
    CredentialsAnswer answer;
    try {
        answer.credentials = credentials(endpoint);
        answer.error = problem_with(answer.credentials);
    } catch (const std::exception& error) {
        answer.error = error.what();
        if (answer.error.empty()) answer.error = "an exception without a message";
    } catch (...) {
        answer.error = "an exception that is not a std::exception";
    }
    return answer;
} catch (const std::bad_alloc&) {
    return {{}, "out of memory", {}};
}

using CredentialsCall = Awaited<CredentialsAnswer>;

/// Calls `credentials` on a detached thread that owns everything it touches, because the call may be slow or
/// hang. If no thread can be started, a user's function fails, and we read a password file on this thread.
[[nodiscard]] inline Ref<CredentialsCall> start_credentials_call(const CredentialsFunction& credentials,
                                                                 const Endpoint& endpoint) {
    auto call = make_ref<CredentialsCall>();
    const auto end = [](CredentialsCall& ended, CredentialsAnswer answer) {
        answer.at = std::chrono::steady_clock::now();
        ended.end(std::move(answer));
    };
    const auto work = [call, credentials, endpoint, end] {
        end(*call, call_credentials(credentials, endpoint));
    };
    try {
        detach_thread(start_thread(work, "a thread for the call"));
    } catch (const std::exception& error) {
        credentials.target<OwnCredentials>() ? work() : end(*call, {{}, std::string{words_for(error)}, {}});
    }
    return call;
}

/// A node's current credentials, and the previous ones, which a server may still echo in its errors.
class KnownCredentials {
   public:
    /// See Wording::Login for `hint`.
    KnownCredentials(Credentials first, std::string_view hint) : current_{std::move(first)}, hint_{hint} {}

    [[nodiscard]] const Credentials& current() const noexcept { return current_; }
    void replace(Credentials next) {
        if (next.password != current_.password) hint_ = {};  // it was about the first content of a file
        before_ = std::exchange(current_, std::move(next));
    }

    [[nodiscard]] std::array<std::string_view, 4> secrets() const noexcept {
        return {current_.password, current_.user, before_.password, before_.user};
    }
    /// Removes the credentials from a server's error text, which may echo our arguments (R31).
    [[nodiscard, gnu::noinline]] std::string scrubbed(std::string_view text) const {
        return detail::scrubbed(text, secrets());
    }

    /// Like scrubbed(), with the likely cause if the server has refused the password.
    [[nodiscard]] std::string explained(std::string_view error) const {
        const auto wraps = [&password = current_.password](std::string_view end) {
            return password.starts_with(end) || password.ends_with(end);
        };
        std::string text = scrubbed(error);
        if (!is_wrong_password(error)) return text;
        if (std::ranges::any_of(spaces, wraps) || std::ranges::any_of(std::array{"\"", "'", "“", "‘"}, wraps))
            text += " (the password has quotes or spaces around it, perhaps unseen; remove stray ones)";
        return hint_.empty() ? text : joined({text, " (", hint_, ")"});
    }

   private:
    Credentials current_;
    Credentials before_;
    std::string_view hint_;
};

}}}  // namespace redlock::detail
