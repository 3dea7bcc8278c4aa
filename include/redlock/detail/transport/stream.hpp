// SPDX-License-Identifier: Apache-2.0
// One socket to a server, with or without TLS: requests go out and replies come in, uninterpreted.
#pragma once

#include <poll.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/tls_faults.hpp"
#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/transport/system.hpp"
#include "redlock/detail/transport/tls_stream.hpp"
#include "redlock/detail/transport/wire.hpp"
#include "redlock/hiredis/api.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A second TCP handshake beside one that gets no answer (R22).
/// The kernel resends a lost SYN only after a second, and by then the default connect_timeout is over. Only
/// the TCP handshakes race, not the logins, because one login could kill the other's connection (R20).
class SecondConnect {
   public:
    /// Call when the first connect starts. `until` is its deadline.
    SecondConnect(HostPort server, SteadyTime now, SteadyTime until)
        : server_{std::move(server)}, due_{now + (until - now) / 4} {}

    /// Returns when to call start_if_due().
    [[nodiscard]] SteadyTime due() const noexcept { return due_; }

    template <class System>
    void start_if_due(System& system, SteadyTime now) {
        if (now < due_) return;
        due_ = SteadyTime::max();
        bytes_ = system.connect(server_);
        if (!bytes_->error().empty()) bytes_.reset();
    }

    [[nodiscard]] bool has_started() const noexcept { return bytes_ != nullptr; }
    /// Precondition of interest() and take(): has_started().
    [[nodiscard]] pollfd interest() const noexcept { return {bytes_->fd(), POLLOUT, 0}; }
    [[nodiscard]] std::unique_ptr<ByteStream> take() noexcept { return std::move(bytes_); }

    void abandon() const noexcept {
        if (bytes_) bytes_->abandon();
    }

   private:
    HostPort server_;
    SteadyTime due_;
    std::unique_ptr<ByteStream> bytes_;
};

/// Keeps a Fault together with its text, which a Fault only points to.
struct StoredFault {
    Vote vote = Vote::unreachable;
    std::string text{};
    Cause cause = Cause::other;

    [[gnu::noinline]] void set(const Fault& fault) {
        text = fault.text;
        vote = fault.vote;
        cause = fault.cause;
    }
    [[nodiscard]] Fault view() const noexcept { return {vote, text, cause}; }
};

inline constexpr std::string_view closed_by_node = "the node closed the connection";
inline constexpr std::string_view unexpected_reply = "it sent a reply that nobody asked for";
inline constexpr std::string_view empty_error = "an error without a message";

class Stream {
   public:
    /// If `bytes` could not start connecting, error() says why. `session` is null without TLS.
    [[gnu::noinline]] Stream(std::unique_ptr<ByteStream> bytes, std::unique_ptr<TlsSession> session)
        : bytes_{std::move(bytes)}, error_{bytes_->error()} {
        if (!error_.empty()) errno_ = bytes_->connect_error();
        if (session) tls_ = std::make_unique<TlsStream>(*bytes_, std::move(session));
        if (error_.empty() && !replies_.is_usable()) error_ = "out of memory";
    }
    Stream(const Stream&) = delete;
    Stream& operator=(const Stream&) = delete;
    [[gnu::noinline]] ~Stream() = default;

    std::optional<SecondConnect> second;  ///< set while the stream connects

    /// Why the stream could not connect, why it ended, or why its last bytes are not a reply.
    [[nodiscard]] const std::string& error() const noexcept { return error_; }
    /// Returns error() as the fault of a stream that could not connect, or has ended.
    [[nodiscard]] Fault fault() const noexcept {
        const bool has_no_route = errno_ == EHOSTUNREACH || errno_ == ENETUNREACH;
        return {Vote::unreachable, error_,
                has_no_route       ? Cause::no_route
                : errno_ == EMFILE ? Cause::no_descriptors
                                   : Cause::other};
    }
    void abandon() const noexcept {
        bytes_->abandon();
        if (second) second->abandon();
    }

    [[nodiscard]] pollfd interest(bool is_connecting = false) const noexcept {
        return {bytes_->fd(),
                static_cast<short>(is_connecting || has_unwritten() ? POLLIN | POLLOUT : POLLIN), 0};
    }

    /// Call if the second connect finishes first. Closes the first socket, and uses the second.
    void take_second() noexcept {
        bytes_ = second->take();
        if (tls_) tls_->move_to(*bytes_);
    }

    /// Call when the socket first becomes writable. Returns true if it is connected.
    [[nodiscard]] bool finish_connect() {
        second.reset();
        errno_ = bytes_->connect_error();
        if (errno_ != 0) error_ = std::strerror(errno_);
        return errno_ == 0;
    }

    // ---- writing -----------------------------------------------------------------------------------

    [[nodiscard]] OutBuffer& out() noexcept { return out_; }
    [[nodiscard]] bool has_unwritten() const noexcept {
        return !out_.empty() || (tls_ && tls_->has_unsent());
    }
    /// Returns true if a write failed. There may still be replies to read.
    [[nodiscard]] bool is_broken() const noexcept { return is_broken_; }

    void flush() {
        if (tls_ && !is_broken_ && !tls_->flush()) is_broken_ = true;
        while (!out_.empty() && !is_broken_) {
            const auto size = tls_ ? tls_->send(out_.pending()) : bytes_->send(out_.pending());
            if (size == 0) return;
            if (size < 0) {
                is_broken_ = true;
            } else {
                out_.consume(static_cast<std::size_t>(size));
            }
        }
    }

    // ---- reading -----------------------------------------------------------------------------------

    /// Reads once. If the stream has ended, error() says how.
    [[nodiscard]] Received::Kind receive() {
        // Zeroing the buffer would cost more than the read.
        std::array<char, 16384> buffer;  // NOLINT(cppcoreguidelines-pro-type-member-init)
        const Received received = tls_ ? tls_->receive(buffer) : bytes_->receive(buffer);
        may_hold_more_ = received.size == buffer.size() || received.holds_more;
        if (received.kind == Received::Kind::end) {
            errno_ = received.error;
            error_ = errno_ == 0 ? closed_by_node : std::strerror(errno_);
            if (tls_ && !tls_->error().empty()) error_ = tls_->error();
        }
        if (received.kind == Received::Kind::bytes) {
            if (!first_byte_) first_byte_ = buffer.front();
            replies_.feed({buffer.data(), received.size});
        }
        return received.kind;
    }

    /// Returns true if the last receive() may have left bytes unread.
    [[nodiscard]] bool may_hold_more() const noexcept { return may_hold_more_; }

    /// Takes the next reply from the bytes read so far. If they are malformed, error() says how.
    [[nodiscard]] ReplyReader::Next next(const redisReply*& reply) { return replies_.next(reply, error_); }

    /// Returns true if the peer has sent something or closed the stream. Consumes no reply.
    [[nodiscard]] bool has_news() { return tls_ ? tls_->has_news() : bytes_->has_news(); }

    // ---- diagnosing a failed connect ---------------------------------------------------------------

    [[nodiscard]] bool is_in_handshake() const noexcept { return tls_ && tls_->is_in_handshake(); }
    [[nodiscard]] std::optional<CertificateDates> peer_certificate() const {
        return tls_ ? tls_->session()->peer_certificate() : std::nullopt;
    }

    /// After the stream has ended, returns a session for a second try if the peer may have refused to resume.
    [[nodiscard]] std::unique_ptr<TlsSession> without_resumption() const {
        return tls_ && !first_byte_ ? tls_->session()->without_resumption() : nullptr;
    }

    /// Returns error(), plus a hint if a plain stream ended without a byte: most TLS servers just hang up. If
    /// the server has answered an earlier stream, the URI is right about TLS.
    [[nodiscard]] std::string error_with_tls_hint(bool has_answered) const {
        if (has_answered && error_ == tls_fault::closed_in_handshake)
            return joined({error_, tls_fault::worked_before});
        if (has_answered || tls_ || first_byte_) return error_;
        return joined({error_, ", and said nothing: ", tls_fault::silent_end});
    }

    /// Returns the fault for a stream that has ended, with `text` as its text.
    [[nodiscard]] Fault fault_at_end(std::string_view text) const noexcept {
        if (tls_ && tls_->is_refusal())
            return {Vote::refused, text, tls_->session()->is_for_other_name() ? Cause::tls_name : Cause::tls};
        return {Vote::unreachable, text, is_in_handshake() ? Cause::tls : fault().cause};
    }

    /// Returns the fault for a malformed reply, which may be the alert of a server that expects TLS.
    [[nodiscard]] Fault fault_of_malformed_reply() const noexcept {
        constexpr char tls_alert = 0x15;
        if (first_byte_ != tls_alert) return {Vote::refused, error_};
        return {Vote::refused, tls_fault::plain_client, Cause::tls};
    }

   private:
    std::unique_ptr<ByteStream> bytes_;
    std::unique_ptr<TlsStream> tls_;  ///< null without TLS
    OutBuffer out_;
    ReplyReader replies_;
    std::string error_;
    int errno_ = 0;  ///< the errno that caused error_, or 0
    std::optional<char> first_byte_;
    bool is_broken_ = false;
    bool may_hold_more_ = false;
};

}}}  // namespace redlock::detail
