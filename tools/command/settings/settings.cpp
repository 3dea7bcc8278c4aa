// SPDX-License-Identifier: Apache-2.0
#include "settings/settings.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <memory>
#include <stdexcept>
#include <string_view>
#include <utility>

#include <redlock/detail/api/combined_observer.hpp>
#include <redlock/endpoint.hpp>
#include <redlock/observer.hpp>
#ifdef REDLOCK_COMMAND_TLS
#include <redlock/tls.hpp>
#endif

#include "settings/credentials.hpp"

namespace command {
namespace {

void add_tls(redlock::Options& options, const Settings& settings, const redlock::Endpoints& nodes) {
    const bool uses_tls = std::ranges::any_of(nodes.list(), &redlock::Endpoint::uses_tls);
#ifdef REDLOCK_COMMAND_TLS
    if (!uses_tls) {
        if (settings.ca.empty() && settings.cert.empty() && settings.server_name.empty()) return;
        throw std::invalid_argument{"--ca, --cert and --server-name are for nodes with rediss://"};
    }
    options.tls = redlock::openssl_tls({.ca_file = settings.ca,
                                        .cert_file = settings.cert,
                                        .key_file = settings.key,
                                        .server_name = settings.server_name});
#else
    static_cast<void>(options);
    if (!uses_tls && settings.ca.empty()) return;
    throw std::invalid_argument{"this redlock was built without OpenSSL, and knows no TLS"};
#endif
}

/// Writes errors to standard error, and more with --verbose. Writes `hint` once, if a login is refused.
class Log final : public redlock::detail::CombinedObserver {
   public:
    Log(int verbosity, std::string hint)
        : CombinedObserver{{log_from(verbosity == 0   ? Level::error
                                     : verbosity == 1 ? Level::info
                                                      : Level::debug)}},
          steps_{log_from(verbosity == 0 ? Level::error : Level::debug)},
          hint_{std::move(hint)} {}

    void on_acquired(const redlock::AcquiredEvent& event) override {
        if (event.way == redlock::AcquiredEvent::Way::granted) return steps_->on_acquired(event);
        CombinedObserver::on_acquired(event);
    }

    void on_released(const redlock::ReleasedEvent& event) override {
        if (event.way == redlock::ReleasedEvent::Way::unlocked) return steps_->on_released(event);
        CombinedObserver::on_released(event);
    }

    /// run() itself says why it got no lock.
    void on_not_acquired(const redlock::NotAcquiredEvent& /*event*/) override {}

    /// run() itself warns of a short quarantine, before it locks.
    void on_misuse(const redlock::MisuseEvent& /*event*/) override {}

    void on_node_down(const redlock::NodeEvent& event) override {
        CombinedObserver::on_node_down(event);
        if (!hint_.empty() && is_refused_login(event.detail) && !has_hinted_.exchange(true))
            say("a node refused the login: " + hint_);
    }

   private:
    using Level = redlock::Level;

    static std::shared_ptr<Observer> log_from(Level least) {
        return redlock::log_to([](Level /*level*/, std::string_view text) { say(std::string{text}); }, least);
    }

    const std::shared_ptr<Observer> steps_;  ///< one --verbose already shows the lock and the unlock
    const std::string hint_;
    std::atomic<bool> has_hinted_{false};
};

}  // namespace

bool Settings::is_verbose() const { return verbosity > 0 || ::isatty(STDERR_FILENO) == 1; }

std::string owner_of_this_process() {
    std::array<char, 256> name{};
    if (::gethostname(name.data(), name.size() - 1) != 0) name[0] = '\0';
    std::string host{name.data()};
    std::replace_if(
        host.begin(), host.end(), [](char letter) { return letter <= ' ' || letter > '~'; }, '?');
    return host + ":" + std::to_string(::getpid());
}

redlock::Options options_of(const Settings& settings, const redlock::Endpoints& nodes) {
    redlock::Options options;
    options.fence_ttl = milliseconds_of(settings.fence_ttl_s, "--fence-ttl");
    options.fence_suffix = settings.fence_suffix;
    options.queue_suffix = settings.queue_suffix;
    options.meta_prefix = settings.meta_prefix;
    options.node_timeout = milliseconds_of(settings.node_timeout_s, "--node-timeout");
    options.connect_timeout = milliseconds_of(settings.connect_timeout_s, "--connect-timeout");
    if (settings.quarantine_s >= 0)
        options.restart_quarantine = milliseconds_of(settings.quarantine_s, "--quarantine");
    options.client_name = "redlock-command";
    options.owner = owner_of_this_process();
    options.validate();
    add_tls(options, settings, nodes);
    options.observer = std::make_shared<Log>(settings.verbosity, add_credentials(options, settings, nodes));
    return options;
}

redlock::Redlock connect(const Settings& settings) {
    const redlock::Endpoints nodes = nodes_of(settings);
    return redlock::Redlock{nodes, options_of(settings, nodes)};
}

}  // namespace command
