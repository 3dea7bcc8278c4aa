// SPDX-License-Identifier: Apache-2.0
// The lock specs that the simulated clients use.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "redlock/detail/protocol/lock_spec.hpp"
#include "sim/plan.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

/// Makes the lock specs of one client.
class LockSpecs {
   public:
    using Ptr = detail::Ref<detail::LockSpec>;

    LockSpecs(const Plan& plan, std::uint32_t client) : plan_{plan}, client_{client} {}

    [[nodiscard]] Ptr of(std::vector<std::string> names, std::string modes = {}) const {
        auto spec = detail::make_ref<detail::LockSpec>();
        spec->resources = std::move(names);
        spec->modes = std::move(modes);
        if (plan_.options.fencing) spec->fence_suffix = "redlock-fence";
        if (plan_.options.notify && !plan_.calls_nobody[client_]) spec->queue_suffix = "redlock-queue";
        return spec;
    }

    [[nodiscard]] Ptr red() const { return of({"red"}); }
    [[nodiscard]] Ptr red_to_read() const { return of({"red"}, "1"); }
    [[nodiscard]] Ptr own() const { return of({"of client " + std::to_string(client_)}); }

    [[nodiscard]] Ptr for_call(const Plan::Call& call) const {
        if (call.permits != 0) return permit_of(call.permits);
        return call.reads ? red_to_read() : red();
    }

    [[nodiscard]] Ptr for_race() const {
        if (plan_.race_permits != 0) return permit_of(plan_.race_permits);
        return client_ < plan_.race_readers ? red_to_read() : red();
    }

    [[nodiscard]] Ptr draw(Random& random) const {
        if (plan_.has_readers() && plan_.seed % 5 == 0 && random.chance(90)) return permit_of(2);
        if (plan_.has_readers() && random.chance(60)) {
            if (random.chance(80)) return red_to_read();
            return of({"red", "blue"}, random.chance(50) ? "11" : random.chance(50) ? "10" : "01");
        }
        const std::uint64_t which = random.below(12);
        if (which == 0) return of({"blue"});
        return which == 1 ? of({"red", "blue"}) : red();
    }

    [[nodiscard]] Ptr permit_of(std::size_t permits) const {
        Ptr spec = of({"gold"});
        spec->permits = permits;
        return spec;
    }

   private:
    const Plan& plan_;
    std::uint32_t client_;
};

}  // namespace redlock::sim
