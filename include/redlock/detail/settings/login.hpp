// SPDX-License-Identifier: Apache-2.0
// Finds the user and the password, and makes Options::credentials of them.
#pragma once

#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <functional>
#include <mutex>
#include <shared_mutex>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/settings/input.hpp"
#include "redlock/detail/settings/passwords.hpp"
#include "redlock/detail/settings/sources.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/events.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

/// Returns true if the text has a server's reply to a wrong or missing password.
[[nodiscard]] inline bool is_refused_login(std::string_view text) {
    return text.find("WRONGPASS") != npos || text.find("NOAUTH") != npos || text.find("ERR invalid") != npos;
}

/// Says once what may be wrong with the password, if a node refuses it.
class LoginHint final : public Observer {
   public:
    LoginHint(std::string hint, void (*say)(const std::string&)) : hint_{std::move(hint)}, say_{say} {}

    void on_node_down(const NodeEvent& event) override {
        if (!hint_.empty() && is_refused_login(event.detail) && !has_hinted_.exchange(true))
            say_("a node refused the login: " + hint_);
    }

   private:
    const std::string hint_;
    void (*const say_)(const std::string&);
    std::atomic<bool> has_hinted_{false};
};

/// Trial logins run on detached threads. They hold this mutex so that exit() does not shut OpenSSL down
/// under them. The first call must follow the start of OpenSSL.
[[nodiscard]] inline std::shared_mutex& trials() {
    struct Trials {
        std::shared_mutex mutex;
        ForkMark fork_mark;
    };
    static std::atomic<Trials*> current{nullptr};
    [[maybe_unused]] static const int registered = std::atexit([] { of_this_process(current).mutex.lock(); });
    return of_this_process(current).mutex;
}

/// Returns the first reading that the node does not refuse. The last one needs no trial. During exit(),
/// it returns the most likely one.
template <class Locks>
[[nodiscard]] Credentials choose(const Readings& readings, const Endpoint& node, Options options) {
    options.observer = nullptr;
    for (std::size_t i = 0; i + 1 < readings.size(); ++i) {
        const std::shared_lock lock{trials(), std::try_to_lock};
        if (!lock) return readings.front();
        options.credentials = [reading = readings[i]](const Endpoint&) { return reading; };
        Locks trial{Endpoints{node}, options};
        if (!is_refused_login(trial.nodes().front().detail)) return readings[i];
    }
    return readings.back();
}

[[nodiscard]] inline Secret secret_in(const Setting& file) {
    return {file.source + ": '" + file.text + "'",
            read_file(file.source, file.text, !is_regular_file(file.text)),
            /*is_from_file=*/true};
}

/// Makes the path absolute, because the program may change its directory.
[[nodiscard]] inline Setting anchored(Setting file) {
    std::array<char, 4096> directory{};
    if (!file.text.starts_with('/') && ::getcwd(directory.data(), directory.size()) != nullptr)
        file.text = joined({directory.data(), "/", file.text});
    return file;
}

/// A regular file is read for each login, so that it can be rotated. The `first` readings stay if it is empty
/// while it is rewritten, or if the program has given up the right to read it.
[[nodiscard]] inline Readings read_again(const std::string& user, const Setting& file,
                                         const Readings& first) try {
    const Readings readings = is_regular_file(file.text) ? readings_of(user, secret_in(file)) : Readings{};
    return readings.empty() ? first : readings;
} catch (const std::runtime_error&) {
    return first;
}

/// Sets Options::credentials; the timeouts and TLS must be set already. Returns the likely cause to report if
/// a node refuses the login, or an empty string. `Locks` is the Redlock for the trials.
template <class Locks>
[[nodiscard]] std::string add_credentials(Options& options, const Sources& sources, const Endpoints& nodes) {
    const Setting user = sources.raw("--user");
    const Setting file = sources["--password-file"];
    const std::string password = variable("REDLOCK_PASSWORD");
    const bool uses_file = file.is_flag() || (file.is_set() && is_blank(password));
    if (std::ranges::any_of(nodes.list(), [](const auto& node) { return !node.password().empty(); })) {
        if (user.is_flag() || file.is_flag())
            throw std::invalid_argument{"--user and --password-file: the node URIs already have passwords"};
        if (!uses_file && password.empty()) return {};
        return (uses_file ? file.source : "REDLOCK_PASSWORD") + " is ignored, because a URI has a password";
    }
    const Secret secret = uses_file ? secret_in(file) : Secret{"REDLOCK_PASSWORD", password};
    const Readings first = readings_of(user.text, secret);
    const bool rereads = uses_file && is_regular_file(file.text);
    if (first.empty() && !rereads) {
        if (is_blank(user.text)) return likely_cause(secret);
        throw std::invalid_argument{user.source + " needs a password: set REDLOCK_PASSWORD or " +
                                    (user.is_flag() ? "--password-file" : "REDLOCK_PASSWORD_FILE")};
    }
    static_cast<void>(trials());
    options.credentials = [name = user.text, file = anchored(file), first, rereads,
                           for_trials = options](const Endpoint& node) {
        const Readings readings = rereads ? read_again(name, file, first) : first;
        return readings.empty() ? Credentials{name, {}} : choose<Locks>(readings, node, for_trials);
    };
    // The trials count towards the time for the real connection.
    options.connect_timeout = std::min<std::chrono::milliseconds>(
        options.connect_timeout * std::max<std::ptrdiff_t>(std::ssize(first), 1), std::chrono::hours{1});
    if (file.is_set() && !uses_file) return file.source + " is ignored, because REDLOCK_PASSWORD is set";
    return likely_cause(secret);
}

}}}  // namespace redlock::detail::settings
