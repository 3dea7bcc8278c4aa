// SPDX-License-Identifier: Apache-2.0
// The interface to a TLS library. tls.hpp implements it with OpenSSL; you can supply another.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// The period in which a certificate is valid. For a chain, that of the certificate that expires first.
struct CertificateDates {
    std::chrono::sys_seconds not_before{};  ///< the start
    std::chrono::sys_seconds not_after{};   ///< the expiry
};

/// The TLS state of one connection. It converts between ciphertext and plaintext, and never touches a socket.
/// The constructor starts the handshake. One thread uses it at a time. Nothing blocks. If memory runs out,
/// the session fails or throws std::bad_alloc.
class TlsSession {
   public:
    enum class State : std::uint8_t {
        handshaking,
        open,
        closed,  ///< the peer sent close_notify
        failed,  ///< error() says why
    };

    TlsSession() = default;
    TlsSession(const TlsSession&) = delete;
    TlsSession& operator=(const TlsSession&) = delete;
    virtual ~TlsSession() = default;

    /// Returns the current state of the session.
    [[nodiscard]] virtual State state() const noexcept = 0;
    /// Returns why the session failed, in one line without secrets. Empty if it has not failed.
    [[nodiscard]] virtual const std::string& error() const noexcept = 0;

    /// Takes bytes from the network, and continues the handshake.
    virtual void receive(std::string_view wire) = 0;
    /// Appends the bytes to send to `wire`. Any other call may produce some.
    virtual void take_outgoing(std::string& wire) = 0;

    /// Encrypts `plain`. Precondition: the session is open.
    virtual void write(std::string_view plain) = 0;
    /// Decrypts into `plain` and returns the size. Fills it completely unless no more data has arrived.
    [[nodiscard]] virtual std::size_t read(std::span<char> plain) = 0;
    /// Returns true if read() would return data.
    [[nodiscard]] virtual bool has_plain() = 0;

    /// Returns the dates of the peer's chain after the handshake, for check(), or nothing if they are
    /// unknown.
    [[nodiscard]] virtual std::optional<CertificateDates> peer_certificate() const { return std::nullopt; }
    /// Called if the connection ended before the peer's first reply. If this session tried to resume an
    /// earlier one, returns a replacement that does a full handshake; the library then reconnects at once.
    [[nodiscard]] virtual std::unique_ptr<TlsSession> without_resumption() const { return nullptr; }
    /// Returns true if the session failed because the peer's certificate is not for the host. For a master
    /// that seeds have named, the library then tries its other names.
    [[nodiscard]] virtual bool is_for_other_name() const noexcept { return false; }
};

/// Creates TLS sessions; openssl_tls() in tls.hpp returns one that uses OpenSSL. Thread-safe; any number of
/// Redlocks may share one.
class Tls {
   public:
    Tls() = default;
    Tls(const Tls&) = delete;
    Tls& operator=(const Tls&) = delete;
    virtual ~Tls() = default;

    /// Creates the session for a new connection to a node or a sentinel. `host` comes from the URI, or from a
    /// sentinel's answer. Blocks only to read files. On failure, returns null and sets `error` to one line.
    [[nodiscard]] virtual std::unique_ptr<TlsSession> connect(const std::string& host, std::uint16_t port,
                                                              std::string& error) const = 0;

    /// Returns the dates of the client's chain, for check(), or nothing if there is no client certificate.
    [[nodiscard]] virtual std::optional<CertificateDates> own_certificate() const { return std::nullopt; }
    /// Returns why the current files cannot be loaded, for check(), in one line without secrets. Empty if
    /// they can.
    [[nodiscard]] virtual std::string reload_error() const { return {}; }
    /// Returns false if it accepts any certificate, for check().
    [[nodiscard]] virtual bool verifies() const noexcept { return true; }
};

}}  // namespace redlock
