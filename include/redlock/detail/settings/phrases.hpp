// SPDX-License-Identifier: Apache-2.0
// The phrases of the library's remedies that a user of Settings or of the command needs in other words.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/wording.hpp"
#include "redlock/detail/settings/sources.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

/// The options that have a setting, and its name.
inline constexpr auto name_of_option = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"Options::restart_quarantine", "quarantine"},
    {"Options::fence_ttl", "fence_ttl"},
    {"Options::fence_suffix", "fence_suffix"},
    {"Options::queue_suffix", "queue_suffix"},
    {"Options::meta_prefix", "meta_prefix"},
    {"Options::owner", "owner"},
    {"TlsOptions::ca_file", "ca"},
    {"TlsOptions::cert_file", "cert"},
    {"TlsOptions::key_file", "key"},
    {"TlsOptions::server_name", "server_name"},
});

inline void add_option_phrases(Wording::Phrases& phrases, const Sources& sources) {
    const auto called = [&](std::string_view name) {
        return sources.is_command() ? sources.given_as(name) : sources.raw(name).source;
    };
    phrases.push_back({"TlsOptions::cert_file and key_file", called("cert") + " and " + called("key")});
    for (const auto& [option, name] : name_of_option) phrases.push_back({option, called(name)});
    phrases.push_back({"restart_quarantine = 0", called("quarantine") + " = 0"});
    if (!sources.has_environment) phrases.push_back({"REDLOCK_QUARANTINE=0", called("quarantine") + " = 0"});
    phrases.push_back({"Options::tls", "pass redlock::openssl_tls to Settings"});
}

/// For a program that gives a host, and so has no URI.
inline void add_host_phrases(Wording::Phrases& phrases) {
    phrases.insert(
        phrases.end(),
        {
            {"rediss:// in the URI (or rediss+sentinel://, rediss+cluster://)", "the setting tls = yes"},
            {"redis:// in the URI (or redis+sentinel://, redis+cluster://)", "the setting tls = no"},
            {"a server without TLS needs redis://", "a server without TLS needs the setting tls = no"},
            {"the URI has its tls-port", "the setting port is its tls-port"},
            {"the URI's host", "the setting host"},
            {"(subjectAltName) in the URI", "(subjectAltName) in the setting host"},
            {"the host and the port in the URI", "the settings host and port"},
            {"a database in the URI", "a database in the setting db"},
            {"no database in the URI", "no setting db"},
            {"the URI", "the settings host and port"},
            {"use redis+sentinel://", "use the setting nodes with redis+sentinel://"},
            {"use redis+cluster://HOSTS/TAG", "use the setting nodes with redis+cluster://HOSTS/TAG"},
        });
}

struct LoginNames {
    std::string user;
    std::string password;
};

inline void add_login_phrases(Wording::Phrases& phrases, const LoginNames& names) {
    phrases.insert(
        phrases.end(),
        {
            {"the user and the password in the URI or Options::credentials",
             names.user + " and " + names.password},
            {"the user in the URI or Options::credentials", names.user},
            {"the password in the URI or Options::credentials", "the password in " + names.password},
            {"check Options::credentials: it is called with the node for each login, and must "
             "return within connect_timeout",
             joined({"check ", names.password,
                     ", and that the server answers within Options::connect_timeout"})},
        });
}

inline void add_sentinel_phrases(Wording::Phrases& phrases, const LoginNames& names) {
    phrases.insert(phrases.end(),
                   {
                       {"sentinel_user and sentinel_password in the URI or Options::sentinel_credentials",
                        names.user + " and " + names.password},
                       {"sentinel_user in the URI or Options::sentinel_credentials", names.user},
                       {"sentinel_password in the URI or Options::sentinel_credentials",
                        "the sentinels' password in " + names.password},
                   });
}

}}}  // namespace redlock::detail::settings
