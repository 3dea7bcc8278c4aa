// SPDX-License-Identifier: Apache-2.0
// The layer between a Stream and its socket for nodes that use TLS.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/tls_faults.hpp"
#include "redlock/detail/transport/system.hpp"
#include "redlock/detail/transport/wire.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/options.hpp"
#include "redlock/tls/session.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Creates the session for a new connection to `peer`, or returns null if `node` does not use TLS. Sets
/// `fault` on failure; the caller must then send nothing.
[[nodiscard]] inline std::unique_ptr<TlsSession> begin_tls(const Endpoint& node, const Options& options,
                                                           const HostPort& peer, std::string& fault) {
    if (!node.uses_tls()) return nullptr;
    auto session = options.tls->connect(peer.host, peer.port, fault);
    if (session) {
        fault = session->error();
    } else if (fault.empty()) {
        fault = "TLS: could not create a session";
    }
    return session;
}

/// A server without TLS usually ignores the handshake, so the text suggests that cause, unless the server has
/// answered before.
[[nodiscard]] inline std::string no_handshake_within(std::chrono::milliseconds limit, bool has_answered) {
    return joined({"no TLS handshake within ", limit.count(), has_answered ? " ms" : " ms: ",
                   has_answered ? tls_fault::worked_before : tls_fault::plain_server});
}

/// Encrypts a ByteStream, which must outlive it. send() always accepts all bytes: plaintext is buffered until
/// the handshake ends, and ciphertext until the socket takes it.
class TlsStream {
   public:
    TlsStream(ByteStream& bytes, std::unique_ptr<TlsSession> session)
        : bytes_{&bytes}, session_{std::move(session)} {
        take_outgoing();
    }

    /// Switches to another socket. Precondition: nothing was written to the previous one.
    void move_to(ByteStream& bytes) noexcept { bytes_ = &bytes; }

    /// Why TLS ended. Empty after an orderly close or a socket error.
    [[nodiscard]] const std::string& error() const noexcept { return error_; }
    /// Returns true if one side rejected the other.
    [[nodiscard]] bool is_refusal() const noexcept { return session_->state() == State::failed; }
    [[nodiscard]] bool is_in_handshake() const noexcept { return session_->state() == State::handshaking; }
    [[nodiscard]] const TlsSession* session() const noexcept { return session_.get(); }

    /// Returns true if ciphertext waits for the socket. Plaintext that waits for the handshake is ignored.
    [[nodiscard]] bool has_unsent() const noexcept { return !wire_.empty(); }

    /// Writes pending ciphertext. Returns false if the socket is broken.
    [[nodiscard]] bool flush() {
        while (!wire_.empty()) {
            const auto size = bytes_->send(wire_.pending());
            if (size < 0) return false;
            if (size == 0) break;
            wire_.consume(static_cast<std::size_t>(size));
        }
        return true;
    }

    [[nodiscard]] std::ptrdiff_t send(std::string_view plain) {
        if (is_in_handshake()) {
            unencrypted_.append(plain);
        } else if (session_->state() == State::open) {
            session_->write(plain);
            take_outgoing();
            if (session_->state() != State::open) return -1;  // the plaintext is lost
        } else {
            return -1;
        }
        return flush() ? static_cast<std::ptrdiff_t>(plain.size()) : -1;
    }

    [[nodiscard]] Received receive(std::span<char> buffer) {
        std::size_t size = session_->read(buffer);
        bool is_more = true;
        for (int reads = 0; reads < max_reads && is_more && size < buffer.size() && !has_ended(); ++reads) {
            is_more = receive_wire();
            size += session_->read(buffer.subspan(size));
        }
        // If the end has already been read, poll() will not report it, so ask the caller to read again.
        if (size > 0) return {Received::Kind::bytes, size, 0, has_ended()};
        if (!has_ended()) return {};
        note_end();
        return {Received::Kind::end, 0, end_ ? end_->error : 0};
    }

    /// Returns true if there is plaintext or the stream has ended. Session tickets and the like do not count.
    [[nodiscard]] bool has_news() {
        if (has_plain_or_end()) return true;
        if (!bytes_->has_news()) return false;
        for (int reads = 0; reads < max_reads && receive_wire() && !has_plain_or_end(); ++reads) {
        }
        return has_plain_or_end();
    }

   private:
    using State = TlsSession::State;

    /// A peer could send records without plaintext forever, and the driver has other nodes to serve.
    static constexpr int max_reads = 16;

    [[nodiscard]] bool has_ended() const noexcept {
        return end_ || session_->state() == State::closed || session_->state() == State::failed;
    }

    /// Call has_plain() first: the session notices the end only after it has read the bytes before it.
    [[nodiscard]] bool has_plain_or_end() { return session_->has_plain() || has_ended(); }

    /// Reads once from the socket. Returns true if there may be more.
    bool receive_wire() {
        // Fits about one TLS record. Zeroing the buffer would cost more than the read.
        std::array<char, 17408> wire;  // NOLINT(cppcoreguidelines-pro-type-member-init)
        const Received received = bytes_->receive(wire);
        if (received.kind == Received::Kind::nothing) return false;
        if (received.kind == Received::Kind::end) {
            end_ = received;
            return false;
        }
        session_->receive({wire.data(), received.size});
        if (!unencrypted_.empty() && session_->state() == State::open) {
            session_->write(std::exchange(unencrypted_, {}));
        }
        take_outgoing();
        // If this fails, the next poll() or flush() reports it.
        static_cast<void>(flush());
        return received.size == wire.size();
    }

    void take_outgoing() {
        outgoing_.clear();
        session_->take_outgoing(outgoing_);
        wire_.append(outgoing_);
    }

    void note_end() {
        if (session_->state() == State::failed) {
            error_ = session_->error();
        } else if (is_in_handshake()) {
            error_ = tls_fault::closed_in_handshake;
        } else if (session_->state() == State::open && end_->error == 0) {
            error_ = "the node closed the connection without a TLS close_notify";
        }
    }

    ByteStream* bytes_;
    std::unique_ptr<TlsSession> session_;
    std::string unencrypted_;      ///< waits for the end of the handshake
    std::string outgoing_;         ///< scratch space, kept to avoid allocations
    OutBuffer wire_;               ///< ciphertext to send
    std::optional<Received> end_;  ///< set once the socket has ended
    std::string error_;
};

}}}  // namespace redlock::detail
