// SPDX-License-Identifier: Apache-2.0
// What check() reports about TLS that works now but is about to fail.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/check.hpp"
#include "redlock/check/node_facts.hpp"
#include "redlock/options.hpp"
#include "redlock/text/printable.hpp"
#include "redlock/tls/session.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

[[nodiscard]] inline std::string words_of_expiry(std::chrono::seconds left) {
    using namespace std::chrono_literals;
    if (left <= 0s) return "has expired";
    if (left < 2h) return "expires in less than 2 hours";
    if (left < 48h) return joined({"expires in ", left / 1h, " hours"});
    return joined({"expires in ", (left + 12h) / 24h, " days"});
}

/// A node's certificate, or ours if there is no `node`. A short-lived certificate is always close to its
/// expiry, so it is only a note until the last quarter of its life.
inline void examine_certificate(const std::optional<CertificateDates>& dates, std::chrono::sys_seconds now,
                                std::optional<std::size_t> node, const std::string& endpoint,
                                std::vector<Finding>& findings) {
    if (!dates) return;
    const auto left = dates->not_after - now;
    if (left > std::chrono::days{14}) return;
    const auto life = dates->not_after - dates->not_before;
    const bool is_routine = life < std::chrono::days{4} && left > life / 4;
    findings.push_back(
        {is_routine ? Severity::note : Severity::warning, Finding::Code::certificate_expires, node, endpoint,
         joined({node ? "its" : "our", " certificate chain ", words_of_expiry(left)}),
         "new connections fail once a certificate has expired",
         node ? "renew the server's certificate or its CA; an open connection shows the old one until it ends"
              : "renew the certificates in TlsOptions::cert_file"});
}

inline void examine_own_tls(const std::vector<NodeFacts>& all, const Options& options,
                            std::chrono::sys_seconds now, std::vector<Finding>& findings) {
    const auto uses_tls = [](const NodeFacts& facts) { return facts.endpoint.starts_with("rediss"); };
    if (!options.tls || std::none_of(all.begin(), all.end(), uses_tls)) return;
    examine_certificate(options.tls->own_certificate(), now, std::nullopt, {}, findings);
    std::string error = options.tls->reload_error();
    if (error.empty()) return;
    findings.push_back({Severity::warning,
                        Finding::Code::tls_files_unusable,
                        std::nullopt,
                        {},
                        std::move(error),
                        "this process uses the last files that it could load; a new process cannot connect",
                        "finish the rotation, or restore the file"});
}

}}}  // namespace redlock::detail
