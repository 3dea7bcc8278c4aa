// SPDX-License-Identifier: Apache-2.0
#include "reports/accept.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <sstream>
#include <stdexcept>
#include <string_view>

#include <redlock/detail/base/format.hpp>

namespace command {
namespace {

using redlock::Finding;
using redlock::Severity;
using redlock::detail::joined;

enum class Acceptance : std::uint8_t {
    refused,   ///< it can be an error, but no warning
    needless,  ///< it is always a note
    possible,  ///< it can be a warning
    advised,   ///< it is a warning that may stay on a well-run server
};

Acceptance acceptance_of(Finding::Code code) {
    using Code = Finding::Code;
    switch (code) {
        case Code::atomicity_unknown:
        case Code::durability_unknown:
        case Code::eviction_unknown:
        case Code::replicated:
        case Code::tls_unverified:
        case Code::undeclared_keys: return Acceptance::advised;
        case Code::certificate_expires:
        case Code::clock_jumped:
        case Code::clock_offset:
        case Code::command_failed:
        case Code::failover:
        case Code::has_evicted:
        case Code::memory_nearly_full:
        case Code::missing_rights:
        case Code::not_durable:
        case Code::other_list:
        case Code::seed_unusable:
        case Code::slow:
        case Code::tls_files_unusable: return Acceptance::possible;
        case Code::address_unusable:
        case Code::lists_unknown:
        case Code::node_count:
        case Code::unknown_variable:
        case Code::unmarked:
        case Code::writes_unknown: return Acceptance::needless;
        case Code::cluster_down:
        case Code::cluster_mode:
        case Code::evicts:
        case Code::login_refused:
        case Code::no_answer:
        case Code::not_a_master:
        case Code::quarantined:
        case Code::same_server:
        case Code::several_servers:
        case Code::slot_moving:
        case Code::tls_failed:
        case Code::too_old:
        case Code::unreachable:
        case Code::writes_refused: break;
    }
    return Acceptance::refused;
}

std::map<std::string_view, Finding::Code> codes_by_name() {
    std::map<std::string_view, Finding::Code> all;
    for (std::uint8_t number = 0; to_string(Finding::Code{number}) != "unspecified"; ++number) {
        all.emplace(to_string(Finding::Code{number}), Finding::Code{number});
    }
    return all;
}

Finding::Code code_to_accept(const std::string& word) {
    const auto all = codes_by_name();
    const auto found = all.find(word);
    if (found != all.end()) {
        if (acceptance_of(found->second) != Acceptance::refused) return found->second;
        throw std::invalid_argument{"--accept: " + word +
                                    " is never a warning, and no error can be accepted"};
    }
    std::string acceptable;
    for (const auto& [name, code] : all) {
        if (acceptance_of(code) >= Acceptance::possible)
            acceptable.append(acceptable.empty() ? "" : ", ").append(name);
    }
    throw std::invalid_argument{
        joined({"--accept: ", redlock::detail::in_quotes(word), " is not a code; use one of ", acceptable})};
}

}  // namespace

Codes codes_to_accept(const std::vector<std::string>& lists) {
    Codes codes;
    for (std::string list : lists) {
        std::ranges::replace(list, ',', ' ');
        std::istringstream words{list};
        for (std::string word; words >> word;) codes.insert(code_to_accept(word));
    }
    return codes;
}

std::vector<std::string> accept_warnings(const Codes& codes, redlock::CheckReport& report) {
    std::set<std::string> accepted;
    for (Finding& finding : report.findings) {
        if (finding.severity != Severity::warning) continue;
        if (codes.contains(finding.code)) {
            finding.severity = Severity::note;
            finding.what += " (accepted)";
            accepted.emplace(to_string(finding.code));
        } else if (acceptance_of(finding.code) == Acceptance::advised) {
            finding.remedy +=
                joined({"; once you have weighed this, pass --accept ", to_string(finding.code)});
        }
    }
    return {accepted.begin(), accepted.end()};
}

}  // namespace command
