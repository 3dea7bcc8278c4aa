// SPDX-License-Identifier: Apache-2.0
// Real servers with TLS, and the files that they and their clients need.
#pragma once

#include <gtest/gtest.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "integration/fixture.hpp"
#include "redlock/redlock.hpp"
#include "redlock/tls.hpp"
#include "support/certificates.hpp"
#include "support/redis_server.hpp"

namespace redlock::test {

// Writes a CA to a file, with one certificate for the servers and one for the clients.
class TlsTest : public testing::Test {
   protected:
    TlsTest() {
        write_file(path("ca"), ca_.certificate());
        write("server", ca_.issue());
        write("client", ca_.issue());
    }

    // The server program may have been built without TLS.
    void SetUp() override {
        static const bool has_tls = [this] {
            try {
                const RedisServer server{{.tls = server_files()}};
                return true;
            } catch (const std::runtime_error& error) {
                if (std::string{error.what()}.find("tls-port") == std::string::npos) throw;
                return false;
            }
        }();
        if (!has_tls) GTEST_SKIP() << server_program() << " was built without TLS";
    }

    [[nodiscard]] std::string path(const std::string& name) const { return files_.file(name.c_str()); }
    void write(const std::string& name, const Certificate& certificate) const {
        write_file(path(name), certificate.certificate);
        write_file(path(name + ".key"), certificate.key);
    }

    [[nodiscard]] ServerTls server_files(const std::string& name = "server") const {
        return {.certificate = path(name), .key = path(name + ".key"), .ca = path("ca")};
    }
    [[nodiscard]] ServerOptions with_tls(bool asks_for_certificate = false) const {
        ServerTls tls = server_files();
        tls.asks_for_certificate = asks_for_certificate;
        return {.tls = tls};
    }

    // These trust the CA. mutual() also presents the clients' certificate.
    [[nodiscard]] std::shared_ptr<const Tls> tls() const { return openssl_tls({.ca_file = path("ca")}); }
    [[nodiscard]] TlsOptions mutual() const {
        return {.ca_file = path("ca"), .cert_file = path("client"), .key_file = path("client.key")};
    }

    // Tries to lock, and returns the first node's error text, or "" if the lock was acquired.
    static std::string reason(const std::string& uri, Options options, const char* name = "reason") {
        options.connect_timeout = 10s;
        Redlock locks{{uri}, options};
        auto lock = locks.try_lock(name, 10s);
        return lock ? "" : lock.error().nodes().front().detail;
    }
    static std::string reason(const std::string& uri, std::shared_ptr<const Tls> tls) {
        Options options = patient();
        options.tls = std::move(tls);
        return reason(uri, options);
    }

    TemporaryDirectory files_;
    CertificateAuthority ca_;
};

// Wraps another Tls. Counts handshakes, resumed handshakes and questions to sentinels.
class CountingTls : public Tls {
   public:
    explicit CountingTls(std::shared_ptr<const Tls> other) : other_{std::move(other)} {}

    [[nodiscard]] std::unique_ptr<TlsSession> connect(const std::string& host, std::uint16_t port,
                                                      std::string& error) const override {
        auto session = other_->connect(host, port, error);
        return session ? std::make_unique<Session>(std::move(session), *this) : nullptr;
    }

    mutable std::atomic<int> all{0};
    mutable std::atomic<int> resumed{0};
    mutable std::atomic<int> questions{0};

   private:
    class Session : public TlsSession {
       public:
        Session(std::unique_ptr<TlsSession> other, const CountingTls& counts)
            : other_{std::move(other)}, counts_{counts} {}

        [[nodiscard]] State state() const noexcept override { return other_->state(); }
        [[nodiscard]] const std::string& error() const noexcept override { return other_->error(); }
        void receive(std::string_view wire) override {
            const bool was_open = state() == State::open;
            other_->receive(wire);
            if (was_open || state() != State::open) return;
            ++counts_.all;
            if (dynamic_cast<redlock::detail::OpensslSession&>(*other_).is_resumed()) ++counts_.resumed;
        }
        void take_outgoing(std::string& wire) override { other_->take_outgoing(wire); }
        void write(std::string_view plain) override {
            if (plain.find("GET-MASTER-ADDR-BY-NAME") != std::string_view::npos) ++counts_.questions;
            other_->write(plain);
        }
        [[nodiscard]] std::size_t read(std::span<char> plain) override { return other_->read(plain); }
        [[nodiscard]] bool has_plain() override { return other_->has_plain(); }

       private:
        std::unique_ptr<TlsSession> other_;
        const CountingTls& counts_;
    };

    std::shared_ptr<const Tls> other_;
};

[[nodiscard]] inline std::vector<std::string> tls_uris(Cluster& cluster) {
    std::vector<std::string> uris;
    for (const RedisServer& server : cluster) uris.push_back(server.tls_uri());
    return uris;
}

}  // namespace redlock::test
