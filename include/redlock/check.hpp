// SPDX-License-Identifier: Apache-2.0
// Whether the nodes are set up as the library needs them, for operators, start-up checks and monitoring.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/result.hpp"

namespace redlock { inline namespace v0_3 {

/// How bad a finding is.
enum class Severity : std::uint8_t {
    note,     ///< nothing has to be done
    warning,  ///< locks work, but something is missing, or may make them less safe
    error,    ///< the node gives no locks, or may give one away twice
};

/// Something about the nodes that is not as it should be.
struct Finding {
    /// What was found; the names, as to_string() gives them, stay as they are from version to version.
    enum class Code : std::uint8_t {
        unreachable,          ///< there is no connection to the node
        no_answer,            ///< it did not answer in time
        login_refused,        ///< a wrong password or database, or no Redis; or there are no credentials
        not_a_master,         ///< it is a replica or a sentinel
        cluster_mode,         ///< it is a node of a Redis Cluster
        same_server,          ///< it leads to the server of another of the nodes
        evicts,               ///< it may evict locks when its memory is full
        memory_nearly_full,   ///< it will soon refuse locks
        writes_refused,       ///< it refuses writes at the moment
        writes_unknown,       ///< whether that is so cannot be told without a resource's name
        not_durable,          ///< a restart may forget locks, and restart_quarantine is off
        durability_unknown,   ///< whether that is so may not be asked
        replicated,           ///< a failover to its replica may forget locks
        quarantined,          ///< it may have forgotten locks and does not vote in acquires for a while
        clock_offset,         ///< its wall clock, or ours, is wrong
        clock_jumped,         ///< its wall clock has jumped since we know it
        too_old,              ///< its version
        missing_rights,       ///< the user may not run all commands that the library sends
        slow,                 ///< its answers take too long for node_timeout
        node_count,           ///< one node, or an even number
        tls_failed,           ///< TLS with it failed, or one of both sides speaks it and the other does not
        failover,             ///< nodes are found through sentinels; restart_quarantine must be long enough
        certificate_expires,  ///< its certificate, or ours, expires within 14 days
        tls_files_unusable,   ///< the TLS files have changed and cannot be loaded
    };

    Severity severity = Severity::note;  ///< how bad it is
    Code code = Code::unreachable;       ///< what it is
    std::optional<std::size_t>
        node;              ///< its index in the configuration; none: it is of all, or of this machine
    std::string endpoint;  ///< the node's URI, without user and password; empty where there is no node
    std::string what;      ///< what was seen
    std::string why;       ///< why it matters
    std::string remedy;    ///< what to set or to do
};

/// What the nodes said when they were asked.
struct CheckReport {
    struct Node {
        std::string endpoint;  ///< the URI, without user and password
        /// As a node that can be used; else there is a finding that says why. The rest is known only then,
        /// and as far as the node says it.
        bool has_answered = false;
        std::string product;  ///< "Redis", "Valkey"
        std::string version;
        std::chrono::microseconds latency{0};  ///< of one round trip, beside the load of this process
        /// The node's wall clock less ours, exact to half of the latency.
        std::optional<std::chrono::microseconds> clock_offset;
        /// The last jump of its wall clock that was seen by this Redlock.
        std::optional<std::chrono::microseconds> clock_jump;
    };

    std::vector<Node> nodes;        ///< in the order of the configuration
    std::vector<Finding> findings;  ///< of all nodes first, then node by node

    /// Of the worst finding; none: there are no findings.
    [[nodiscard]] std::optional<Severity> worst() const noexcept {
        std::optional<Severity> worst;
        for (const Finding& finding : findings) worst = std::max(worst, std::optional{finding.severity});
        return worst;
    }
    /// Whether nothing was found but notes.
    [[nodiscard]] bool is_fit() const noexcept { return worst() <= Severity::note; }
    [[nodiscard]] explicit operator bool() const noexcept { return is_fit(); }
};

[[nodiscard]] constexpr std::string_view to_string(Severity severity) noexcept {
    switch (severity) {
        case Severity::note: return "note";
        case Severity::warning: return "warning";
        case Severity::error: return "error";
    }
    return "unspecified";
}

/// Its name, as it is written in code.
[[nodiscard]] constexpr std::string_view to_string(Finding::Code code) noexcept {
    using Code = Finding::Code;
    switch (code) {
        case Code::unreachable: return "unreachable";
        case Code::no_answer: return "no_answer";
        case Code::login_refused: return "login_refused";
        case Code::not_a_master: return "not_a_master";
        case Code::cluster_mode: return "cluster_mode";
        case Code::same_server: return "same_server";
        case Code::evicts: return "evicts";
        case Code::memory_nearly_full: return "memory_nearly_full";
        case Code::writes_refused: return "writes_refused";
        case Code::writes_unknown: return "writes_unknown";
        case Code::not_durable: return "not_durable";
        case Code::durability_unknown: return "durability_unknown";
        case Code::replicated: return "replicated";
        case Code::quarantined: return "quarantined";
        case Code::clock_offset: return "clock_offset";
        case Code::clock_jumped: return "clock_jumped";
        case Code::too_old: return "too_old";
        case Code::missing_rights: return "missing_rights";
        case Code::slow: return "slow";
        case Code::node_count: return "node_count";
        case Code::tls_failed: return "tls_failed";
        case Code::failover: return "failover";
        case Code::certificate_expires: return "certificate_expires";
        case Code::tls_files_unusable: return "tls_files_unusable";
    }
    return "unspecified";
}

/// For people: a line for each node and for each finding, with why it matters and what to set. Printable
/// text; ends with a newline. No passwords, users, tokens.
[[nodiscard]] std::string to_string(const CheckReport& report);

/// For programs: one JSON object, {"fit", "worst", "nodes", "findings"}, in one line of UTF-8. Times are in
/// microseconds; what is not known is null.
[[nodiscard]] std::string to_json(const CheckReport& report);

template <class Traits>
std::basic_ostream<char, Traits>& operator<<(std::basic_ostream<char, Traits>& out,
                                             const CheckReport& report) {
    return out << to_string(report);
}

}}  // namespace redlock

#ifndef REDLOCK_COMPILED
#include "redlock/impl/check.hpp"
#endif
