// SPDX-License-Identifier: Apache-2.0
// The nine settings of the goodput benchmark, and the capacity of each.
#pragma once

#include <chrono>
#include <cstdint>
#include <redlock/resources.hpp>
#include <string>
#include <utility>
#include <vector>

namespace redlock::bench {

using Seconds = std::chrono::duration<double>;

enum class Kind : std::uint8_t { lock, readers, permits };

struct Setting {
    static constexpr std::uint32_t permits = 16;
    static constexpr std::chrono::milliseconds wait{500};
    // The queue is full after one wait. The rest is for connecting, and for the first calls to leave.
    static constexpr std::chrono::milliseconds warm_up = 2 * wait;

    Kind kind = Kind::lock;
    std::chrono::microseconds round_trip{0};
    std::string name{};

    [[nodiscard]] Resources resources(const std::string& resource) const {
        if (kind == Kind::readers) return shared(resource);
        if (kind == Kind::permits) return one_of(resource, permits);
        return resource;
    }

    // How many may hold the resource at once. 0: any number.
    [[nodiscard]] std::uint32_t holders() const {
        if (kind == Kind::readers) return 0;
        return kind == Kind::permits ? permits : 1;
    }

    [[nodiscard]] std::chrono::milliseconds hold() const {
        return std::chrono::milliseconds{kind == Kind::lock ? 5 : 20};
    }

    // A lock can be passed on within the process at no cost, but a permit goes through the nodes. Only the
    // processors limit readers, so they have no capacity of their own, and get the same calls as the permits.
    [[nodiscard]] double capacity_per_s() const {
        if (kind == Kind::lock) return 1 / Seconds{hold()}.count();
        return permits / Seconds{hold() + round_trip}.count();
    }

    // Far nodes grant in bursts, and the window must cover many of them.
    [[nodiscard]] std::chrono::milliseconds window() const {
        return std::chrono::milliseconds{round_trip > hold() ? 2500 : 1250};
    }
};

[[nodiscard]] inline std::vector<Setting> all_settings() {
    using std::chrono::microseconds;
    std::vector<Setting> all;
    for (const auto& [kind, name] : {std::pair{Kind::lock, "lock"}, std::pair{Kind::readers, "readers"},
                                     std::pair{Kind::permits, "permits"}}) {
        all.push_back({kind, microseconds{200}, std::string{name} + "/0.2ms"});
        all.push_back({kind, microseconds{2'000}, std::string{name} + "/2ms"});
        all.push_back({kind, microseconds{60'000}, std::string{name} + "/60ms"});
    }
    return all;
}

}  // namespace redlock::bench
