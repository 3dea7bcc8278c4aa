// SPDX-License-Identifier: Apache-2.0
// What the connections ask of a TLS library. Behind it is OpenSSL, see tls.hpp; it may be another.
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

namespace redlock { inline namespace v0_3 {

/// When a certificate is valid. For a chain, the dates of the certificate that expires first.
struct CertificateDates {
    std::chrono::sys_seconds not_before{};  ///< the start
    std::chrono::sys_seconds not_after{};   ///< the expiry
};

/// The TLS of one connection, which knows no socket: bytes of the wire on one side, plain bytes on the other.
/// It begins the handshake when it is made. Used by one thread at a time. Nothing blocks; where memory runs
/// out it fails, or throws std::bad_alloc.
class TlsSession {
   public:
    enum class State : std::uint8_t {
        handshaking,
        open,
        closed,  ///< the peer has ended it in an orderly way (close_notify)
        failed,  ///< error() says why
    };

    TlsSession() = default;
    TlsSession(const TlsSession&) = delete;
    TlsSession& operator=(const TlsSession&) = delete;
    virtual ~TlsSession() = default;

    [[nodiscard]] virtual State state() const noexcept = 0;
    /// One line without secrets. Empty unless it has failed.
    [[nodiscard]] virtual const std::string& error() const noexcept = 0;

    /// Takes bytes that have arrived, and goes on with the handshake.
    virtual void receive(std::string_view wire) = 0;
    /// Moves the bytes that are to be sent to the end of `wire`: after every other call there may be some.
    virtual void take_outgoing(std::string& wire) = 0;

    /// Encrypts. Only while it is open.
    virtual void write(std::string_view plain) = 0;
    /// The next decrypted bytes, as many as fit: fewer only where no more have arrived.
    [[nodiscard]] virtual std::size_t read(std::span<char> plain) = 0;
    /// Whether read() would give something.
    [[nodiscard]] virtual bool has_plain() = 0;

    /// The peer's chain after the handshake, for check(). Nothing if it is unknown.
    [[nodiscard]] virtual std::optional<CertificateDates> peer_certificate() const { return std::nullopt; }
    /// Called if the connection ended before the peer's first reply. If this session tried to resume an
    /// earlier one, returns a replacement that does a full handshake; the library then reconnects at once.
    [[nodiscard]] virtual std::unique_ptr<TlsSession> without_resumption() const { return nullptr; }
};

/// Makes the TLS of connections: openssl_tls() in tls.hpp makes one on OpenSSL. Thread-safe; any number of
/// Redlocks may share one.
class Tls {
   public:
    Tls() = default;
    Tls(const Tls&) = delete;
    Tls& operator=(const Tls&) = delete;
    virtual ~Tls() = default;

    /// For a new connection to what listens there: a node, by the host of its URI, or by what a sentinel
    /// names; or a sentinel. Never blocks but to read files. Nothing where it cannot be: then `error` says
    /// why, in one line.
    [[nodiscard]] virtual std::unique_ptr<TlsSession> connect(const std::string& host, std::uint16_t port,
                                                              std::string& error) const = 0;

    /// The client's chain, for check(). Nothing if there is none.
    [[nodiscard]] virtual std::optional<CertificateDates> own_certificate() const { return std::nullopt; }
    /// Why the current files cannot be loaded, for check(): one line without secrets. Empty if they can.
    [[nodiscard]] virtual std::string reload_error() const { return {}; }
};

}}  // namespace redlock
