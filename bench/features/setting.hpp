// SPDX-License-Identifier: Apache-2.0
// The servers and the names of one cell; cells.txt explains the settings.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <redlock/options.hpp>
#include <redlock/tls.hpp>
#include <string>
#include <utility>
#include <vector>

#include "support/certificates.hpp"
#include "support/cluster.hpp"
#include "support/delay_proxy.hpp"

namespace redlock::bench {

class Setting {
   public:
    explicit Setting(std::string which)
        : which_{std::move(which)},
          servers_{which_ == "five-nodes" || which_ == "one-hung" ? 5U : 1U, server_options()} {
        if (which_ == "far")
            proxy_.emplace(servers_.tcp_uris(), std::chrono::microseconds{250}, test::Family::tcp);
        if (which_ == "one-hung") servers_[4].pause();
        uris_ = proxy_ ? proxy_->uris() : servers_.tcp_uris();
        first_plain_uri_ = uris_.front();
        if (which_ == "tls") uris_ = {servers_[0].tls_uri()};
    }

    [[nodiscard]] std::string uris() const {
        std::string list;
        for (const std::string& uri : uris_) list += (list.empty() ? "" : ",") + uri;
        return list;
    }
    [[nodiscard]] const std::string& first_plain_uri() const { return first_plain_uri_; }

    [[nodiscard]] Options options() const {
        Options options;
        if (which_ == "tls") options.tls = openssl_tls({.ca_file = files_.file("ca")});
        if (which_ == "no-log") options.observer = nullptr;
        return options;
    }

    [[nodiscard]] std::string name(std::int64_t run, std::size_t caller, std::size_t count) const {
        if (repeats_names_) return prefix_ + std::to_string(caller);
        return prefix_ + std::to_string((count * 10'000 + caller) * 1000 + static_cast<std::size_t>(run));
    }

    [[nodiscard]] double server_seconds() {
        return std::stod(servers_[0].info("cpu", "used_cpu_sys")) +
               std::stod(servers_[0].info("cpu", "used_cpu_user"));
    }

   private:
    [[nodiscard]] test::ServerOptions server_options() const {
        test::ServerOptions options{.tcp = true};
        if (which_ == "eviction")
            options.arguments = {"--maxmemory", "1gb", "--maxmemory-policy", "volatile-lru"};
        if (which_ != "tls") return options;
        const test::CertificateAuthority authority;
        const test::Certificate certificate = authority.issue();
        test::write_file(files_.file("ca"), authority.certificate());
        test::write_file(files_.file("server"), certificate.certificate);
        test::write_file(files_.file("key"), certificate.key);
        options.tls = {
            .certificate = files_.file("server"), .key = files_.file("key"), .ca = files_.file("ca")};
        return options;
    }

    const std::string which_;
    const bool repeats_names_ = which_ == "own-name";
    const std::string prefix_ = which_ == "long-names" ? std::string(1000, 'n') : "o/";
    test::TemporaryDirectory files_;
    test::Cluster servers_;
    std::optional<test::DelayProxy> proxy_;
    std::vector<std::string> uris_;
    std::string first_plain_uri_;
};

}  // namespace redlock::bench
