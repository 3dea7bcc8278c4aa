// SPDX-License-Identifier: Apache-2.0
// How to reach a node, and what to remember about it from one connect to the next.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/wording.hpp"
#include "redlock/detail/transport/credentials.hpp"
#include "redlock/detail/transport/discovery/discovery.hpp"
#include "redlock/detail/transport/login.hpp"
#include "redlock/detail/transport/refusals.hpp"
#include "redlock/detail/transport/resolver.hpp"
#include "redlock/detail/transport/system.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Shared by both connections of a node: the one for requests and the subscription.
template <class System>
struct NodeMemory final : Counted {
    Refusals refusals{};
    std::optional<Master> master{};  ///< the master that the seeds last named
    HostPort identified_at{};        ///< where a server last had the run ID that the sentinels named
    std::string identified_as{};     ///< that run ID
    /// A call of Options::credentials that is in progress, or that finished too late for its connect.
    System::CredentialsPtr credentials_call{};
    System::CredentialsPtr sentinel_credentials_call{};
    std::uint32_t moves = 0;    ///< how often the host name has moved to another server
    bool has_answered = false;  ///< a server has replied to a login, so the URI is right about TLS
};

/// Credentials, and the option that supplies new ones.
template <class System>
struct CredentialsSource : KnownCredentials {
    const CredentialsFunction* function = nullptr;  ///< null if the credentials are constant
    System::CredentialsPtr& call;                   ///< in the NodeMemory
};

/// Belongs to one Connection and outlives its connect attempts.
template <class System>
struct Route {
    using WakeUpPtr = std::shared_ptr<typename System::WakeUp>;
    using Source = CredentialsSource<System>;

    Route(System& machine, Endpoint node, const Options& settings, WakeUpPtr driver,
          std::string subscribed_channel, Ref<NodeMemory<System>> shared)
        : system{machine},
          endpoint{std::move(node)},
          options{settings},
          wake_up{std::move(driver)},
          channel{std::move(subscribed_channel)},
          memory{std::move(shared)},
          addresses{machine, host_port_of(endpoint), wake_up},
          credentials{source_of({endpoint.user(), endpoint.password()}, options.credentials,
                                wording_of(options).of_nodes, memory->credentials_call)},
          sentinel_credentials_{source_of({endpoint.sentinel_user(), endpoint.sentinel_password()},
                                          options.sentinel_credentials, wording_of(options).of_sentinels,
                                          memory->sentinel_credentials_call)} {
        if (endpoint.seeds().empty()) return;
        discovery =
            std::make_unique<Discovery<System>>(machine, endpoint, seed_credentials(), options, wake_up);
    }
    Route(const Route&) = delete;
    Route& operator=(const Route&) = delete;

    System& system;
    const Endpoint endpoint;
    const Options& options;
    const WakeUpPtr wake_up;
    const std::string channel;  ///< empty unless the connection is a subscription
    const Ref<NodeMemory<System>> memory;
    Addresses<System> addresses;
    Source credentials;
    std::unique_ptr<Discovery<System>> discovery{};  ///< null unless the node has seeds
    FormerConnections former{};
    std::vector<HostPort> failed{};  ///< see note_failed(); the most recent comes last
    std::string certificate_name{};  ///< the name to try first for the master's certificate
    bool has_slow_master = false;    ///< the master was answering when the last connect timed out

    /// Call when an established connection turns out to be unusable.
    void on_useless() {
        addresses.on_useless();
        if (discovery) note_failed(addresses.server());
        doubt_seeds();
    }

    /// Call when a connect fails.
    void doubt_seeds() {
        if (discovery && memory->master) discovery->on_useless(*memory->master);
    }

    /// Later connects try this address of a master after the others.
    void note_failed(const HostPort& server) {
        constexpr std::size_t most = 16;
        std::erase(failed, server);
        if (failed.size() == most) failed.erase(failed.begin());
        failed.push_back(server);
    }

    /// The members of a cluster share the login of its master. Sentinels have their own.
    [[nodiscard]] Source& seed_credentials() noexcept {
        return endpoint.sentinels().empty() ? credentials : sentinel_credentials_;
    }

    /// Starts a call of the source's function, or joins the node's current one: a node has one call at a
    /// time, however long it takes. Returns null if there is no function.
    [[nodiscard]] System::CredentialsPtr ask_for(Source& source) {
        if (source.function == nullptr) return nullptr;
        auto& call = source.call;
        if (!call || !is_usable(call)) call = system.ask_for_credentials(*source.function, endpoint);
        call->wake_when_done(wake_up);
        return call;
    }

    /// Returns false while `call` runs. Otherwise resets it, and updates `source` or sets `error`.
    [[nodiscard]] static bool take(Source& source, System::CredentialsPtr& call, std::string& error) {
        const auto answer = call->outcome();
        if (!answer) return false;
        const auto finished = std::move(call);  // keeps `answer` alive
        if (source.call == finished) source.call.reset();
        if (answer->error.empty()) {
            source.replace(answer->credentials);
        } else {
            error = joined({"credentials: ", source.scrubbed(answer->error)});
        }
        return true;
    }

    /// Fetches new credentials for the seeds if they refuse the current ones while the master is connected.
    void refresh_credentials() {
        if (discovery->take_is_login_refused() && !refresh_) refresh_ = ask_for(seed_credentials());
        std::string error;  // ignored: the next refusal causes another call
        if (refresh_) static_cast<void>(take(seed_credentials(), refresh_, error));
    }

   private:
    [[nodiscard]] static Source source_of(Credentials in_uri, const CredentialsFunction& function,
                                          const Wording::Login& names, System::CredentialsPtr& call) {
        if (!function || !in_uri.password.empty()) return {{std::move(in_uri), names.hint}, nullptr, call};
        const auto* const own = function.target<OwnCredentials>();
        if (own == nullptr) return {{{}, names.hint}, &function, call};
        return {{own->first, names.hint}, own->read_file ? &function : nullptr, call};
    }

    [[nodiscard]] static HostPort host_port_of(const Endpoint& node) {
        if (node.scheme() == Endpoint::Scheme::unix_socket) return {node.path()};
        return {node.host(), node.port()};
    }

    /// Credentials that arrived too late for one connect serve the next, which may come minutes later. If
    /// they have expired by then, that login fails and the next one asks again.
    [[nodiscard]] bool is_usable(const System::CredentialsPtr& call) const {
        constexpr std::chrono::minutes max_age{10};
        const auto answer = call->outcome();
        return !answer || (answer->error.empty() && system.now() - answer->at <= max_age);
    }

    Source sentinel_credentials_;
    System::CredentialsPtr refresh_{};
};

}}}  // namespace redlock::detail
