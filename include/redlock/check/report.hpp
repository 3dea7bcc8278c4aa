// SPDX-License-Identifier: Apache-2.0
// Builds the report of check(): the findings on the nodes as a whole, then those on each node.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/check.hpp"
#include "redlock/check/findings.hpp"
#include "redlock/check/node_facts.hpp"
#include "redlock/check/questions.hpp"
#include "redlock/check/tls_findings.hpp"
#include "redlock/options.hpp"
#include "redlock/text/info.hpp"
#include "redlock/text/printable.hpp"
#include "redlock/text/times.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

inline void examine_node_count(std::size_t count, std::vector<Finding>& findings) {
    const auto found = [&](std::string what, std::string_view why, std::string_view remedy) {
        findings.push_back({Severity::note,
                            Finding::Code::node_count,
                            std::nullopt,
                            {},
                            std::move(what),
                            std::string{why},
                            std::string{remedy}});
    };
    if (count == 1)
        return found("there is one node", "when it is down, nothing is locked", "use three nodes");
    if (count % 2 == 1) return;
    found(joined({"there are ", count, " nodes"}), "they survive no more failures than one node less would",
          "use an odd number");
}

/// What the length of a quarantine must cover is not known here: the longest ttl.
inline void examine_failovers(const std::vector<NodeFacts>& all, const Options& options,
                              std::vector<Finding>& findings) {
    const bool has_sentinels = std::any_of(all.begin(), all.end(), [](const NodeFacts& facts) {
        return facts.endpoint.find("+sentinel://") != std::string::npos;
    });
    if (!has_sentinels) return;
    const std::chrono::milliseconds quarantine = quarantine_of(options);
    constexpr std::chrono::seconds least{5};  // clients may take so long to leave the old master
    findings.push_back(
        {quarantine > least ? Severity::note : Severity::warning,
         Finding::Code::failover,
         std::nullopt,
         {},
         joined({"nodes are found through sentinels, and restart_quarantine is ", quarantine.count(), " ms"}),
         "after a failover the new master may lack the newest locks, and gives them to others "
         "where they last longer than the quarantine",
         "Options::restart_quarantine: at least the longest ttl in use, extensions included, "
         "and 5 s (docs/sentinel.md)"});
}

/// Where most nodes agree on another time than this machine's.
inline void examine_own_clock(const std::vector<NodeFacts>& all, std::chrono::microseconds true_offset,
                              std::vector<Finding>& findings) {
    std::chrono::microseconds latency{0};
    for (const NodeFacts& facts : all) latency = std::max(latency, facts.latency);
    if (!NodeExamination::is_wrong(true_offset, latency)) return;
    findings.push_back({Severity::warning,
                        Finding::Code::clock_offset,
                        std::nullopt,
                        {},
                        joined({"the wall clock of this machine is ", signed_time(-true_offset),
                                " from that of most nodes"}),
                        "fencing tokens may be given in another order after a counter was forgotten, and "
                        "waiters are served in another order",
                        "synchronise the clock of this machine (NTP)"});
}

[[nodiscard]] inline CheckReport report_of(const std::vector<NodeFacts>& all,
                                           const std::vector<RightProbe>& probes, const Options& options,
                                           std::int64_t wall_us) {
    CheckReport report;
    const std::chrono::sys_seconds now{std::chrono::seconds{wall_us / 1'000'000}};
    const std::chrono::microseconds true_offset = offset_of_most(all);
    examine_node_count(all.size(), report.findings);
    examine_failovers(all, options, report.findings);
    examine_own_clock(all, true_offset, report.findings);
    examine_own_tls(all, options, now, report.findings);
    for (std::size_t i = 0; i < all.size(); ++i) {
        const NodeFacts& facts = all[i];
        const std::string_view info = facts.server.text;
        const std::string_view valkey = info_field(info, "valkey_version");
        const std::string_view redis = info_field(info, "redis_version");
        CheckReport::Node node{facts.endpoint, facts.has_answered, {},        {},
                               facts.latency,  facts.clock_offset, facts.jump};
        if (!redis.empty() || !valkey.empty()) node.product = valkey.empty() ? "Redis" : "Valkey";
        node.version = valkey.empty() ? redis : valkey;
        report.nodes.push_back(std::move(node));
        NodeExamination{all, i, probes, options, report.findings}.run(true_offset, is_quorum_lost(all));
        examine_certificate(facts.certificate, now, i, facts.endpoint, report.findings);
    }
    return report;
}

}}}  // namespace redlock::detail
