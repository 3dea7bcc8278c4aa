// SPDX-License-Identifier: Apache-2.0
#include "settings/settings.hpp"

#include <unistd.h>

#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>

#include <redlock/detail/api/combined_observer.hpp>
#include <redlock/detail/settings/environment.hpp>
#include <redlock/endpoint.hpp>
#include <redlock/observer.hpp>
#ifdef REDLOCK_COMMAND_TLS
#include <redlock/tls.hpp>
#endif

namespace command {
namespace {

namespace library = redlock::detail::settings;

std::shared_ptr<const redlock::Tls> make_tls([[maybe_unused]] const redlock::TlsOptions& options) {
#ifdef REDLOCK_COMMAND_TLS
    return redlock::openssl_tls(options);
#else
    throw std::invalid_argument{"this redlock was built without OpenSSL, and knows no TLS"};
#endif
}

/// Writes errors to standard error, and more with --verbose.
class Log final : public redlock::detail::CombinedObserver {
   public:
    Log(int verbosity, const library::LoginHint::Texts& login_hint)
        : CombinedObserver{{log_from(verbosity == 0   ? Level::error
                                     : verbosity == 1 ? Level::info
                                                      : Level::debug),
                            std::make_shared<library::LoginHint>(login_hint, say)}},
          steps_{log_from(verbosity == 0 ? Level::error : Level::debug)} {}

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

   private:
    using Level = redlock::Level;

    static std::shared_ptr<Observer> log_from(Level least) {
        return redlock::log_to([](Level /*level*/, std::string_view text) { say(std::string{text}); }, least);
    }

    const std::shared_ptr<Observer> steps_;  ///< one --verbose already shows the lock and the unlock
};

}  // namespace

bool Settings::is_verbose() const { return verbosity > 0 || ::isatty(STDERR_FILENO) == 1; }

redlock::Endpoints nodes_of(const Settings& settings) { return library::nodes_from(settings.sources); }

redlock::Options options_of(const Settings& settings, const redlock::Endpoints& nodes) {
    redlock::Options options;
    options.node_timeout = milliseconds_of(settings.node_timeout_s, "--node-timeout");
    options.connect_timeout = milliseconds_of(settings.connect_timeout_s, "--connect-timeout");
    options.client_name = "redlock-command";
    options.owner = library::owner_of_this_process();
    const auto hint = library::add_settings<redlock::Redlock>(options, settings.sources, nodes, make_tls);
    options.observer = std::make_shared<Log>(settings.verbosity, hint);
    return options;
}

redlock::Redlock connect(const Settings& settings) {
    const redlock::Endpoints nodes = nodes_of(settings);
    return redlock::Redlock{nodes, options_of(settings, nodes)};
}

}  // namespace command
