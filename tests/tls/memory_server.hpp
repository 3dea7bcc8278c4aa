// SPDX-License-Identifier: Apache-2.0
// A TLS server without a socket, and the bytes in transit between it and a client.
#pragma once

#include <openssl/bio.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <memory>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>

#include "redlock/detail/transport/system.hpp"
#include "support/certificates.hpp"
#include "support/posix.hpp"

namespace redlock::test {

// The bytes in transit, and the state of the client's socket.
struct Wire {
    std::string to_server;
    std::string to_client;
    std::size_t piece = 1'000'000;     // the most bytes per read or write
    std::size_t room = 1'000'000'000;  // the bytes that it accepts before it is full
    bool has_ended = false;            // end of stream follows to_client
    bool is_broken = false;            // writes to the server fail
    int error = 0;                     // reported at the end of the stream
};

// The client's end.
class WireEnd final : public redlock::detail::ByteStream {
   public:
    explicit WireEnd(Wire& wire) : wire_{&wire} {}

    [[nodiscard]] const std::string& error() const noexcept override { return error_; }
    [[nodiscard]] int fd() const noexcept override { return 7; }
    [[nodiscard]] int connect_error() override { return 0; }
    [[nodiscard]] std::ptrdiff_t send(std::string_view bytes) override {
        if (wire_->is_broken) return -1;
        const std::size_t size = std::min({bytes.size(), wire_->piece, wire_->room});
        wire_->to_server.append(bytes.substr(0, size));
        wire_->room -= size;
        return static_cast<std::ptrdiff_t>(size);
    }
    [[nodiscard]] redlock::detail::Received receive(std::span<char> buffer) override {
        using Kind = redlock::detail::Received::Kind;
        const std::size_t size = std::min({buffer.size(), wire_->piece, wire_->to_client.size()});
        if (size == 0) return {wire_->has_ended ? Kind::end : Kind::nothing, 0, wire_->error};
        std::copy_n(wire_->to_client.begin(), size, buffer.begin());
        wire_->to_client.erase(0, size);
        return {Kind::bytes, size};
    }
    [[nodiscard]] bool has_news() const noexcept override {
        return !wire_->to_client.empty() || wire_->has_ended;
    }
    void abandon() const noexcept override {}

   private:
    Wire* wire_;
    std::string error_;
};

// An OpenSSL server that the test advances step by step.
class MemoryServer {
   public:
    struct Options {
        int min_version = TLS1_2_VERSION;
        int max_version = TLS1_3_VERSION;
        bool asks_for_certificate = false;
        long record_size = SSL3_RT_MAX_PLAIN_LENGTH;  // the maximum
    };

    MemoryServer(const CertificateAuthority& ca, const Certificate& certificate)
        : MemoryServer{ca, certificate, {}} {}
    MemoryServer(const CertificateAuthority& ca, const Certificate& certificate, const Options& options)
        : context_{SSL_CTX_new(TLS_server_method())} {
        const TemporaryDirectory files;
        write_file(files.file("certificate"), certificate.certificate);
        write_file(files.file("key"), certificate.key);
        write_file(files.file("ca"), ca.certificate());
        const bool is_ready =
            context_ != nullptr &&
            SSL_CTX_use_certificate_chain_file(context_.get(), files.file("certificate").c_str()) == 1 &&
            SSL_CTX_use_PrivateKey_file(context_.get(), files.file("key").c_str(), SSL_FILETYPE_PEM) == 1 &&
            SSL_CTX_load_verify_file(context_.get(), files.file("ca").c_str()) == 1;
        if (!is_ready) throw std::runtime_error("cannot create the TLS server");
        SSL_CTX_set_min_proto_version(context_.get(), options.min_version);
        SSL_CTX_set_max_proto_version(context_.get(), options.max_version);
        SSL_CTX_set_max_send_fragment(context_.get(), options.record_size);
        const unsigned char name[] = "test";
        SSL_CTX_set_session_id_context(context_.get(), name, sizeof name);
        if (options.asks_for_certificate) {
            SSL_CTX_set_verify(context_.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
        }
    }

    // Starts a new connection.
    void accept(Wire& wire) {
        wire_ = &wire;
        received_.clear();
        ssl_.reset(SSL_new(context_.get()));
        in_ = BIO_new(BIO_s_mem());
        out_ = BIO_new(BIO_s_mem());
        SSL_set_bio(ssl_.get(), in_, out_);
        SSL_set_accept_state(ssl_.get());
    }

    // Processes the bytes that have arrived, in pieces of that size.
    void turn(std::size_t piece = 1'000'000) {
        while (!wire_->to_server.empty()) {
            const std::size_t size = std::min(piece, wire_->to_server.size());
            BIO_write(in_, wire_->to_server.data(), static_cast<int>(size));
            wire_->to_server.erase(0, size);
            read();
        }
        flush();
    }

    void say(std::string_view plain) {
        if (SSL_write(ssl_.get(), plain.data(), static_cast<int>(plain.size())) <= 0) {
            throw std::runtime_error("the TLS server cannot write");
        }
        flush();
    }
    void say_goodbye() {
        SSL_shutdown(ssl_.get());
        flush();
    }
    void update_key() {
        SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_REQUESTED);
        SSL_do_handshake(ssl_.get());
        flush();
    }

    // Sends a ticket for the next session, in as many records as it takes.
    void give_ticket() {
        SSL_new_session_ticket(ssl_.get());
        SSL_do_handshake(ssl_.get());
        flush();
    }

    [[nodiscard]] bool is_open() const { return SSL_is_init_finished(ssl_.get()) == 1; }
    [[nodiscard]] bool is_resumed() const { return SSL_session_reused(ssl_.get()) == 1; }
    [[nodiscard]] int version() const { return SSL_version(ssl_.get()); }
    [[nodiscard]] std::string server_name() const {
        const char* name = SSL_get_servername(ssl_.get(), TLSEXT_NAMETYPE_host_name);
        return name != nullptr ? name : "";
    }
    // Returns the decrypted bytes.
    [[nodiscard]] const std::string& received() const noexcept { return received_; }

   private:
    void read() {
        std::array<char, 4096> buffer{};
        int size = 0;
        while ((size = SSL_read(ssl_.get(), buffer.data(), static_cast<int>(buffer.size()))) > 0) {
            received_.append(buffer.data(), static_cast<std::size_t>(size));
        }
        ERR_clear_error();
    }

    void flush() {
        std::array<char, 4096> buffer{};
        int size = 0;
        while ((size = BIO_read(out_, buffer.data(), static_cast<int>(buffer.size()))) > 0) {
            wire_->to_client.append(buffer.data(), static_cast<std::size_t>(size));
        }
    }

    struct Free {
        void operator()(SSL_CTX* context) const noexcept { SSL_CTX_free(context); }
        void operator()(SSL* ssl) const noexcept { SSL_free(ssl); }
    };

    std::unique_ptr<SSL_CTX, Free> context_;
    std::unique_ptr<SSL, Free> ssl_;
    BIO* in_ = nullptr;
    BIO* out_ = nullptr;
    Wire* wire_ = nullptr;
    std::string received_;
};

}  // namespace redlock::test
