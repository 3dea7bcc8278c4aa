// SPDX-License-Identifier: Apache-2.0
// A second TCP handshake beside one that gets no answer (R22).
#pragma once

#include <poll.h>
#include <memory>
#include <utility>

#include "redlock/detail/transport/system.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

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

}}}  // namespace redlock::detail
