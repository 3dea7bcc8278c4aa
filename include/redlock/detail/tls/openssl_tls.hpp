// SPDX-License-Identifier: Apache-2.0
// Implements Tls with OpenSSL, using the newest files that can be loaded.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <exception>
#include <memory>
#include <mutex>
#include <new>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/platform/ip_address.hpp"
#include "redlock/detail/tls/openssl_context.hpp"
#include "redlock/detail/tls/openssl_session.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/tls/options.hpp"
#include "redlock/tls/session.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class OpensslTls final : public Tls {
   public:
    /// Reads the files, or throws.
    explicit OpensslTls(TlsOptions options) : options_{std::move(options)} {
        check_server_name();
        check_version();
        auto state = std::make_unique<ProcessState>();
        state->context = OpensslContext::read(options_);
        state_ = state.release();
    }
    OpensslTls(const OpensslTls&) = delete;
    OpensslTls& operator=(const OpensslTls&) = delete;
    ~OpensslTls() override {
        ProcessState* state = state_;
        if (!state->mark.is_forked()) delete state;
    }

    [[nodiscard]] std::unique_ptr<TlsSession> connect(const std::string& host, std::uint16_t port,
                                                      std::string& error) const override try {
        const std::string& name = options_.server_name.empty() ? host : options_.server_name;
        std::string file_error;
        auto context = current(file_error);
        if (context)
            return std::make_unique<OpensslSession>(std::move(context), joined({host, " ", port}),
                                                    PeerName{name});
        error = joined({tls_fault::own_file, file_error});
        return nullptr;
    } catch (const std::bad_alloc&) {
        error = "out of memory";
        return nullptr;
    }

    [[nodiscard]] std::optional<CertificateDates> own_certificate() const override {
        std::string error;
        const auto context = current(error);
        if (!context) return std::nullopt;
        STACK_OF(X509)* chain = nullptr;
        SSL_CTX_get0_chain_certs(context->ssl.get(), &chain);
        return dates_of(SSL_CTX_get0_certificate(context->ssl.get()), chain);
    }

    [[nodiscard]] std::string reload_error() const override {
        std::string error;
        static_cast<void>(current(error));
        return error;
    }

    [[nodiscard]] bool verifies() const noexcept override { return options_.verify; }

   private:
    /// The state of one process. Another thread may hold one of its locks during a fork, and the child would
    /// never see that lock released, so the child neither uses nor frees the parent's state.
    struct ProcessState {
        const ForkMark mark{};
        std::mutex mutex{};
        std::shared_ptr<OpensslContext> context{};  ///< guarded by the mutex
    };

    void check_server_name() const {
        const std::string& name = options_.server_name;
        if (name.empty() || is_ip_address(name) || is_dns_name(name)) return;
        // A text from the environment or a configuration may be a password in the wrong place.
        const std::string is = options_.wording ? "" : joined({" is ", shown_path(name), ", but"});
        throw std::invalid_argument{printable(joined(
            {"redlock: ", wording_of(options_).server_name, is, " must be a DNS name or an IP address"}))};
    }

    /// Accepts dot-separated labels with an optional final dot. A numeric last label would be an IP address.
    [[nodiscard]] static bool is_dns_name(std::string_view name) noexcept {
        constexpr std::string_view digits = "0123456789";
        constexpr std::string_view allowed =
            "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
        if (name.ends_with('.')) name.remove_suffix(1);
        if (name.size() > 253) return false;
        for (;;) {
            const std::size_t end = std::min(name.find('.'), name.size());
            const std::string_view label = name.substr(0, end);
            if (label.empty() || label.size() > 63) return false;
            if (label.find_first_not_of(allowed) != std::string_view::npos) return false;
            if (end == name.size()) return label.find_first_not_of(digits) != std::string_view::npos;
            name.remove_prefix(end + 1);
        }
    }

    void check_version() const {
        const TlsVersion version = options_.min_version;
        if (version == TlsVersion::tls_1_2 || version == TlsVersion::tls_1_3) return;
        throw std::invalid_argument{joined({"redlock: TlsOptions::min_version is ", static_cast<int>(version),
                                            ", but must be TlsVersion::tls_1_2 or TlsVersion::tls_1_3"})};
    }

    /// Reloads the files if they have changed. If that fails, as in the middle of a rotation, sets `error`
    /// and returns the last context that loaded. In a forked child, that may be null.
    [[nodiscard]] std::shared_ptr<OpensslContext> current(std::string& error) const {
        ProcessState& state = process_state();
        std::shared_ptr<OpensslContext> context;
        {
            const std::lock_guard lock{state.mutex};
            context = state.context;
        }
        if (context && context->files == file_states(options_)) return context;
        try {
            auto fresh = OpensslContext::read(options_);
            if (context && fresh->files.has_truncated_ca(context->files)) {
                error = "a file of trusted certificates is empty or incomplete";
                return context;
            }
            context = std::move(fresh);
        } catch (const std::bad_alloc&) {
            throw;
        } catch (const std::exception& failure) {
            error = words_for(failure);
            return context;
        }
        const std::lock_guard lock{state.mutex};
        state.context = context;
        return context;
    }

    [[nodiscard]] ProcessState& process_state() const {
        ProcessState* state = state_;
        if (!state->mark.is_forked()) return *state;
        auto fresh = std::make_unique<ProcessState>();
        // Two threads of the child may race here; the first one wins.
        return state_.compare_exchange_strong(state, fresh.get()) ? *fresh.release() : *state;
    }

    const TlsOptions options_;
    mutable std::atomic<ProcessState*> state_{nullptr};
};

}}}  // namespace redlock::detail
