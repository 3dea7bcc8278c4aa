// SPDX-License-Identifier: Apache-2.0
// Implements TlsSession with OpenSSL.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <memory>
#include <new>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/tls_faults.hpp"
#include "redlock/detail/tls/openssl.hpp"
#include "redlock/detail/tls/openssl_context.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/tls/session.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The DNS name or IP address that a certificate must have.
class PeerName {
   public:
    /// Strips the final dot of a fully qualified name, and the zone of an IPv6 address.
    explicit PeerName(std::string_view host) : text_{host.substr(0, host.find('%'))} {
        if (text_.size() > 1 && text_.ends_with('.')) text_.pop_back();
    }

    [[nodiscard]] const std::string& text() const noexcept { return text_; }

    /// Fails for an empty name, which would make OpenSSL accept any certificate.
    [[nodiscard]] bool set(SSL& connection) const {
        X509_VERIFY_PARAM* wanted = SSL_get0_param(&connection);
        if (text_.empty()) return false;
        if (X509_VERIFY_PARAM_set1_ip_asc(wanted, text_.c_str()) == 1) return true;
        X509_VERIFY_PARAM_set_hostflags(wanted, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
        return X509_VERIFY_PARAM_set1_host(wanted, text_.c_str(), text_.size()) == 1 &&
               SSL_ctrl(&connection, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
                        const_cast<char*>(text_.c_str())) == 1;  // NOLINT(*-const-cast): what OpenSSL wants
    }

   private:
    std::string text_;
};

/// Runs OpenSSL over memory BIOs.
class OpensslSession final : public TlsSession {
   public:
    /// `node` is the key in the session cache. For `is_retry`, see without_resumption().
    OpensslSession(std::shared_ptr<OpensslContext> context, std::string node, PeerName name,
                   bool is_retry = false)
        : context_{std::move(context)}, node_{std::move(node)}, name_{std::move(name)}, is_retry_{is_retry} {
        const OpensslErrors errors;
        ssl_ = owned(SSL_new(context_->ssl.get()));
        incoming_ = owned(BIO_new(BIO_s_mem())).release();
        SSL_set0_rbio(ssl_.get(), incoming_);
        outgoing_ = owned(BIO_new(BIO_s_mem())).release();
        SSL_set0_wbio(ssl_.get(), outgoing_);
        SSL_set_ex_data(ssl_.get(), 0, this);
        SSL_set_connect_state(ssl_.get());
        if (!name_.set(*ssl_)) {
            fail(joined({"TLS: not a valid name for a certificate: ", in_quotes(name_.text())}));
            return;
        }
        if (!is_retry_) offered_ = context_->sessions.resume(node_, *ssl_);
        continue_handshake();
    }

    /// If the peer closes without close_notify, the session is still resumed next time. But if the handshake
    /// was unfinished, the session is dropped: it may be why the peer did not answer.
    ~OpensslSession() override {
        if (offered_ && state_ == State::handshaking) context_->sessions.forget(node_);
        if (state_ != State::failed) SSL_set_shutdown(ssl_.get(), SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN);
    }

    OpensslSession(const OpensslSession&) = delete;
    OpensslSession& operator=(const OpensslSession&) = delete;

    /// Installs the callbacks that all sessions of `context` need.
    static void set_callbacks(SSL_CTX& context) {
        SSL_CTX_sess_set_new_cb(&context, &on_session);
        SSL_CTX_set_client_cert_cb(&context, &on_certificate_request);
    }

    [[nodiscard]] State state() const noexcept override { return state_; }
    [[nodiscard]] const std::string& error() const noexcept override { return error_; }
    [[nodiscard]] bool is_for_other_name() const noexcept override {
        const long result = state() == State::failed && ssl_ ? SSL_get_verify_result(ssl_.get()) : X509_V_OK;
        return result == X509_V_ERR_HOSTNAME_MISMATCH || result == X509_V_ERR_IP_ADDRESS_MISMATCH;
    }
    [[nodiscard]] bool is_resumed() const noexcept { return SSL_session_reused(ssl_.get()) == 1; }

    [[nodiscard]] std::optional<CertificateDates> peer_certificate() const override {
        return is_resumed() ? offered_ : dates_of(nullptr, SSL_get0_verified_chain(ssl_.get()));
    }

    [[nodiscard]] std::unique_ptr<TlsSession> without_resumption() const override try {
        return offered_ ? std::make_unique<OpensslSession>(context_, node_, name_, true) : nullptr;
    } catch (const std::bad_alloc&) {
        return nullptr;
    }

    void receive(std::string_view wire) override {
        const OpensslErrors errors;
        if (BIO_write(incoming_, wire.data(), static_cast<int>(wire.size())) !=
            static_cast<int>(wire.size())) {
            return fail("out of memory");
        }
        is_drained_ = false;
        if (state_ == State::handshaking) continue_handshake();
        if (state_ == State::open && !unwritten_.empty()) write(std::exchange(unwritten_, {}));
    }

    void take_outgoing(std::string& wire) override {
        const std::size_t size = BIO_ctrl_pending(outgoing_);
        if (size == 0) return;
        const std::size_t before = wire.size();
        wire.resize(before + size);
        BIO_read(outgoing_, wire.data() + before, static_cast<int>(size));
    }

    /// While a TLS message such as a ticket has only partly arrived, OpenSSL cannot write, so this buffers.
    void write(std::string_view plain) override {
        if (plain.empty()) return;
        if (unwritten_.empty()) {
            const OpensslErrors errors;
            std::size_t size = 0;
            if (SSL_write_ex(ssl_.get(), plain.data(), plain.size(), &size) == 1) return;
            note_failure();
        }
        unwritten_.append(plain);
    }

    [[nodiscard]] std::size_t read(std::span<char> plain) override {
        if (is_drained_) return 0;
        const OpensslErrors errors;
        std::size_t size = 0;
        while (state_ == State::open && !is_drained_ && size < plain.size()) {
            std::size_t part = 0;
            if (SSL_read_ex(ssl_.get(), plain.data() + size, plain.size() - size, &part) != 1) note_failure();
            size += part;
        }
        return size;
    }

    [[nodiscard]] bool has_plain() override {
        if (is_drained_ || state_ != State::open) return false;
        const OpensslErrors errors;
        char byte = 0;
        std::size_t size = 0;
        if (SSL_peek_ex(ssl_.get(), &byte, 1, &size) != 1) note_failure();
        return size > 0;
    }

   private:
    [[nodiscard]] static OpensslSession& of(const SSL* ssl) noexcept {
        return *static_cast<OpensslSession*>(SSL_get_ex_data(ssl, 0));
    }

    /// Returns 1 if it takes ownership of `session`.
    static int on_session(SSL* ssl, SSL_SESSION* session) noexcept {
        const OpensslSession& self = of(ssl);
        OpensslPtr<SSL_SESSION> owner{session};
        try {
            self.context_->sessions.store(self.node_, std::move(owner),
                                          self.peer_certificate().value_or(CertificateDates{}),
                                          self.is_retry_);
        } catch (const std::bad_alloc&) {  // the next handshake is a full one
            if (owner) {
                static_cast<void>(owner.release());  // OpenSSL keeps it
                return 0;
            }
        }
        return 1;
    }

    /// OpenSSL calls this only if there is no client certificate.
    static int on_certificate_request(SSL* ssl, X509** /*certificate*/, EVP_PKEY** /*key*/) noexcept {
        of(ssl).lacks_certificate_ = true;
        return 0;
    }

    void continue_handshake() {
        if (SSL_do_handshake(ssl_.get()) == 1) {
            state_ = State::open;
        } else {
            note_failure();
        }
    }

    /// Call after an OpenSSL function fails, which may only mean that it needs more bytes.
    void note_failure() {
        switch (SSL_get_error(ssl_.get(), 0)) {
            case SSL_ERROR_WANT_READ:
            case SSL_ERROR_WANT_WRITE: is_drained_ = true; return;
            case SSL_ERROR_ZERO_RETURN: state_ = State::closed; return;
            default: break;
        }
        context_->sessions.forget(node_);
        fail(reason());
    }

    void fail(std::string why) {
        state_ = State::failed;
        error_ = std::move(why);
    }

    [[nodiscard]] std::string reason() const {
        const unsigned long code = OpensslErrors::last();
        const int number = ERR_GET_REASON(code);
        if (OpensslErrors::is_out_of_memory()) return "out of memory";
        if (ERR_GET_LIB(code) != ERR_LIB_SSL) return joined({"TLS: ", OpensslErrors::text()});
        if (number == SSL_R_CERTIFICATE_VERIFY_FAILED) return verification_error();
        if (number > SSL_AD_REASON_OFFSET && number <= SSL_AD_REASON_OFFSET + 0xFF) {
            return alert_error(number - SSL_AD_REASON_OFFSET);
        }
        if (number == SSL_R_WRONG_VERSION_NUMBER || number == SSL_R_HTTP_REQUEST) {
            return joined({"it does not speak TLS: ", tls_fault::plain_server});
        }
        if (number == SSL_R_UNSUPPORTED_PROTOCOL) return "TLS: it wants a version that is too old";
        return joined({"TLS: ", OpensslErrors::text()});
    }

    [[nodiscard]] std::string verification_error() const {
        const long result = SSL_get_verify_result(ssl_.get());
        const char* description = X509_verify_cert_error_string(result);
        switch (result) {
            case X509_V_ERR_CERT_HAS_EXPIRED: return std::string{tls_fault::expired};
            case X509_V_ERR_CERT_NOT_YET_VALID: return std::string{tls_fault::not_yet_valid};
            case X509_V_ERR_HOSTNAME_MISMATCH:
                return joined({tls_fault::other_name, in_quotes(name_.text())});
            case X509_V_ERR_IP_ADDRESS_MISMATCH:
                return joined({tls_fault::other_name, in_quotes(name_.text()),
                               " (its subjectAltName has no such IP address)"});
            case X509_V_ERR_CERT_SIGNATURE_FAILURE:
            case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
            case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
            case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
            case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
            case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
                return joined(
                    {tls_fault::unknown_ca, "; see ", wording_of(*context_).ca, " (", description, ")"});
            default: return joined({"TLS: its certificate is not accepted (", description, ")"});
        }
    }

    /// Describes the alert that the node sent before it hung up.
    [[nodiscard]] std::string alert_error(int alert) const {
        // OpenSSL 3.0 has no text for alert 116.
        const std::string_view description =
            alert == SSL_AD_CERTIFICATE_REQUIRED ? "certificate required" : SSL_alert_desc_string_long(alert);
        if (lacks_certificate_) {
            return joined(
                {tls_fault::wants_certificate, "; see ", wording_of(*context_).cert, " (", description, ")"});
        }
        constexpr std::array about_ours{SSL_AD_BAD_CERTIFICATE,     SSL_AD_UNSUPPORTED_CERTIFICATE,
                                        SSL_AD_CERTIFICATE_REVOKED, SSL_AD_CERTIFICATE_EXPIRED,
                                        SSL_AD_CERTIFICATE_UNKNOWN, SSL_AD_UNKNOWN_CA};
        const bool is_about_ours = std::ranges::contains(about_ours, alert);
        return joined({is_about_ours ? tls_fault::refuses_certificate : "TLS: it refuses the connection",
                       " (", description, ")"});
    }

    std::shared_ptr<OpensslContext> context_;
    std::string node_;
    PeerName name_;
    bool is_retry_;
    OpensslPtr<SSL> ssl_;
    BIO* incoming_ = nullptr;                  ///< owned by ssl_
    BIO* outgoing_ = nullptr;                  ///< owned by ssl_
    std::optional<CertificateDates> offered_;  ///< set if we offered a session to resume
    State state_ = State::handshaking;
    std::string unwritten_;           ///< waits until more bytes arrive
    bool is_drained_ = false;         ///< nothing to read until more bytes arrive
    bool lacks_certificate_ = false;  ///< the node asked for a client certificate, and we have none
    std::string error_;
};

inline std::shared_ptr<OpensslContext> OpensslContext::read(const TlsOptions& options) {
    FileStates files = file_states(options);
    OpensslPtr<SSL_CTX> ssl = OpensslContextLoader{options}.make();
    OpensslSession::set_callbacks(*ssl);
    return std::make_shared<OpensslContext>(std::move(files), std::move(ssl), options);
}

}}}  // namespace redlock::detail
