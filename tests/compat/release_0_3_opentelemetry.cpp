// SPDX-License-Identifier: Apache-2.0
// A program written against 0.3.0 (commit a76b7b8). Never edit it: if it fails, fix the library.
// It uses the public names that need OpenTelemetry. It needs neither a node nor OpenTelemetry's SDK.
#include <memory>

#include <opentelemetry/trace/provider.h>

#include <redlock/opentelemetry.hpp>

int main() {
    // The positional list fails if a field is inserted; the names fail if one is renamed.
    const redlock::OpenTelemetryOptions options{opentelemetry::trace::Provider::GetTracerProvider(), false};
    if (!options.provider || options.records_resources) return 1;

    redlock::OpenTelemetryObserver configured{options};
    const std::shared_ptr<redlock::Observer> plain = std::make_shared<redlock::OpenTelemetryObserver>();
    return configured.observer_for_call() && plain->observer_for_call() ? 0 : 1;
}
