// SPDX-License-Identifier: Apache-2.0
// The machine as it is: sockets, threads for name look-ups, poll and the steady clock.
#pragma once

#include <poll.h>
#include <signal.h>
#include <time.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <system_error>
#include <vector>

#include "redlock/endpoint.hpp"
#include "redlock/hiredis/credentials.hpp"
#include "redlock/hiredis/outer_handle.hpp"
#include "redlock/hiredis/resolver.hpp"
#include "redlock/hiredis/socket.hpp"
#include "redlock/hiredis/system.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

/// See IsSystem.
struct OperatingSystem {
    using ByteStream = Socket;
    using WakeUp = hiredis::WakeUp;
    using LookupPtr = Lookups::StatePtr;
    using CredentialsPtr = std::shared_ptr<CredentialsCall>;

    [[nodiscard]] static SteadyTime now() noexcept { return std::chrono::steady_clock::now(); }

    [[nodiscard]] Socket connect(const Place& place) const {
        Socket socket =
            place.port == 0 ? Socket::to_path(place.host) : Socket::to_address(place.host, place.port);
        socket.set_outer(*outer);
        return socket;
    }

    [[nodiscard]] static LookupPtr look_up(const std::string& host) {
        return Lookups::of_process().begin(host);
    }

    [[nodiscard]] static CredentialsPtr ask_for_credentials(const CredentialsFunction& credentials,
                                                            const Endpoint& endpoint) {
        return begin_call(credentials, endpoint);
    }

    static void wait(std::vector<pollfd>& watched, std::optional<std::chrono::nanoseconds> timeout) noexcept {
        timespec limit{};
        if (timeout) {
            limit.tv_sec = timeout->count() / 1'000'000'000;
            limit.tv_nsec = timeout->count() % 1'000'000'000;
        }
        ::ppoll(watched.data(), watched.size(), timeout ? &limit : nullptr, nullptr);
    }

    static void random(std::span<unsigned char> bytes) {
        if (::getentropy(bytes.data(), bytes.size()) != 0) {
            throw std::system_error{errno, std::generic_category(), "redlock: getentropy"};
        }
    }

    std::unique_ptr<OuterHandleSlot> outer = std::make_unique<OuterHandleSlot>();
};

static_assert(IsSystem<OperatingSystem>);

}}}  // namespace redlock::hiredis
