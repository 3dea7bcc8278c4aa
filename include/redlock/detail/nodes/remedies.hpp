// SPDX-License-Identifier: Apache-2.0
// Picks the remedy for a node's fault, for the log and for check(). The server may have other data and other
// clients, so a remedy that changes it says what that costs them.
#pragma once

#include <algorithm>
#include <array>
#include <initializer_list>
#include <string>
#include <string_view>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/tls_faults.hpp"
#include "redlock/detail/base/uri.hpp"
#include "redlock/detail/base/wording.hpp"
#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// `text` applies if the fault contains `words`.
struct Remedy {
    std::string_view words;
    std::initializer_list<Part> text;
};
[[nodiscard]] inline std::string remedy_for(std::string_view fault, std::initializer_list<Remedy> remedies,
                                            std::initializer_list<Part> otherwise) {
    const auto applies = [fault](const Remedy& remedy) { return fault.contains(remedy.words); };
    const Remedy* const found = std::ranges::find_if(remedies, applies);
    return joined(found != remedies.end() ? found->text : otherwise);
}

inline constexpr std::string_view loading_remedy = "wait until the server has loaded its data";
inline constexpr std::string_view busy_remedy =
    "wait for the running script; SCRIPT KILL fails its client's call, and SHUTDOWN NOSAVE loses unsaved "
    "data";
inline constexpr std::string_view few_replicas_remedy =
    "start its replicas; a lower min-replicas-to-write lets a failover lose more writes and locks";
inline constexpr std::string_view preload_remedy =
    "remove preload-file from its configuration before its next start; or do not turn the quarantine off";
inline constexpr std::string_view rewrite_remedy =
    "do not restart it before then; if the rewrite fails, read the server's log; see docs/operate/nodes.md";

/// `setting` turns eviction off.
[[nodiscard]] inline std::string eviction_remedy(std::string_view setting) {
    return joined(
        {"another server for the locks if this one is a cache; otherwise ", setting,
         ", which fails every client's writes while its memory is full; see docs/operate/nodes.md"});
}

/// Returns the server setting to correct if the master's address in `fault` does not work.
[[nodiscard]] inline std::string address_remedy(std::string_view fault) {
    return remedy_for(
        fault,
        {{address_origin::no_hostname,
          {"cluster-announce-hostname on the master, because cluster-preferred-endpoint-type is hostname"}},
         {address_origin::ip,
          {"cluster-announce-ip and cluster-announce-port: an address at which all clients and members "
           "reach the master; or another cluster-preferred-endpoint-type, which all clients then get"}},
         {address_origin::hostname,
          {"cluster-announce-hostname: a name that leads all clients to the master; or another "
           "cluster-preferred-endpoint-type, which all clients then get"}},
         {address_origin::seed_host,
          {"let the seed's host lead to the master on its port (cluster-announce-port), as "
           "cluster-preferred-endpoint-type unknown-endpoint needs; or another type, which all clients "
           "then get"}}},
        {"sentinel monitor and replica-announce-ip: an address at which all clients and servers "
         "reach the master; after its restart, give the sentinels 10 s"});
}

/// A fault may list one reason per sentinel, so the most certain matches come first.
[[nodiscard]] inline std::string tls_remedy(std::string_view fault, const Wording& names) {
    // The address of a master comes from its seeds, not from the URI.
    const auto says = [fault](std::string_view seed, std::string_view words) {
        return fault.contains(seed) && fault.contains(words);
    };
    if (says(named_by_seed, tls_fault::plain_server)) {
        return "the cluster names a port without TLS: redis+cluster:// in the URI; or move all its clients "
               "and servers to TLS, with tls-cluster yes, which takes the cluster down until all servers "
               "have it";
    }
    if (says(named_by_seed, tls_fault::other_name)) {
        return joined(
            {"a certificate for the address that the cluster names, or for the seed's host in the URI; or "
             "cluster-announce-hostname, or ",
             names.server_name});
    }
    if (says(named_by_sentinel, tls_fault::plain_server)) {
        return "the sentinels name a port without TLS: redis+sentinel:// in the URI; or move all their "
               "clients and servers to TLS, with tls-replication yes (docs/operate/sentinel.md)";
    }
    if (says(named_by_sentinel, tls_fault::other_name)) {
        return joined(
            {"a certificate for the address that the sentinels name, or for their host in the URI; or have "
             "them name a host to all clients (resolve-hostnames, announce-hostnames), or set ",
             names.server_name});
    }
    return remedy_for(
        fault,
        {{tls_fault::other_name,
          {"use the certificate's host name (subjectAltName) in ", names.address, " or in ",
           names.server_name, ", or issue a certificate for this host"}},
         {tls_fault::expired, {"a new certificate for the server, or for its CA"}},
         {tls_fault::not_yet_valid,
          {"correct the wall clock of this machine; or a new certificate for the server"}},
         {tls_fault::wants_certificate,
          {names.cert, " and ", names.key,
           "; or tls-auth-clients no on the server, which then lets in anyone without a certificate"}},
         {tls_fault::refuses_certificate,
          {names.cert, " and ", names.key,
           ": a valid certificate signed by a CA in the server's tls-ca-cert-file"}},
         {tls_fault::unknown_ca,
          {names.ca,
           ": the file of the CA that signed the server's certificate; if your service has none, set ",
           names.no_verify, ", which lets anybody on the network pose as the server"}},
         {tls_fault::own_file, {"correct that setting, or the file"}},
         {tls_fault::worked_before,
          {"check whether the server is down or frozen, or has too many clients, which it cannot report "
           "over TLS: see maxclients and rejected_connections in INFO"}},
         {tls_fault::closed_in_handshake,
          {"the server may have too many clients, which it cannot report over TLS: see maxclients and "
           "rejected_connections in INFO; otherwise check its log, and put its tls-port in ",
           names.address}},
         {tls_fault::plain_server, {names.tls_off, " if the server has no TLS; otherwise its tls-port"}},
         {tls_fault::plain_client, {names.tls_on, ", and ", names.tls}}},
        {"check the server's log, and put its tls-port in ", names.address, "; a server without TLS needs ",
         names.tls_off, "; its certificate must be signed by a CA in ", names.ca, ", and match its host or ",
         names.server_name});
}

/// For sentinels that refuse the login.
[[nodiscard]] inline std::string sentinel_login_remedy(std::string_view fault, const Wording::Login& login) {
    if (is_needless_password(fault))
        return joined({"remove the password in ", login.password, ": the sentinels have no password"});
    return remedy_for(
        fault,
        {{"NOAUTH", {"give the sentinels' password in ", login.password}},
         {"WRONGPASS",
          {"correct the sentinels' user and password in ", login.both(),
           "; remove both if the sentinels have no password"}},
         {"'auth'", {"remove the user in ", login.user, ": these sentinels have no users"}},
         {"protected mode",
          {"set a password on the sentinels, and give it in ", login.password,
           ", but all their other clients then need it too; or protected-mode no, if a firewall keeps "
           "strangers out"}},
         {"max number of clients",
          {"raise maxclients on the sentinels, or look for a client that leaks connections"}},
         {"NOPERM",
          {"ACL SETUSER <user> +auth +sentinel|get-master-addr-by-name +sentinel|master, on the sentinels"}}},
        {"correct the master's name, and the hosts and ports of the sentinels, in the URI"});
}

/// For a server that refuses the login.
[[nodiscard]] inline std::string login_remedy(std::string_view fault, const Wording& names) {
    const Wording::Login& login = names.of_nodes;
    return remedy_for(
        fault,
        {{"NOAUTH", {"give the password in ", login.password}},
         {"WRONGPASS",
          {"correct the user and the password in ", login.both(),
           "; or create the user on "
           "this server: replicas do not get it, nor does a restart keep it unless you save it "
           "(docs/operate/access.md)"}},
         {"invalid password", {"correct the password in ", login.password}},
         {"protected mode",
          {"set a password on the server, and give the password in ", login.password,
           ", but all "
           "its other clients then need it too; or protected-mode no, if a firewall keeps strangers out"}},
         {"'auth'", {"remove the user in ", login.user, ": the server has no users (before Redis 6)"}},
         {"AUTH", {"remove the user and the password in ", login.both(), " if the server has none"}},
         {"DB index",
          {"choose a database in ", names.database, " that exists (see the server's databases setting)"}},
         {"select", {"ACL SETUSER <user> +select, or no database in ", names.database}},
         {"SELECT", {"no database in ", names.database, ": the server has none"}},
         {"max number of clients",
          {"raise maxclients on the server, or look for a client that leaks connections"}},
         {"NOPERM", {"give the user the rights that docs/operate/access.md lists"}},
         {"LOADING", {loading_remedy}},
         {"BUSY", {busy_remedy}}},
        {"correct ", names.address, ": is it a Redis server? See also its log"});
}

/// Like login_remedy(), for a cluster. Its seeds and its master share one login.
[[nodiscard]] inline std::string cluster_remedy(std::string_view fault, bool is_from_seeds,
                                                const Wording& names) {
    constexpr std::string_view right = "ACL SETUSER <user> +cluster|nodes, on all servers of the cluster";
    if (is_from_seeds) {
        return remedy_for(
            fault,
            {{"cluster support disabled", {"redis:// in the URI: the server is not in a cluster"}},
             {no_cluster,
              {"redis:// or rediss:// in the URI: the service hides its cluster (docs/operate/managed.md)"}},
             {"not in the same cluster", {"list only members of one cluster in the URI"}},
             {"no master of that slot",
              {"assign all slots (redis-cli --cluster check), or correct the hosts in the URI"}},
             {"NOPERM", {right}}},
            {login_remedy(fault, names)});
    }
    constexpr std::string_view not_as_seeds =
        "a seed accepts this login, so create the same user on the master (docs/operate/access.md); or its "
        "address (cluster-announce-ip, cluster-announce-hostname) leads to another server";
    return remedy_for(fault, {{"'cluster", {right}}, {"WRONGPASS", {not_as_seeds}}, {"AUTH", {not_as_seeds}}},
                      {login_remedy(fault, names)});
}

[[nodiscard]] inline std::string replica_remedy(const Wording& names) {
    return joined({"put its master in ", names.address, ", or use redis+sentinel:// in ", names.uri,
                   " if sentinels manage it; promote it only if its master is gone for good"});
}
[[nodiscard]] inline std::string sentinel_remedy(const Wording& names) {
    return joined({"use redis+sentinel:// in ", names.uri,
                   ", with all sentinels and the master's name; or the host and port of a server"});
}
[[nodiscard]] inline std::string cluster_mode_remedy(const Wording& names) {
    return joined({"use redis+cluster://HOSTS/TAG in ", names.uri,
                   ", with one URI for each cluster (docs/operate/clusters.md); or "
                   "another server that is in no cluster"});
}
[[nodiscard]] inline std::string no_time_remedy(const Wording& names) {
    constexpr std::string_view other = "another service (docs/operate/managed.md)";
    if (names.fencing.empty()) return std::string{other};
    return joined({names.fencing, " = false, ", names.quarantine, " = 0, and no readers; or ", other});
}
[[nodiscard]] inline std::string database_remedy(const Wording& names) {
    return joined({"the user's database in ", names.database,
                   ", which must be that of all other clients; or list this database in the user's rule db= "
                   "(ACL GETUSER shows it)"});
}
inline constexpr std::string_view slot_moving_remedy =
    "wait, and move slots in only one cluster at a time; if the move is stuck and all masters are up, "
    "redis-cli --cluster fix ends it";

/// For a node that accepts the login, but answers a request with this error.
[[nodiscard]] inline std::string request_remedy(std::string_view error, std::string_view endpoint,
                                                const Wording& names) {
    const auto says = [error](std::string_view words) { return error.contains(words); };
    if (is_cluster_error(error) && !is_cluster_uri(endpoint)) return cluster_mode_remedy(names);
    if (says("READONLY ") || says("MASTERDOWN ")) return replica_remedy(names);
    if (says("OOM ")) return full_memory_remedy(names);
    if (says(no_time_in_scripts)) return no_time_remedy(names);
    if (is_forbidden_database(error)) return database_remedy(names);
    if (says("NOPERM ") || says("ACL failure in script") || says("The user executing the script"))
        return joined({"give the user the rights to the commands and to the lock's keys; ", names.check,
                       ", lists what is missing"});
    return remedy_for(
        error,
        {{"LOADING ", {loading_remedy}},
         {"scripting engine", {"load its Lua module, or use another server"}},
         {"MISCONF ", {"free space on its disk, or correct the permissions of its directory"}},
         {"NOREPLICAS ", {few_replicas_remedy}},
         {"BUSY ", {busy_remedy}},
         {"CLUSTERDOWN ",
          {"see redis-cli --cluster check; with cluster-require-full-coverage no, a failed shard stops "
           "only its own slots"}}},
        {is_cluster_error(error) ? slot_moving_remedy
                                 : "remove the cause that it reports; see also the server's log"});
}

/// Returns nothing unless the fault's cause alone says what to do.
[[nodiscard]] inline std::string remedy_of_cause(const Fault& fault, bool is_cluster, const Wording& names) {
    switch (fault.cause) {
        case Cause::replica: return replica_remedy(names);
        case Cause::sentinel: return sentinel_remedy(names);
        case Cause::same_server:
            return is_cluster ? "give each URI the hosts of a different cluster"
                              : "point each URI at a different server";
        case Cause::no_scripts:
            if (is_missing_right(fault.text)) return "ACL SETUSER <user> +eval +evalsha";
            return fault.text.contains("unknown command")
                       ? "do not rename or disable EVAL and EVALSHA; is it a Redis server?"
                       : request_remedy(fault.text, {}, names);
        case Cause::tls:
        case Cause::tls_name: return tls_remedy(fault.text, names);
        case Cause::credentials:
            return joined({"check ", names.credentials, ", which each login waits for",
                           or_raise(names.connect_timeout)});
        case Cause::stranger: return address_remedy(fault.text);
        case Cause::backlog_full:
            return "find out why the node is slow, or make fewer concurrent calls" + or_raise(names.backlog);
        case Cause::no_descriptors:
            return "raise the limit of this process (ulimit -n), or look for leaked descriptors";
        default: return {};
    }
}

/// For a node that has no usable connection.
[[nodiscard]] inline std::string connection_remedy(const Fault& fault, std::string_view endpoint,
                                                   const Wording& names) {
    const auto says = [&](std::string_view words) { return fault.text.contains(words); };
    const bool is_cluster = is_cluster_uri(endpoint);
    const bool is_from_seeds = fault.cause == Cause::seeds;
    // These errors are about the server's state, even if they end a login.
    constexpr std::array states{"READONLY", "MASTERDOWN", "OOM", "MISCONF", "NOREPLICAS"};
    const auto is_in = [&](const char* state) { return has_code(fault.text, state); };
    if (std::ranges::any_of(states, is_in) || is_cluster_error(fault.text))
        return request_remedy(fault.text, endpoint, names);
    if (is_forbidden_database(fault.text)) return database_remedy(names);
    if (std::string remedy = remedy_of_cause(fault, is_cluster, names); !remedy.empty()) return remedy;
    if (fault.vote == Vote::refused) {
        if (is_cluster) return cluster_remedy(fault.text, is_from_seeds, names);
        return is_from_seeds ? sentinel_login_remedy(fault.text, names.of_sentinels)
                             : login_remedy(fault.text, names);
    }
    if (says(tls_fault::silent_end))
        return joined({"check that it is running, and read its log; if it requires TLS: ", names.tls_on,
                       ", and ", names.tls});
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
    return joined({"start the server, or correct ", names.address,
                   endpoint.starts_with("unix:")
                       ? " or the server's unixsocket and unixsocketperm"
                       : " or the firewall; a wider bind needs a password first (docs/operate/nodes.md)"});
}

}}}  // namespace redlock::detail
