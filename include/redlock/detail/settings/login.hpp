// SPDX-License-Identifier: Apache-2.0
// Finds the users and passwords of the nodes and the sentinels, and makes functions for the options of them.
#pragma once

#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <mutex>
#include <shared_mutex>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/wording.hpp"
#include "redlock/detail/protocol/errors.hpp"
#include "redlock/detail/settings/input.hpp"
#include "redlock/detail/settings/passwords.hpp"
#include "redlock/detail/settings/phrases.hpp"
#include "redlock/detail/settings/sources.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/events.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

/// Whose login it is.
enum class Party : std::uint8_t { nodes, sentinels };

/// Returns true if the fault has that party's reply to a wrong or missing password.
[[nodiscard]] inline bool is_refused_by(Party party, std::string_view fault) {
    return fault.starts_with("no sentinel") == (party == Party::sentinels) && is_wrong_password(fault);
}

/// Says once what may be wrong with a password, if it is refused.
class LoginHint final : public Observer {
   public:
    struct Texts {
        std::string of_nodes;
        std::string of_sentinels;
    };
    using Say = std::function<void(const std::string&)>;

    LoginHint(Texts hints, Say say) : hints_{std::move(hints)}, say_{std::move(say)} {}

    void on_node_down(const NodeEvent& event) override {
        if (is_due(hints_.of_nodes, Party::nodes, event))
            say_("a node refused the login: " + hints_.of_nodes);
        if (is_due(hints_.of_sentinels, Party::sentinels, event))
            say_("a sentinel refused the login: " + hints_.of_sentinels);
    }

   private:
    [[nodiscard]] bool is_due(const std::string& hint, Party party, const NodeEvent& event) {
        return !hint.empty() && is_refused_by(party, event.detail) &&
               !has_hinted_[static_cast<std::size_t>(party)].exchange(true);
    }

    const Texts hints_;
    const Say say_;
    std::array<std::atomic<bool>, 2> has_hinted_{};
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

inline void set_credentials(Options& options, Party party, CredentialsFunction function) {
    (party == Party::nodes ? options.credentials : options.sentinel_credentials) = std::move(function);
}

/// Returns the first reading that the party does not refuse. The last one needs no trial. During exit(),
/// it returns the most likely one.
template <class Locks>
[[nodiscard]] Credentials choose(const Readings& readings, Party party, const Endpoint& node,
                                 Options options) {
    options.observer = nullptr;
    options.watch_idle = false;
    for (std::size_t i = 0; i + 1 < readings.size(); ++i) {
        const std::shared_lock lock{trials(), std::try_to_lock};
        if (!lock) return readings.front();
        set_credentials(options, party, [reading = readings[i]](const Endpoint&) { return reading; });
        Locks trial{Endpoints{node}, options};
        if (!is_refused_by(party, trial.nodes().front().detail)) return readings[i];
    }
    return readings.back();
}

[[nodiscard]] inline Secret secret_in(const Setting& file, const std::string& prefix) {
    return {Secret::Kind::file, file.source + ": '" + file.text + "'",
            read_file(file.source, file.text, !is_regular_file(file.text)), prefix};
}

/// Makes the path absolute, because the program may change its directory.
[[nodiscard]] inline Setting anchored(Setting file) {
    std::array<char, 4096> directory{};
    if (!file.text.starts_with('/') && ::getcwd(directory.data(), directory.size()) != nullptr)
        file.text = joined({directory.data(), "/", file.text});
    return file;
}

/// The settings of one login.
struct LoginSettings {
    LoginSettings(Party whose, const Sources& sources)
        : party{whose},
          prefix{party == Party::nodes ? "" : "sentinel_"},
          user{sources.raw(prefix + "user")},
          password{sources.raw(prefix + "password")},
          file{sources[prefix + "password_file"]} {}

    [[nodiscard]] bool has_password() const {
        return password.is_entry() ? password.is_set() : !is_blank(password.text);
    }
    [[nodiscard]] bool uses_file() const { return file.is_flag() || (file.is_set() && !has_password()); }
    /// Returns the setting that has the password, or should have it.
    [[nodiscard]] const Setting& secret() const { return uses_file() ? file : password; }

    /// Returns what to report if a URI's own password is refused.
    [[nodiscard]] std::string ignored() const {
        return secret().is_set()
                   ? joined({secret().source, " is ignored, because a URI has a ", prefix, "password"})
                   : "";
    }

    /// A regular file is read for each login, so that it can be rotated. The `first` readings stay if it is
    /// empty while it is rewritten, or if the program has given up the right to read it.
    [[nodiscard]] Readings read_again(const Readings& first) const try {
        const Readings readings =
            is_regular_file(file.text) ? readings_of(user.text, secret_in(file, prefix)) : Readings{};
        return readings.empty() ? first : readings;
    } catch (const std::runtime_error&) {
        return first;
    }

    Party party;
    std::string prefix;
    Setting user;
    Setting password;
    Setting file;
};

/// Sets the party's function for credentials; the timeouts and TLS must be set already. Returns the likely
/// cause to report if the login is refused, or an empty string. `Locks` is the Redlock for the trials.
template <class Locks>
[[nodiscard]] std::string add_login(Options& options, const Sources& sources, LoginSettings login) {
    const Setting& user = login.user;
    const Secret::Kind kind = login.password.is_entry() ? Secret::Kind::entry : Secret::Kind::variable;
    const Secret secret = login.uses_file()
                              ? secret_in(login.file, login.prefix)
                              : Secret{kind, login.password.source, login.password.text, login.prefix};
    const Readings first = readings_of(user.text, secret);
    const bool rereads = login.uses_file() && is_regular_file(login.file.text);
    if (user.text.size() > credential_max || (user.is_entry() && user.text.contains('\0')))
        throw std::invalid_argument{user.source + " has more than 16384 bytes, or a NUL byte"};
    if (first.empty() && !rereads) {
        if (is_blank(user.text)) return likely_cause(secret);
        throw std::invalid_argument{
            joined({user.source, " needs a password: use ", login.password.source, " or ",
                    user.is_flag() ? sources.given_as(login.prefix + "password_file") : login.file.source})};
    }
    const bool ignores_file = login.file.is_set() && !login.uses_file();
    std::string cause =
        ignores_file ? joined({login.file.source, " is ignored, because ", login.password.source, " is set"})
                     : likely_cause(secret);
    static_cast<void>(trials());
    login.file = anchored(login.file);
    set_credentials(options, login.party,
                    [login, first, rereads, for_trials = options](const Endpoint& node) {
                        const Readings readings = rereads ? login.read_again(first) : first;
                        return readings.empty() ? Credentials{login.user.text, {}}
                                                : choose<Locks>(readings, login.party, node, for_trials);
                    });
    // The trials count towards the time for the real connection.
    options.connect_timeout = std::min<std::chrono::milliseconds>(
        options.connect_timeout * std::max<std::ptrdiff_t>(std::ssize(first), 1), std::chrono::hours{1});
    return cause;
}

/// Returns what a remedy calls the user and the password.
[[nodiscard]] inline LoginNames names_of(const LoginSettings& login, const Sources& sources) {
    LoginNames names{login.user.source, login.secret().source};
    if (sources.is_command() && !login.user.is_set()) names.user = sources.given_as(login.prefix + "user");
    if (sources.is_command() && !login.secret().is_set())
        names.password = joined({sources.given_as(login.prefix + "password_file"), " or ", names.password});
    return names;
}

/// This and add_sentinel_credentials() call add_login() if the URIs leave room for it, and add the phrases
/// for the login's remedies.
template <class Locks>
[[nodiscard]] std::string add_credentials(Options& options, const Sources& sources, const Endpoints& nodes,
                                          Wording::Phrases& phrases) {
    const LoginSettings login{Party::nodes, sources};
    if (std::ranges::all_of(nodes.list(), [](const auto& node) { return node.password().empty(); })) {
        add_login_phrases(phrases, names_of(login, sources));
        return add_login<Locks>(options, sources, login);
    }
    for (const Setting* setting : {&login.user, &login.secret()}) {
        if (setting->kind != Setting::Kind::variable && setting->is_set())
            throw std::invalid_argument{setting->source + ": the node URIs already have passwords"};
    }
    phrases.push_back({"the URI or Options::credentials", "the URI"});
    return login.ignored();
}

/// A URI's own sentinel_password wins, for its node.
template <class Locks>
[[nodiscard]] std::string add_sentinel_credentials(Options& options, const Sources& sources,
                                                   const Endpoints& nodes, Wording::Phrases& phrases) {
    const auto has_sentinels = [](const Endpoint& node) { return !node.sentinels().empty(); };
    const auto has_own = [](const Endpoint& node) { return !node.sentinel_password().empty(); };
    const auto needs_login = [&](const Endpoint& node) { return has_sentinels(node) && !has_own(node); };
    if (std::ranges::none_of(nodes.list(), has_sentinels)) return {};
    const LoginSettings login{Party::sentinels, sources};
    if (std::ranges::any_of(nodes.list(), needs_login)) {
        LoginNames names = names_of(login, sources);
        if (std::ranges::any_of(nodes.list(), has_own))
            names.password += " (unless the URI has a sentinel_password)";
        add_sentinel_phrases(phrases, names);
        return add_login<Locks>(options, sources, login);
    }
    phrases.push_back({"the URI or Options::sentinel_credentials", "the URI"});
    return login.ignored();
}

}}}  // namespace redlock::detail::settings
