// SPDX-License-Identifier: Apache-2.0
// Uses the prometheus component.
#include <memory>

#include <prometheus/registry.h>
#include <redlock/prometheus.hpp>
#include <redlock/redlock.hpp>

int main() {
    const auto registry = std::make_shared<prometheus::Registry>();
    {
        redlock::Redlock locks{{"redis://127.0.0.1:1"},
                               {.observer = std::make_shared<redlock::PrometheusObserver>(registry)}};
        static_cast<void>(locks.try_lock("a", std::chrono::seconds{1}));
    }
    return registry->Collect().empty() ? 1 : 0;
}
