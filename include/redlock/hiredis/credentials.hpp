// SPDX-License-Identifier: Apache-2.0
// By which user and password a node is logged in to: those of its URI, or what Options::credentials gives.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <exception>
#include <memory>
#include <new>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/endpoint.hpp"
#include "redlock/hiredis/system.hpp"
#include "redlock/hiredis/wake_up.hpp"
#include "redlock/options.hpp"
#include "redlock/support/threads.hpp"
#include "redlock/text/printable.hpp"
#include "redlock/text/scrub.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

/// What one call of Options::credentials has come to.
struct CredentialsAnswer {
    Credentials credentials{};
    std::string error{};  ///< why there are none
    SteadyTime at{};      ///< when the call ended
};

/// Why they cannot be right; empty: they may be.
[[nodiscard]] inline std::string_view problem_with(const Credentials& credentials) noexcept {
    constexpr std::size_t longest = detail::credential_max;
    if (credentials.user.size() > longest) return "the user has more than 16384 bytes";
    if (credentials.password.size() > longest) return "the password has more than 16384 bytes";
    if (credentials.user.find('\0') != std::string::npos) return "the user contains a NUL byte";
    if (credentials.password.find('\0') != std::string::npos) return "the password contains a NUL byte";
    if (!credentials.user.empty() && credentials.password.empty())
        return "there is a user without a password";
    return {};
}

/// Makes the call, on this thread. `at` is left to the caller.
[[nodiscard]] inline CredentialsAnswer call_credentials(const CredentialsFunction& credentials,
                                                        const Endpoint& endpoint) try {
    CredentialsAnswer answer;
    try {
        answer.credentials = credentials(endpoint);
        answer.error = problem_with(answer.credentials);
    } catch (const std::exception& error) {
        answer.error = error.what();
        if (answer.error.empty()) answer.error = "an exception without a text";
    } catch (...) {
        answer.error = "an exception that is no std::exception";
    }
    return answer;
} catch (const std::bad_alloc&) {
    return {{}, "out of memory", {}};
}

using CredentialsCall = Awaited<CredentialsAnswer>;

/// The callable may take long, or hang: each call has a thread, which is detached and owns all that it
/// touches. Where the system gives no thread, or memory runs out, it has ended when this returns.
[[nodiscard]] inline std::shared_ptr<CredentialsCall> start_credentials_call(
    const CredentialsFunction& credentials, const Endpoint& endpoint) {
    auto call = std::make_shared<CredentialsCall>();
    const auto end = [](CredentialsCall& ended, CredentialsAnswer answer) {
        answer.at = std::chrono::steady_clock::now();
        ended.end(std::move(answer));
    };
    try {
        detail::start_thread([call, credentials, endpoint, end] {
            end(*call, call_credentials(credentials, endpoint));
        }).detach();
    } catch (const std::exception& error) {
        end(*call, {{}, detail::joined({"no thread to ask for them: ", error.what()}), {}});
    }
    return call;
}

/// Those that a node was given last, and those before: a server may repeat them in its errors.
class KnownCredentials {
   public:
    explicit KnownCredentials(Credentials first) : current_{std::move(first)} {}

    [[nodiscard]] const Credentials& current() const noexcept { return current_; }
    void replace(Credentials next) { before_ = std::exchange(current_, std::move(next)); }

    [[nodiscard]] std::array<std::string_view, 4> secrets() const noexcept {
        return {current_.password, current_.user, before_.password, before_.user};
    }
    /// The error text of a server, which may repeat our arguments (R31).
    [[nodiscard, gnu::noinline]] std::string scrubbed(std::string_view text) const {
        return detail::scrubbed(text, secrets());
    }

   private:
    Credentials current_;
    Credentials before_;
};

}}}  // namespace redlock::hiredis
