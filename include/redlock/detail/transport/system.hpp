// SPDX-License-Identifier: Apache-2.0
// What the connections need from the machine. Implemented by real sockets and by the deep simulator.
#pragma once

#include <poll.h>

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/endpoint.hpp"
#include "redlock/options.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

using SteadyTime = std::chrono::steady_clock::time_point;

struct HostPort {
    std::string host;        ///< or the path of a unix socket
    std::uint16_t port = 0;  ///< 0 for a unix socket
    bool operator==(const HostPort&) const = default;
};

/// The result of one read from a ByteStream.
struct Received {
    enum class Kind : std::uint8_t { nothing, bytes, end };
    Kind kind = Kind::nothing;
    std::size_t size = 0;     ///< how many bytes were read
    int error = 0;            ///< errno, if the stream ended with an error
    bool holds_more = false;  ///< read again, even though the buffer is not full
};

/// A two-way connection, possibly still connecting. The destructor closes it. Nothing blocks or throws.
class ByteStream {
   public:
    ByteStream() = default;
    ByteStream(const ByteStream&) = delete;
    ByteStream& operator=(const ByteStream&) = delete;
    virtual ~ByteStream() = default;

    /// Why the connect could not start; empty if it did.
    [[nodiscard]] virtual const std::string& error() const noexcept = 0;
    /// The descriptor to pass to System::wait().
    [[nodiscard]] virtual int fd() const noexcept = 0;
    /// Returns the connect's errno, or 0. Call when the stream first becomes writable, or if error() is set.
    [[nodiscard]] virtual int connect_error() = 0;
    /// Returns how many bytes were accepted, or -1 if the stream is broken.
    [[nodiscard]] virtual std::ptrdiff_t send(std::string_view bytes) = 0;
    [[nodiscard]] virtual Received receive(std::span<char> buffer) = 0;
    /// Returns true if the peer has sent something or closed the stream. Consumes nothing.
    [[nodiscard]] virtual bool has_news() const = 0;
    /// Closes a forked child's copy of the socket.
    virtual void abandon() const noexcept = 0;
};

/// The machine that a transport runs on. Only wait() blocks.
template <class T>
concept IsSystem = requires(T& system, const T& view, const HostPort& server, const Endpoint& endpoint,
                            const std::string& name, std::vector<pollfd>& watched,
                            std::optional<std::chrono::nanoseconds> timeout, std::span<unsigned char> bytes,
                            const CredentialsFunction& credentials) {
    { view.now() } -> std::same_as<SteadyTime>;
    /// Starts connecting. The host is a numeric address or a path.
    { system.connect(server) } -> std::convertible_to<std::unique_ptr<ByteStream>>;
    /// Starts resolving a host name. The result's outcome() is empty until that ends.
    { system.look_up(name) } -> std::same_as<typename T::LookupPtr>;
    /// Starts a call of Options::credentials. The result's outcome() is empty until that ends.
    { system.ask_for_credentials(credentials, endpoint) } -> std::same_as<typename T::CredentialsPtr>;
    /// Waits for an event or the timeout, and fills in `revents`.
    system.wait(watched, timeout);
    /// Fills `bytes` with random data. Thread-safe.
    view.random(bytes);
};

}}}  // namespace redlock::detail
