// SPDX-License-Identifier: Apache-2.0
#include "settings/settings.hpp"

#include <unistd.h>

#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>

#include <redlock/detail/api/combined_observer.hpp>
#include <redlock/detail/api/summing_log.hpp>
#include <redlock/detail/settings/environment.hpp>
#include <redlock/endpoint.hpp>
#include <redlock/observer.hpp>
#ifdef REDLOCK_COMMAND_TLS
#include <redlock/tls.hpp>
#endif

#include "settings/output.hpp"

namespace command {
namespace {

namespace library = redlock::detail::settings;

constexpr redlock::detail::Wording wording{.tls = "--ca if its CA is private",
                                           .fencing = "",
                                           .node_timeout = "--node-timeout",
                                           .quorum_timeout = "--node-timeout",
                                           .connect_timeout = "--connect-timeout",
                                           .backlog = "",
                                           .wait = "--wait",
                                           .wait_unreachable = "--node-timeout",
                                           .check = "redlock check NAME, with the name of a lock"};

std::shared_ptr<const redlock::Tls> make_tls([[maybe_unused]] const redlock::TlsOptions& options) {
#ifdef REDLOCK_COMMAND_TLS
    return redlock::openssl_tls(options);
#else
    throw std::invalid_argument{"this redlock was built without OpenSSL, and knows no TLS"};
#endif
}

/// Writes what a program's default log writes, and more with --verbose.
class Log final : public redlock::detail::CombinedObserver {
   public:
    explicit Log(const Settings& settings)
        : CombinedObserver{{log_for(settings)}},
          is_verbose_{settings.verbosity > 0},
          steps_{redlock::log_to(write, is_verbose_ ? Level::debug : Level::warning)} {}

    [[nodiscard]] bool wants_routine() const noexcept override { return is_verbose_; }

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

    /// It describes a server's settings, so cron would mail it after every healthy run.
    void on_node_unsafe(const redlock::UnsafeNodeEvent& event) override {
        if (is_verbose_) CombinedObserver::on_node_unsafe(event);
    }

   private:
    using Level = redlock::Level;

    static void write(Level /*level*/, std::string_view text) { say(std::string{text}); }

    static std::shared_ptr<Observer> log_for(const Settings& settings) {
        if (settings.verbosity > 0)
            return redlock::log_to(write, settings.verbosity == 1 ? Level::info : Level::debug);
        if (settings.is_report) return redlock::log_to(write, Level::error);
        return std::make_shared<redlock::detail::SummingLog>(write);
    }

    const bool is_verbose_;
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
    library::add_settings(options, settings.sources, nodes, wording, make_tls);
    options.observer = std::make_shared<Log>(settings);
    return options;
}

redlock::Redlock connect(const Settings& settings) {
    const redlock::Endpoints nodes = nodes_of(settings);
    return redlock::Redlock{nodes, options_of(settings, nodes)};
}

std::string message_of(const std::exception& error) { return std::string{redlock::detail::words_for(error)}; }

void say_error(const std::exception& error) { say(message_of(error)); }

void say(const std::string& text) { write_message("redlock: " + redlock::detail::printable(text)); }

void print_line(const std::string& text) { write_all(STDOUT_FILENO, text + "\n"); }

}  // namespace command
