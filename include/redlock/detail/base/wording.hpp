// SPDX-License-Identifier: Apache-2.0
// What a message calls each setting. Settings, the C library and the command each have a table of their own.
#pragma once

#include <string>
#include <string_view>

#include "redlock/detail/base/format.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The defaults are the names in C++. A name is empty if the reader cannot change that setting.
struct Wording {
    /// Where a user and a password go.
    struct Login {
        std::string_view user;
        std::string_view password = user;
        std::string_view hint{};  ///< the likely cause if the login is refused

        [[nodiscard]] std::string both() const {
            return user == password ? std::string{user} : joined({user, " and ", password});
        }
    };

    Login of_nodes{"the URI or Options::credentials"};
    Login of_sentinels{"the URI (sentinel_user, sentinel_password) or Options::sentinel_credentials"};
    std::string_view credentials = "Options::credentials";  ///< what each login reads again

    std::string_view address = "the URI";
    std::string_view database = "the URI";
    std::string_view uri = "the URI";  ///< where one with sentinels or a cluster goes
    std::string_view tls_on = "rediss:// in the URI (or rediss+sentinel://, rediss+cluster://)";
    std::string_view tls_off = "redis:// in the URI (or redis+sentinel://, redis+cluster://)";
    std::string_view tls = "Options::tls";  ///< what TLS needs besides `tls_on`
    std::string_view ca = "TlsOptions::ca_file";
    std::string_view cert = "TlsOptions::cert_file";
    std::string_view key = "TlsOptions::key_file";
    std::string_view server_name = "TlsOptions::server_name";
    std::string_view no_verify = "TlsOptions::verify = false";

    std::string_view quarantine = "Options::restart_quarantine";
    std::string_view no_quarantine = "REDLOCK_QUARANTINE=0 (or Options::restart_quarantine = 0)";
    std::string_view fencing = "Options::fencing";
    std::string_view fence_ttl = "Options::fence_ttl";
    std::string_view fence_suffix = "Options::fence_suffix";
    std::string_view queue_suffix = "Options::queue_suffix";
    std::string_view meta_prefix = "Options::meta_prefix";
    std::string_view owner = "Options::owner";
    std::string_view node_timeout = "Options::node_timeout";
    std::string_view quorum_timeout = "Options::quorum_timeout";
    std::string_view connect_timeout = "Options::connect_timeout";
    std::string_view backlog = "Options::backlog";

    std::string_view wait = "LockOptions::wait, and wait_unreachable if it is set";
    std::string_view wait_unreachable = "LockOptions::wait or wait_unreachable";
    std::string_view endless = "redlock::forever";
    std::string_view check = "check(name), with the name of a resource";
};

inline constexpr Wording cxx_wording{};

/// Takes anything that has Options::wording.
[[nodiscard]] const Wording& wording_of(const auto& options) noexcept {
    return options.wording ? *options.wording : cxx_wording;
}

/// What to do about late answers. A client asks whether a node is durable only if the quarantine is off.
inline constexpr std::string_view if_late = "check Redis, its disk if it has appendonly on, and the network";

/// Returns the end of a remedy, or nothing if the reader has no such setting.
[[nodiscard]] inline std::string or_raise(std::string_view name) {
    return name.empty() ? "" : joined({", or raise ", name});
}

}}}  // namespace redlock::detail
