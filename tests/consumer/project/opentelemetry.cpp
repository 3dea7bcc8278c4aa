// SPDX-License-Identifier: Apache-2.0
// Uses the component opentelemetry, which must link without the SDK.
#include <memory>

#include <redlock/opentelemetry.hpp>

int main() {
    redlock::OpenTelemetryObserver observer;
    const std::shared_ptr<redlock::Observer> call = observer.observer_for_call();
    if (!call) return 1;
    call->on_acquired({});
    call->on_released({});
}
