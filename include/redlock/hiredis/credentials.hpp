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
#include "redlock/hiredis/resolver.hpp"
#include "redlock/hiredis/system.hpp"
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
[[nodiscard]] inline std::string_view objection_to(const Credentials& credentials) noexcept {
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
[[nodiscard]] inline CredentialsAnswer answer_of(const CredentialsFunction& credentials,
                                                 const Endpoint& endpoint) try {
    CredentialsAnswer answer;
    try {
        answer.credentials = credentials(endpoint);
        answer.error = objection_to(answer.credentials);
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
[[nodiscard]] inline std::shared_ptr<CredentialsCall> begin_call(const CredentialsFunction& credentials,
                                                                 const Endpoint& endpoint) {
    auto call = std::make_shared<CredentialsCall>();
    const auto end = [](CredentialsCall& ended, CredentialsAnswer answer) {
        answer.at = std::chrono::steady_clock::now();
        ended.end(std::move(answer));
    };
    try {
        detail::start_thread([call, credentials, endpoint, end] {
            end(*call, answer_of(credentials, endpoint));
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
    [[nodiscard]] std::string scrubbed(std::string_view text) const {
        return detail::scrubbed(text, secrets());
    }

   private:
    Credentials current_;
    Credentials before_;
};

/// Gets the credentials for each connect of one connection. Both connections of a node share the call that is
/// under way, so that there is one at a time, however long it takes.
template <class System>
class CredentialsSource {
   public:
    using Call = typename System::CredentialsPtr;
    using WakeUp = typename System::WakeUp;

    CredentialsSource(System& system, const Endpoint& endpoint, const Options& options, Call& shared,
                      std::shared_ptr<WakeUp> wake_up)
        : system_{system},
          endpoint_{endpoint},
          options_{options},
          shared_{shared},
          wake_up_{std::move(wake_up)},
          known_{{endpoint.user(), endpoint.password()}} {}

    [[nodiscard]] const KnownCredentials& known() const noexcept { return known_; }

    /// For a new connect.
    void begin() {
        if (!options_.credentials) return;
        if (shared_ && !is_usable(*shared_)) shared_ = {};
        if (!shared_) shared_ = system_.ask_for_credentials(options_.credentials, endpoint_);
        call_ = shared_;
        call_->tell(wake_up_);
    }

    [[nodiscard]] bool is_asking() const noexcept { return call_ != nullptr; }

    /// Whether the call has ended; then they are known, or `error` says why there are none.
    [[nodiscard]] bool take(std::string& error) {
        const auto answer = call_->outcome();
        if (!answer) return false;
        if (shared_ == call_) shared_ = {};
        call_ = {};
        if (answer->error.empty()) {
            known_.replace(answer->credentials);
        } else {
            error = detail::joined({"credentials: ", known_.scrubbed(answer->error)});
        }
        return true;
    }

   private:
    /// One that is under way, or has given credentials too late for the connect that asked: the next may come
    /// minutes later. Where they do not hold any more, that login is refused, and the one after it asks anew.
    template <class State>
    [[nodiscard]] bool is_usable(const State& call) const {
        constexpr std::chrono::minutes recently{10};
        const auto answer = call.outcome();
        return !answer || (answer->error.empty() && system_.now() - answer->at <= recently);
    }

    System& system_;
    const Endpoint& endpoint_;
    const Options& options_;
    Call& shared_;
    std::shared_ptr<WakeUp> wake_up_;
    Call call_{};
    KnownCredentials known_;
};

}}}  // namespace redlock::hiredis
