// SPDX-License-Identifier: Apache-2.0
// redlock check: the library's findings, with a verdict for monitoring systems.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <iostream>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <redlock/detail/base/format.hpp>
#include <redlock/detail/protocol/quorum.hpp>
#include <redlock/redlock.hpp>
#include <redlock/shards.hpp>

#include "reports/accept.hpp"
#include "reports/reports.hpp"
#include "reports/variables.hpp"

namespace command {
namespace {

using redlock::Finding;
using redlock::Severity;
using redlock::detail::joined;

/// The exit statuses of Nagios plugins.
enum Status : unsigned char { ok, warning, critical, unknown };
constexpr std::array<std::string_view, 4> status_names{"OK", "WARNING", "CRITICAL", "UNKNOWN"};

/// With these errors the nodes still vote, and may grant a lock twice. Every other error costs only a vote.
bool endangers_exclusion(const Finding& finding) {
    const bool is_other_list =
        finding.code == Finding::Code::other_list && finding.severity == Severity::error;
    return is_other_list || finding.code == Finding::Code::evicts ||
           finding.code == Finding::Code::several_servers;
}

bool is_about_node(const Finding& finding) { return finding.node.has_value(); }

bool costs_vote(const Finding& finding) {
    if (finding.code == Finding::Code::quarantined) return true;
    return finding.severity == Severity::error && !endangers_exclusion(finding);
}

std::size_t voters_in(const redlock::CheckReport& report) {
    std::set<std::size_t> without_vote;
    for (const Finding& finding : report.findings) {
        if (finding.node && costs_vote(finding)) without_vote.insert(*finding.node);
    }
    return report.nodes.size() - without_vote.size();
}

/// Describes the findings that cost a vote, and then the other errors and warnings.
std::string causes_in(const redlock::CheckReport& report) {
    std::vector<Finding> missing_votes;
    std::vector<Finding> others;
    for (const Finding& finding : report.findings) {
        if (costs_vote(finding)) {
            missing_votes.push_back(finding);
        } else if (finding.severity != Severity::note && finding.code != Finding::Code::other_list) {
            others.push_back(finding);
        }
    }
    const bool needs_name =
        std::ranges::count(report.findings, Finding::Code::writes_unknown, &Finding::code) > 0;
    return joined({missing_votes.empty() ? "" : "; ", redlock::detail::causes_among(missing_votes, report),
                   others.empty() ? "" : "; found ", redlock::detail::causes_among(others, report),
                   needs_name ? "; give a NAME to test writes" : ""});
}

/// Nagios takes everything after a bar as performance data. redis-cli reads the escape within quotes, so a
/// right such as +client|kill gets those, and can still be pasted.
std::string without_bars(const std::string& text) {
    std::string escaped;
    for (std::size_t at = 0, end = 0; at < text.size(); at = end) {
        end = std::min(text.find_first_of(" ,;\n", at), text.size());
        end = std::max(end, at + 1);
        const std::string_view word = std::string_view{text}.substr(at, end - at);
        const char* quote = word.starts_with('+') && word.contains('|') ? "\"" : "";
        escaped += quote;
        for (const char byte : word) escaped += byte == '|' ? "\\x7c" : std::string{byte};
        escaped += quote;
    }
    return escaped;
}

std::string headline(Status status, const std::string& summary) {
    return joined({status_names.at(status), ": ", without_bars(redlock::detail::printable(summary)), "\n"});
}

struct Verdict {
    redlock::CheckReport report;
    std::size_t voters = 0;
    std::size_t quorum = 0;
    Status status = ok;
    std::string summary{};
    std::vector<std::string> accepted{};  ///< the codes of the warnings that became notes
};

std::string verdict_json(const Verdict& verdict) {
    const auto& [report, voters, quorum, status, summary, accepted] = verdict;
    const bool is_known = status != unknown;
    std::string findings = to_json(report);
    if (!is_known) findings.replace(0, findings.find(','), R"({"fit":false)");
    return json::merged(findings, json::object({{"status", json::text(status_names.at(status))},
                                                {"summary", json::text(summary)},
                                                {"has_quorum", json::boolean(is_known && voters >= quorum)},
                                                {"voters", is_known ? std::to_string(voters) : "null"},
                                                {"quorum", is_known ? std::to_string(quorum) : "null"},
                                                {"accepted", json::texts(accepted)}}));
}

/// Only a wrong clock of this machine is an error with this code.
bool bars_this_machine(const Finding& finding) {
    return finding.code == Finding::Code::clock_offset && finding.severity == Severity::error;
}

std::string count_in_words(std::size_t voters, std::size_t nodes) {
    if (nodes == 1) return voters == 1 ? "Redis can grant locks" : "Redis cannot grant locks";
    const std::size_t quorum = redlock::detail::quorum_of(nodes);
    return joined({voters, " of ", nodes, " nodes can vote",
                   voters < quorum ? joined({", but a lock needs ", quorum}) : ""});
}

Verdict verdict_on(redlock::Redlock& locks, const std::string& name, const Codes& codes) {
    Verdict verdict{locks.check(name).value()};
    auto& [report, voters, quorum, status, summary, accepted] = verdict;
    accepted = accept_warnings(codes, report);
    voters = voters_in(report);
    quorum = redlock::detail::quorum_of(report.nodes.size());
    status = report.is_fit() && voters == report.nodes.size() ? ok : warning;
    if (voters < quorum || std::ranges::any_of(report.findings, endangers_exclusion)) status = critical;
    if (std::ranges::any_of(report.findings, bars_this_machine)) status = critical;
    const bool has_other_list =
        std::ranges::count(report.findings, Finding::Code::other_list, &Finding::code) > 0;
    summary = joined({has_other_list ? "another list of nodes is in use; " : "",
                      count_in_words(voters, report.nodes.size()), causes_in(report)});
    for (const std::string& code : accepted)
        summary += (code == accepted.front() ? "; accepted " : ", ") + code;
    return verdict;
}

int print(Verdict verdict, bool is_json) {
    redlock::CheckReport& report = verdict.report;
    const std::vector<Finding> notes = misspelt_variables();
    report.findings.insert(std::ranges::find_if(report.findings, is_about_node), notes.begin(), notes.end());
    if (is_json) {
        std::cout << verdict_json(verdict) << '\n';
    } else {
        std::string details = report.nodes.empty() && notes.empty() ? "" : to_string(report);
        if (!report.is_fit()) details.erase(0, details.find('\n') + 1);  // our headline replaces that line
        if (details.contains("docs/"))
            details += "docs/ is installed in share/doc/redlock*, below /usr/local or /usr\n";
        std::cout << headline(verdict.status, verdict.summary)
                  << (::isatty(STDOUT_FILENO) == 1 ? details : without_bars(details));
    }
    return verdict.status;
}

}  // namespace

int check(const Settings& settings, const std::string& name, const Codes& accepted, bool is_json) {
    auto locks = connect(settings);
    return print(verdict_on(locks, name, accepted), is_json);
}

int check_shards(const Settings& settings, std::size_t count, const Codes& accepted, bool is_json) {
    const redlock::Endpoints clusters = nodes_of(settings);
    const redlock::Options options = options_of(settings, clusters);
    std::optional<Verdict> worst;
    std::size_t good = 0;
    for (std::size_t i = 0; i < count; ++i) {  // one at a time, because each takes a dozen descriptors
        const redlock::Shard shard = redlock::detail::shard_on_tag(clusters, i);
        redlock::Redlock locks{shard.nodes, options};
        Verdict verdict = verdict_on(locks, {}, accepted);
        verdict.summary.insert(0, shard.name + ": ");
        if (verdict.status == ok) ++good;
        if (!worst || std::pair{verdict.status, worst->voters} > std::pair{worst->status, verdict.voters})
            worst = std::move(verdict);
    }
    Verdict& shown = worst.value();
    shown.summary.insert(0, joined({good, " of ", count, " shards are OK; "}));
    return print(shown, is_json);
}

int check_unknown(const std::string& reason, bool is_json) {
    return print({.report = {}, .status = unknown, .summary = reason}, is_json);
}

}  // namespace command
