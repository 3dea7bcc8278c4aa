// SPDX-License-Identifier: Apache-2.0
// Finds the users and passwords of the nodes and the sentinels, and makes functions for the options of them.
#pragma once

#include <algorithm>
#include <filesystem>
#include <stdexcept>
#include <string>
#include <system_error>
#include <utility>

#include "redlock/detail/settings/files.hpp"
#include "redlock/detail/settings/names.hpp"
#include "redlock/detail/settings/passwords.hpp"
#include "redlock/detail/settings/sources.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

/// The settings of one login.
class LoginSettings {
   public:
    /// `prefix` begins their names: "" or "sentinel_".
    LoginSettings(std::string prefix, const Sources& sources)
        : prefix_{std::move(prefix)},
          sources_{sources},
          user_{sources[prefix_ + "user"]},
          password_{sources.raw(prefix_ + "password")},
          file_{sources[prefix_ + "password_file"]} {}

    /// Returns the function for the options, or null if there is no password. Sets `own`, a part of `names`.
    [[nodiscard]] CredentialsFunction read(Names& names, Wording::Login& own) const {
        check_credential(user_.source, user_.text);
        FoundLogin first = uses_file() ? login_in_file(file_, prefix_, user_.text)
                                       : FoundLogin{{user_.text, password_in(password_)}};
        if (file_.is_set() && !uses_file())
            first.hint = joined({file_.source, " is ignored, because ", password_.source, " is set"});
        const std::string file = sources_.called(prefix_ + "password_file");
        const bool names_both = sources_.is_command() && !secret().is_set();
        own = {names.keep(sources_.called(prefix_ + "user")),
               names.keep(names_both ? joined({file, " or ", password_.source}) : secret().source),
               names.keep(std::move(first.hint))};
        if (uses_file() && is_regular_file(file_.text)) {
            names.credentials = own.password;
            return rereading(std::move(first.credentials));
        }
        if (!first.credentials.password.empty()) return OwnCredentials{std::move(first.credentials)};
        if (user_.text.empty()) return nullptr;
        throw std::invalid_argument{
            joined({user_.source, " needs a password: use ", password_.source, " or ", file})};
    }

    /// Returns the names for URIs that have their own passwords.
    [[nodiscard]] Wording::Login in_uris(Names& names) const {
        if (!secret().is_set()) return {"the URI"};
        return {.user = "the URI",
                .hint = names.keep(
                    joined({secret().source, " is ignored, because a URI has a ", prefix_, "password"}))};
    }

    /// A variable may be meant for other nodes, but a flag or an entry is not.
    void refuse_if_given() const {
        for (const Setting* setting : {&user_, &secret()}) {
            if (setting->kind != Setting::Kind::variable && setting->is_set())
                throw std::invalid_argument{setting->source + ": the node URIs already have passwords"};
        }
    }

   private:
    [[nodiscard]] bool uses_file() const {
        return file_.is_flag() || (file_.is_set() && password_in(password_).empty());
    }
    /// Returns the setting that has the password, or should have it.
    [[nodiscard]] const Setting& secret() const { return uses_file() ? file_ : password_; }

    /// Reads the file for each login, so that it can be rotated. `first` stays if the file is empty while it
    /// is rewritten, or if the program has given up the right to read it.
    [[nodiscard]] OwnCredentials rereading(Credentials first) const {
        Setting file = file_;
        std::error_code error;  // the program may change its directory
        if (const auto path = std::filesystem::absolute(file.text, error); !error) file.text = path.string();
        return {std::move(first), [file, prefix = prefix_, user = user_.text]() -> Credentials {
                    try {
                        if (is_regular_file(file.text)) return login_in_file(file, prefix, user).credentials;
                    } catch (const std::runtime_error&) {  // it is unreadable
                    }
                    return {};
                }};
    }

    const std::string prefix_;
    const Sources& sources_;
    const Setting user_;
    const Setting password_;
    const Setting file_;
};

/// A URI's own password wins: for all nodes, or for its own sentinels.
inline void add_logins(Options& options, const Sources& sources, const Endpoints& nodes, Names& names) {
    const LoginSettings of_nodes{"", sources};
    if (std::ranges::all_of(nodes.list(), [](const Endpoint& node) { return node.password().empty(); })) {
        options.credentials = of_nodes.read(names, names.of_nodes);
    } else {
        of_nodes.refuse_if_given();
        names.of_nodes = of_nodes.in_uris(names);
    }
    const auto has_sentinels = [](const Endpoint& node) {
        return node.scheme() == Endpoint::Scheme::sentinel;
    };
    const auto has_own = [](const Endpoint& node) { return !node.sentinel_password().empty(); };
    if (std::ranges::none_of(nodes.list(), has_sentinels)) return;
    const LoginSettings of_sentinels{"sentinel_", sources};
    if (std::ranges::count_if(nodes.list(), has_own) == std::ranges::count_if(nodes.list(), has_sentinels)) {
        names.of_sentinels = of_sentinels.in_uris(names);
        return;
    }
    options.sentinel_credentials = of_sentinels.read(names, names.of_sentinels);
    if (std::ranges::any_of(nodes.list(), has_own)) {
        names.of_sentinels.password =
            names.keep(joined({names.of_sentinels.password, " (unless the URI has a sentinel_password)"}));
    }
}

}}}  // namespace redlock::detail::settings
