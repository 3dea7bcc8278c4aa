// SPDX-License-Identifier: Apache-2.0
// Spans for OpenTelemetry. Use find_package(redlock COMPONENTS opentelemetry) and link
// redlock::opentelemetry.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <opentelemetry/context/runtime_context.h>
#include <opentelemetry/trace/context.h>
#include <opentelemetry/trace/provider.h>
#include <opentelemetry/trace/tracer.h>

#include "redlock/clock.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/events.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// The options of an OpenTelemetryObserver.
struct OpenTelemetryOptions {
    /// Creates the spans. If null, each call uses the global provider as it is at that time.
    ::opentelemetry::nostd::shared_ptr<::opentelemetry::trace::TracerProvider> provider{};
    /// Puts the names of the resources on the spans, also inside error messages. Turn it off if they are
    /// personal data.
    bool records_resources = true;
};

namespace detail {

/// Turns the events of one call and its lock into spans. It creates each span at its end, with explicit
/// times, so the exporter runs only on the observer's thread.
class CallTracer final : public Observer {
   public:
    /// Runs on the caller's thread.
    explicit CallTracer(std::shared_ptr<const OpenTelemetryOptions> options) : options_{std::move(options)} {}

    void on_attempt(const AttemptEvent& event) override {
        ++attempts_;
        lease_began_ = event.at - event.took;
    }
    void on_waiting(const WaitingEvent& event) override {
        if (!waited_from_) waited_from_ = event.at;
    }

    void on_acquired(const AcquiredEvent& event) override {
        using Way = AcquiredEvent::Way;
        fencing_token_ = static_cast<std::int64_t>(event.fencing_token);
        acquire_ = record_acquire(event, event.took, {to_string(event.way)});
        held_from_ = event.at;
        if (event.way == Way::passed_on || event.way == Way::joined) lease_began_ = event.at;
        if (event.way == Way::adopted) lease_began_ = event.at - event.took;
    }

    void on_not_acquired(const NotAcquiredEvent& event) override {
        const errc code = event.failure.code();
        Outcome outcome{to_string(code)};
        if (code != errc::contended && code != errc::cancelled)
            outcome = {outcome.name, outcome.name,
                       options_->records_resources ? event.failure.message() : ""};
        record_acquire(event, event.took, outcome);
        finish();
    }

    void on_extended(const ExtendedEvent& event) override {
        ++(event.failure ? failed_extensions_ : extensions_);
    }

    void on_lost(const LostEvent& event) override {
        using Reason = LostEvent::Reason;
        const std::string_view reason = to_string(event.reason);
        record_hold(event, event.held_for,
                    {reason, event.reason == Reason::renew_limit ? "" : reason,
                     "the lock was lost while it was held"});
    }

    void on_released(const ReleasedEvent& event) override {
        using Way = ReleasedEvent::Way;
        const std::string_view way = event.way == Way::unlocked    ? "unlocked"
                                     : event.way == Way::passed_on ? "passed_on"
                                                                   : "handed_over";
        record_hold(event, event.held_for,
                    {way, event.failure ? to_string(*event.failure) : "", "the release is not confirmed"});
    }

   private:
    using Instant = std::chrono::steady_clock::time_point;
    using Span = ::opentelemetry::nostd::shared_ptr<::opentelemetry::trace::Span>;
    using SpanContext = ::opentelemetry::trace::SpanContext;
    using Text = ::opentelemetry::nostd::string_view;
    using Attributes = std::vector<std::pair<Text, ::opentelemetry::common::AttributeValue>>;

    /// How a span ends.
    struct Outcome {
        std::string_view name{};
        std::string_view error_type{};  ///< empty unless the span has failed
        std::string error{};
    };

    /// Records the span of the call, and the wait inside it.
    SpanContext record_acquire(const ResourceEvent& event, std::chrono::microseconds took,
                               const Outcome& outcome) const {
        const Instant began = std::min(event.at - took, waited_from_.value_or(event.at));
        const Span span =
            start("redlock.acquire", event, began, caller_, outcome, {{"redlock.attempts", attempts_}});
        if (waited_from_)
            end(*start("redlock.wait", event, *waited_from_, span->GetContext(), {}, {}), event.at);
        end(*span, event.at);
        return span->GetContext();
    }

    /// If the caller has no span, the hold joins the trace of the acquire.
    void record_hold(const ResourceEvent& event, std::chrono::microseconds held_for, const Outcome& outcome) {
        if (!held_from_) return;
        end(*start("redlock.hold", event, *held_from_, caller_.IsValid() ? caller_ : acquire_, outcome,
                   {{"redlock.extensions", extensions_}, {"redlock.failed_extensions", failed_extensions_}}),
            std::clamp(lease_began_ + held_for, *held_from_, event.at));
        finish();
    }

    /// The provider's destructor may block, so the observer's thread lets go of it, not our destructor.
    void finish() noexcept {
        held_from_.reset();
        provider_ = nullptr;
    }

    /// A sampler sees only the attributes that a span starts with, so it gets all of them here.
    [[nodiscard]] Span start(const char* name, const ResourceEvent& event, Instant when,
                             const SpanContext& parent, const Outcome& outcome, Attributes attributes) const {
        const auto add_text = [&](const char* key, std::string_view text) {
            if (!text.empty()) attributes.emplace_back(key, Text{text.data(), text.size()});
        };
        add_text("redlock.outcome", outcome.name);
        add_text("error.type", outcome.error_type);
        if (fencing_token_ != 0) attributes.emplace_back("redlock.fencing_token", fencing_token_);
        if (event.is_shared) attributes.emplace_back("redlock.shared", true);
        const std::vector<std::string> names = names_of(event);
        const std::vector<Text> texts{names.begin(), names.end()};
        if (!texts.empty()) {
            attributes.emplace_back("redlock.resources",
                                    ::opentelemetry::nostd::span<const Text>{texts.data(), texts.size()});
        }
        ::opentelemetry::trace::StartSpanOptions how;
        how.parent = parent;
        how.start_steady_time = ::opentelemetry::common::SteadyTimestamp{when};
        how.start_system_time =
            ::opentelemetry::common::SystemTimestamp{called_at_wall_ + (when - called_at_)};
        Span span = provider_->GetTracer("redlock", REDLOCK_VERSION)->StartSpan(name, attributes, how);
        if (!outcome.error_type.empty())
            span->SetStatus(::opentelemetry::trace::StatusCode::kError, outcome.error);
        return span;
    }

    /// Exporters need UTF-8, and drop a whole batch that is too large.
    [[nodiscard]] std::vector<std::string> names_of(const ResourceEvent& event) const {
        const std::size_t most = options_->records_resources ? 16 : 0;
        constexpr std::size_t longest = 256;
        std::vector<std::string> names;
        for (const std::string_view name : event.resources.first(std::min(event.resources.size(), most))) {
            names.push_back(printable(cut_to(name, longest)));
        }
        return names;
    }

    static void end(::opentelemetry::trace::Span& span, Instant when) {
        ::opentelemetry::trace::EndSpanOptions how;
        how.end_steady_time = ::opentelemetry::common::SteadyTimestamp{when};
        span.End(how);
    }

    const std::shared_ptr<const OpenTelemetryOptions> options_;
    ::opentelemetry::nostd::shared_ptr<::opentelemetry::trace::TracerProvider> provider_ =
        options_->provider ? options_->provider : ::opentelemetry::trace::Provider::GetTracerProvider();
    const SpanContext caller_ =
        ::opentelemetry::trace::GetSpan(::opentelemetry::context::RuntimeContext::GetCurrent())->GetContext();
    const Instant called_at_ = std::chrono::steady_clock::now();
    const std::chrono::microseconds called_at_wall_{LeaseClock::wall_us()};  ///< only dates the spans
    SpanContext acquire_ = SpanContext::GetInvalid();
    std::optional<Instant> waited_from_;
    Instant lease_began_{};  ///< `held_for` counts from here: the start of the round that granted the lock
    std::optional<Instant> held_from_;  ///< empty unless the lock is held
    std::int64_t attempts_ = 0;
    std::int64_t extensions_ = 0;
    std::int64_t failed_extensions_ = 0;
    std::int64_t fencing_token_ = 0;
};

}  // namespace detail

/// Records spans under the span that is active on the caller's thread when a call begins:
///
///     options.observer = std::make_shared<redlock::OpenTelemetryObserver>();
///
///   | span            | covers                                                    |
///   |-----------------|-----------------------------------------------------------|
///   | redlock.acquire | the whole call                                            |
///   | redlock.wait    | the part of the call that waited for another holder       |
///   | redlock.hold    | from the end of the call until the lock is freed or lost  |
///
/// Several Redlocks may share one observer.
class OpenTelemetryObserver final : public Observer {
   public:
    /// Creates no span until a call ends.
    explicit OpenTelemetryObserver(OpenTelemetryOptions options = {})
        : options_{std::make_shared<const OpenTelemetryOptions>(std::move(options))} {}

    /// Captures the caller's context.
    [[nodiscard]] std::shared_ptr<Observer> observer_for_call() override {
        return std::make_shared<detail::CallTracer>(options_);
    }

   private:
    const std::shared_ptr<const OpenTelemetryOptions> options_;
};

}}  // namespace redlock
