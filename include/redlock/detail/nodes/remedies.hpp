// SPDX-License-Identifier: Apache-2.0
// Picks the remedy for a node's fault, for the log and for check(). The server may have other data and other
// clients, so a remedy that changes it says what that costs them.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <string_view>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/tls_faults.hpp"
#include "redlock/detail/base/uri.hpp"
#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// `text` applies if the fault contains `words`.
struct Remedy {
    std::string_view words;
    std::string_view text;
};
template <std::size_t Count>
[[nodiscard]] std::string_view remedy_for(std::string_view fault, const std::array<Remedy, Count>& remedies,
                                          std::string_view otherwise) noexcept {
    for (const Remedy& remedy : remedies) {
        if (fault.contains(remedy.words)) return remedy.text;
    }
    return otherwise;
}

inline constexpr std::string_view loading_remedy = "wait until the server has loaded its data";
inline constexpr std::string_view busy_remedy =
    "wait for the running script; SCRIPT KILL fails its client's call, and SHUTDOWN NOSAVE loses unsaved "
    "data";
inline constexpr std::string_view few_replicas_remedy =
    "start its replicas; a lower min-replicas-to-write lets a failover lose more writes and locks";
inline constexpr std::string_view rewrite_remedy =
    "do not restart it before then; if the rewrite fails, read the server's log; see docs/operate/nodes.md";
inline constexpr std::string_view silent_end_remedy =
    "check that it is running, and read its log; if it requires TLS: rediss:// in the URI (or "
    "rediss+sentinel://, rediss+cluster://), and Options::tls";

/// `setting` turns eviction off.
[[nodiscard]] inline std::string eviction_remedy(std::string_view setting) {
    return joined(
        {"another server for the locks if this one is a cache; otherwise ", setting,
         ", which fails every client's writes while its memory is full; see docs/operate/nodes.md"});
}

/// Returns the server setting to correct if the master's address in `fault` does not work.
[[nodiscard]] inline std::string_view address_remedy(std::string_view fault) noexcept {
    constexpr std::array remedies{
        Remedy{
            address_origin::no_hostname,
            "cluster-announce-hostname on the master, because cluster-preferred-endpoint-type is hostname"},
        Remedy{address_origin::ip,
               "cluster-announce-ip and cluster-announce-port: an address at which all clients and members "
               "reach the master; or another cluster-preferred-endpoint-type, which all clients then get"},
        Remedy{address_origin::hostname,
               "cluster-announce-hostname: a name that leads all clients to the master; or another "
               "cluster-preferred-endpoint-type, which all clients then get"},
        Remedy{address_origin::seed_host,
               "let the seed's host lead to the master on its port (cluster-announce-port), as "
               "cluster-preferred-endpoint-type unknown-endpoint needs; or another type, which all clients "
               "then get"},
    };
    return remedy_for(fault, remedies,
                      "sentinel monitor and replica-announce-ip: an address at which all clients and servers "
                      "reach the master; after its restart, give the sentinels 10 s");
}

/// For a master whose address comes from a sentinel, not from the URI.
[[nodiscard]] inline std::string_view tls_remedy_of_master(std::string_view fault,
                                                           std::string_view otherwise) noexcept {
    constexpr std::array remedies{
        Remedy{tls_fault::plain_server,
               "the sentinels name a port without TLS: redis+sentinel:// in the URI; or move all their "
               "clients and servers to TLS, with tls-replication yes (docs/operate/sentinel.md)"},
        Remedy{tls_fault::other_name,
               "a certificate for the address that the sentinels name, or for their host in the URI; or have "
               "them name a host to all clients (resolve-hostnames, announce-hostnames), or set "
               "TlsOptions::server_name"},
    };
    return remedy_for(fault, remedies, otherwise);
}

/// For a master whose address comes from its cluster.
[[nodiscard]] inline std::string_view tls_remedy_of_member(std::string_view fault,
                                                           std::string_view otherwise) noexcept {
    constexpr std::array remedies{
        Remedy{
            tls_fault::plain_server,
            "the cluster names a port without TLS: redis+cluster:// in the URI; or move all its clients and "
            "servers to TLS, with tls-cluster yes, which takes the cluster down until all servers have it"},
        Remedy{tls_fault::other_name,
               "a certificate for the address that the cluster names, or for the seed's host in the URI; or "
               "cluster-announce-hostname, or "
               "TlsOptions::server_name"},
    };
    return remedy_for(fault, remedies, otherwise);
}

/// Matches the texts of tls_faults.hpp and option names. A fault may list one reason per sentinel, so the
/// most certain matches come first.
[[nodiscard]] inline std::string_view tls_remedy(std::string_view fault) noexcept {
    constexpr std::array remedies{
        Remedy{tls_fault::other_name,
               "use the certificate's host name (subjectAltName) in the URI or in TlsOptions::server_name, "
               "or issue a certificate for this host"},
        Remedy{tls_fault::expired, "a new certificate for the server, or for its CA"},
        Remedy{tls_fault::not_yet_valid,
               "correct the wall clock of this machine; or a new certificate for the server"},
        Remedy{tls_fault::wants_certificate,
               "TlsOptions::cert_file and key_file; or tls-auth-clients no on the server, which then lets in "
               "anyone without a certificate"},
        Remedy{tls_fault::refuses_certificate,
               "TlsOptions::cert_file and key_file: a valid certificate signed by a CA in the server's "
               "tls-ca-cert-file"},
        Remedy{tls_fault::unknown_ca,
               "TlsOptions::ca_file: the file of the CA that signed the server's certificate"},
        Remedy{"TlsOptions::", "correct that option, or the file"},
        Remedy{tls_fault::worked_before,
               "check whether the server is down or frozen, or has too many clients, which it cannot report "
               "over TLS: see maxclients and rejected_connections in INFO"},
        Remedy{tls_fault::closed_in_handshake,
               "the server may have too many clients, which it cannot report over TLS: see maxclients and "
               "rejected_connections in INFO; otherwise check its log, and that the URI has its tls-port"},
        Remedy{tls_fault::plain_server,
               "redis:// in the URI (or redis+sentinel://, redis+cluster://) if the server has no TLS; "
               "otherwise its tls-port"},
        Remedy{tls_fault::plain_client,
               "rediss:// in the URI (or rediss+sentinel://, rediss+cluster://), and Options::tls"},
    };
    const std::string_view remedy =
        remedy_for(fault, remedies,
                   "check the server's log, and that the URI has its tls-port; a server without TLS needs "
                   "redis://; its certificate must be signed by a CA in TlsOptions::ca_file, and match the "
                   "URI's host or TlsOptions::server_name");
    if (fault.contains(named_by_seed)) return tls_remedy_of_member(fault, remedy);
    const bool is_master = fault.contains(named_by_sentinel);
    return is_master ? tls_remedy_of_master(fault, remedy) : remedy;
}

/// `is_from_sentinels` is true if the sentinels refused the login, false if the server did.
[[nodiscard]] inline std::string_view login_remedy(std::string_view fault, bool is_from_sentinels) noexcept {
    constexpr std::string_view no_password =
        "remove sentinel_password in the URI or Options::sentinel_credentials: the sentinels have no "
        "password";
    constexpr std::array sentinel_remedies{
        Remedy{"NOAUTH", "give sentinel_password in the URI or Options::sentinel_credentials"},
        Remedy{"WRONGPASS",
               "correct sentinel_user and sentinel_password in the URI or Options::sentinel_credentials; "
               "remove both if the sentinels have no password"},
        Remedy{"ERR AUTH", no_password},
        Remedy{"sent AUTH", no_password},
        Remedy{"'auth'",
               "remove sentinel_user in the URI or Options::sentinel_credentials: these sentinels have no "
               "users"},
        Remedy{"protected mode",
               "set a password on the sentinels, and give sentinel_password in the URI or "
               "Options::sentinel_credentials, but all their other clients then need it too; or "
               "protected-mode no, if a firewall keeps strangers out"},
        Remedy{"max number of clients",
               "raise maxclients on the sentinels, or look for a client that leaks connections"},
        Remedy{
            "NOPERM",
            "ACL SETUSER <user> +auth +sentinel|get-master-addr-by-name +sentinel|master, on the sentinels"},
    };
    if (is_from_sentinels) {
        return remedy_for(fault, sentinel_remedies,
                          "correct the master's name, and the hosts and ports of the sentinels, in the URI");
    }
    constexpr std::array server_remedies{
        Remedy{"NOAUTH", "give the password in the URI or Options::credentials"},
        Remedy{"WRONGPASS",
               "correct the user and the password in the URI or Options::credentials; or create the user on "
               "this server: replicas do not get it, nor does a restart keep it unless you save it "
               "(docs/operate/access.md)"},
        Remedy{"invalid password", "correct the password in the URI or Options::credentials"},
        Remedy{
            "protected mode",
            "set a password on the server, and give the password in the URI or Options::credentials, but all "
            "its other clients then need it too; or protected-mode no, if a firewall keeps strangers out"},
        Remedy{
            "'auth'",
            "remove the user in the URI or Options::credentials: the server has no users (before Redis 6)"},
        Remedy{"AUTH",
               "remove the user and the password in the URI or Options::credentials if the server has none"},
        Remedy{"DB index", "a database in the URI that exists (see the server's databases setting)"},
        Remedy{"select", "ACL SETUSER <user> +select, or no database in the URI"},
        Remedy{"SELECT", "no database in the URI: the server has none"},
        Remedy{"max number of clients",
               "raise maxclients on the server, or look for a client that leaks connections"},
        Remedy{"NOPERM", "give the user the rights that docs/operate/access.md lists"},
        Remedy{"LOADING", loading_remedy},
        Remedy{"BUSY", busy_remedy},
    };
    return remedy_for(fault, server_remedies,
                      "correct the host and the port in the URI: is it a Redis server? See also its log");
}

/// Like login_remedy(), for a cluster. Its seeds and its master share one login.
[[nodiscard]] inline std::string_view cluster_remedy(std::string_view fault, bool is_from_seeds) noexcept {
    constexpr std::array seed_remedies{
        Remedy{"cluster support disabled", "redis:// in the URI: the server is not in a cluster"},
        Remedy{no_cluster,
               "redis:// or rediss:// in the URI: the service hides its cluster (docs/operate/managed.md)"},
        Remedy{"not in the same cluster", "list only members of one cluster in the URI"},
        Remedy{"no master of that slot",
               "assign all slots (redis-cli --cluster check), or correct the hosts in the URI"},
        Remedy{"NOPERM", "ACL SETUSER <user> +cluster|nodes, on all servers of the cluster"},
    };
    constexpr std::string_view not_as_seeds =
        "a seed accepts this login, so create the same user on the master (docs/operate/access.md); or its "
        "address (cluster-announce-ip, cluster-announce-hostname) leads to another server";
    constexpr std::array master_remedies{
        Remedy{"'cluster", "ACL SETUSER <user> +cluster|nodes, on all servers of the cluster"},
        Remedy{"WRONGPASS", not_as_seeds},
        Remedy{"AUTH", not_as_seeds},
    };
    const std::string_view otherwise = login_remedy(fault, false);
    return is_from_seeds ? remedy_for(fault, seed_remedies, otherwise)
                         : remedy_for(fault, master_remedies, otherwise);
}

inline constexpr std::string_view replica_remedy =
    "put its master in the URI, or use redis+sentinel:// if sentinels manage it; promote it only if its "
    "master is gone for good";
inline constexpr std::string_view sentinel_remedy =
    "use redis+sentinel:// with all sentinels and the master's name, or the host and port of a server";
inline constexpr std::string_view cluster_mode_remedy =
    "use redis+cluster://HOSTS/TAG, with one URI for each cluster (docs/operate/clusters.md); or "
    "another server that is in no cluster";
inline constexpr std::string_view slot_moving_remedy =
    "wait, and move slots in only one cluster at a time; if the move is stuck and all masters are up, "
    "redis-cli --cluster fix ends it";

/// For a node that accepts the login, but answers a request with this error.
[[nodiscard]] inline std::string_view request_remedy(std::string_view error, std::string_view endpoint) {
    constexpr std::string_view rights_remedy =
        "give the user the rights to the commands and to the lock's keys; check(name), with the name of a "
        "resource, lists what is missing";
    constexpr std::array remedies{
        Remedy{"READONLY ", replica_remedy},
        Remedy{"MASTERDOWN ", replica_remedy},
        Remedy{"LOADING ", loading_remedy},
        Remedy{"OOM ", full_memory_remedy},
        Remedy{"MISCONF ", "free space on its disk, or correct the permissions of its directory"},
        Remedy{"NOREPLICAS ", few_replicas_remedy},
        Remedy{"BUSY ", busy_remedy},
        Remedy{"NOPERM ", rights_remedy},
        Remedy{"ACL failure in script", rights_remedy},
        Remedy{"The user executing the script", rights_remedy},
        Remedy{"CLUSTERDOWN ",
               "see redis-cli --cluster check; with cluster-require-full-coverage no, a failed shard stops "
               "only its own slots"},
    };
    if (is_cluster_error(error) && !is_cluster_uri(endpoint)) return cluster_mode_remedy;
    return remedy_for(error, remedies,
                      is_cluster_error(error)
                          ? slot_moving_remedy
                          : "remove the cause that it reports; see also the server's log");
}

/// Returns nothing unless the fault's cause alone says what to do.
[[nodiscard]] inline std::string_view remedy_of_cause(const Fault& fault, bool is_cluster) noexcept {
    switch (fault.cause) {
        case Cause::replica: return replica_remedy;
        case Cause::sentinel: return sentinel_remedy;
        case Cause::same_server:
            return is_cluster ? "give each URI the hosts of a different cluster"
                              : "point each URI at a different server";
        case Cause::no_scripts:
            return fault.text.contains("unknown command")
                       ? "do not rename or disable EVAL and EVALSHA; is it a Redis server?"
                       : "ACL SETUSER <user> +eval +evalsha";
        case Cause::tls:
        case Cause::tls_name: return tls_remedy(fault.text);
        case Cause::credentials:
            return "check Options::credentials: it is called with the node for each login, and must return "
                   "within connect_timeout";
        case Cause::stranger: return address_remedy(fault.text);
        case Cause::backlog_full: return "raise Options::backlog, or make fewer concurrent calls";
        case Cause::no_descriptors:
            return "raise the limit of this process (ulimit -n), or look for leaked descriptors";
        default: return {};
    }
}

/// For a node that has no usable connection.
[[nodiscard]] inline std::string connection_remedy(const Fault& fault, std::string_view endpoint) {
    const auto says = [&](std::string_view words) { return fault.text.contains(words); };
    const bool is_cluster = is_cluster_uri(endpoint);
    const bool is_from_seeds = fault.cause == Cause::seeds;
    // These errors are about the server's state, even if they end a login.
    constexpr std::array states{"READONLY", "MASTERDOWN", "OOM", "MISCONF", "NOREPLICAS"};
    const auto is_in = [&](const char* state) { return has_code(fault.text, state); };
    if (std::ranges::any_of(states, is_in) || is_cluster_error(fault.text))
        return std::string{request_remedy(fault.text, endpoint)};
    if (const auto remedy = remedy_of_cause(fault, is_cluster); !remedy.empty()) return std::string{remedy};
    if (fault.vote == Vote::refused)
        return std::string{(is_cluster ? cluster_remedy : login_remedy)(fault.text, is_from_seeds)};
    if (says(tls_fault::silent_end)) return std::string{silent_end_remedy};
    if (is_from_seeds) {
        return is_cluster
                   ? "start the cluster, or correct its hosts and ports in the URI, or the firewall"
                   : "start the sentinels, or correct their hosts and ports in the URI, or the firewall";
    }
    if (says(named_by_seed) || says(named_by_sentinel))
        return joined({"if the master is down or hangs, wait for the failover; otherwise ",
                       address_remedy(fault.text)});
    if (fault.vote == Vote::timeout) {
        return "check whether the server is frozen, waits for its disk or runs slow commands (SLOWLOG GET), "
               "or the network drops packets";
    }
    if (is_cluster) return "wait for the failover, or start the master";
    return endpoint.starts_with("unix:")
               ? "start the server, or correct the URI or the server's unixsocket and unixsocketperm"
               : "start the server, or correct the URI or the firewall; a wider bind needs a password first "
                 "(docs/operate/nodes.md)";
}

}}}  // namespace redlock::detail
