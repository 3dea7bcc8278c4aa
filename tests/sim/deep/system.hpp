// SPDX-License-Identifier: Apache-2.0
// The machine that a client's connections run on: its clock, and its ends of the simulated connections.
#pragma once

#include <poll.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/transport/credentials.hpp"
#include "redlock/detail/transport/system.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/token.hpp"
#include "sim/clock.hpp"
#include "sim/deep/network.hpp"
#include "sim/random.hpp"
#include "sim/throttle.hpp"

namespace redlock::sim::deep {

/// State shared by one client's connections. Like steady_clock, the clock may be slewed.
struct Machine {
    Machine(Network& net, std::uint32_t which, const ClientTime& clock)
        : network{net}, client{which}, time{clock}, random{net.plan().seed, 100 + which} {
        const Plan& plan = net.plan();
        is_prompt = !plan.has(Fault::Kind::pause) && !plan.has(Fault::Kind::pause_mid_send) &&
                    !plan.wiring.rests_when_idle;
    }

    Network& network;
    std::uint32_t client;
    const ClientTime& time;
    Random random;
    std::vector<std::string> tokens{};                      ///< every token generated so far
    std::array<std::int64_t, Plan::nodes_max> in_flight{};  ///< unanswered requests per node
    bool is_prompt = true;                                  ///< the client is never paused and always reads
    bool is_read = true;                                    ///< a thread is running the I/O
    bool is_shut = false;
    Farewell farewell = Farewell::spoken;
    unsigned pause_after_sends = 0;
    bool is_stopped = false;  ///< paused between two sends; nothing is sent until the pause ends
    // The last wait found something ready.
    bool was_ready = false;
    bool was_used = false;  ///< since the last poll started waiting
    Instant blocks_until{0};
    Throttle* throttle = nullptr;
    /// If this is set, a wait blocks. It lets the next event happen, or else the time pass until its
    /// argument.
    std::function<void(Instant)> pass_time{};

    /// steady_clock's epoch lies far in the past.
    static constexpr std::chrono::nanoseconds since_boot = std::chrono::hours{1};

    [[nodiscard]] detail::SteadyTime now() const {
        return detail::SteadyTime{since_boot + time.slewed.at(network.now()) + time.skipped};
    }
    [[nodiscard]] Instant true_time(detail::SteadyTime when) const {
        return time.slewed.when(when.time_since_epoch() - since_boot - time.skipped);
    }
};

class Socket final : public detail::ByteStream {
   public:
    Socket(Machine& machine, std::string_view address)
        : machine_{&machine}, error_{machine.is_shut ? "the world has ended" : ""} {
        if (error_.empty()) id_ = machine.network.connect(machine.client, address);
    }
    ~Socket() override {
        if (id_ != none) machine_->network.close(id_, machine_->farewell);
    }

    [[nodiscard]] const std::string& error() const noexcept override { return error_; }
    [[nodiscard]] int fd() const noexcept override { return static_cast<int>(id_); }
    [[nodiscard]] int connect_error() override {
        return id_ == none ? 0 : machine_->network.connect_error(id_);
    }

    [[nodiscard]] std::ptrdiff_t send(std::string_view bytes) override {
        if (machine_->throttle != nullptr) machine_->throttle->on_send();
        if (machine_->pause_after_sends > 0 && --machine_->pause_after_sends == 0)
            machine_->is_stopped = true;
        return machine_->is_stopped ? 0 : machine_->network.send(id_, bytes);
    }
    [[nodiscard]] detail::Received receive(std::span<char> buffer) override {
        return machine_->network.receive(id_, buffer);
    }
    [[nodiscard]] bool has_news() const override { return machine_->network.has_news(id_); }
    void abandon() const noexcept override {}

   private:
    static constexpr ConnectionId none = UINT32_MAX;

    Machine* machine_;
    ConnectionId id_ = none;
    std::string error_;
};

/// See detail::IsSystem.
class System {
   public:
    using LookupPtr = std::shared_ptr<Lookup>;
    /// The credentials are available immediately.
    struct Credentials {
        detail::CredentialsAnswer answer;
        [[nodiscard]] std::optional<detail::CredentialsAnswer> outcome() const { return answer; }
        template <class WakeUp>
        void wake_when_done(const WakeUp& /*unused*/) const noexcept {}
    };
    using CredentialsPtr = std::shared_ptr<Credentials>;
    /// There is only one thread, so there is no one to wake.
    struct WakeUp {
        [[nodiscard]] static int fd() noexcept { return -1; }
        void wake() const noexcept {}
        void clear() const noexcept {}
    };

    explicit System(Machine& machine) : machine_{&machine} {}

    [[nodiscard]] detail::SteadyTime now() const { return machine_->now(); }
    [[nodiscard]] std::unique_ptr<detail::ByteStream> connect(const detail::HostPort& server) {
        return std::make_unique<Socket>(*machine_, server.host);
    }
    [[nodiscard]] LookupPtr look_up(const std::string& host) {
        return machine_->network.look_up(machine_->client, host);
    }

    [[nodiscard]] CredentialsPtr ask_for_credentials(const CredentialsFunction& credentials,
                                                     const Endpoint& endpoint) {
        auto answer = detail::call_credentials(credentials, endpoint);
        answer.at = now();
        return std::make_shared<Credentials>(Credentials{std::move(answer)});
    }

    /// Reports what is ready, and records how long a real thread would block here.
    void wait(std::vector<pollfd>& watched, std::optional<std::chrono::nanoseconds> timeout) {
        machine_->was_ready = machine_->network.take_has_looked_up(machine_->client);
        machine_->was_used = false;
        machine_->blocks_until = timeout ? machine_->true_time(now() + *timeout) : never;
        if (machine_->throttle != nullptr && machine_->throttle->on_wait()) {
            machine_->was_ready = true;  // so that the step goes on
            return;
        }
        look_at(watched);
        while (machine_->pass_time && !machine_->was_ready &&
               machine_->network.now() < machine_->blocks_until) {
            machine_->pass_time(machine_->blocks_until);
            look_at(watched);
        }
    }

    void random(std::span<unsigned char> bytes) const {
        for (unsigned char& byte : bytes) byte = static_cast<unsigned char>(machine_->random.next());
        if (bytes.size() == Token::byte_count) {
            machine_->tokens.push_back(Token{std::span<const unsigned char, Token::byte_count>{bytes}}.str());
        }
    }

   private:
    void look_at(std::vector<pollfd>& watched) {
        for (pollfd& one : watched) {
            one.revents = 0;
            if (one.fd < 0 || !machine_->is_read) continue;
            if (machine_->is_shut) {
                one.revents = POLLIN | POLLHUP;
            } else {
                one.revents = machine_->network.readiness(static_cast<ConnectionId>(one.fd), one.events);
            }
            machine_->was_ready |= one.revents != 0;
        }
    }

    Machine* machine_;
};

static_assert(detail::IsSystem<System>);

}  // namespace redlock::sim::deep
