// SPDX-License-Identifier: Apache-2.0
// Fuzzes schedules of the deep simulator. The first eight input bytes are the world's seed, and each further
// ten bytes are a fault. No property may be violated.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "fuzz/fuzz.hpp"
#include "sim/run.hpp"

namespace redlock::test {
namespace {

using sim::Fault;
using sim::Instant;
using sim::Plan;

/// Reads numbers from the input, and zeros after its end.
class Bytes {
   public:
    explicit Bytes(std::string_view input) : rest_{input} {}

    [[nodiscard]] bool empty() const noexcept { return rest_.empty(); }
    [[nodiscard]] std::uint64_t number(std::size_t size) {
        std::uint64_t value = 0;
        for (std::size_t i = 0; i < size && !rest_.empty(); ++i) {
            value = value << 8U | static_cast<unsigned char>(rest_.front());
            rest_.remove_prefix(1);
        }
        return value;
    }
    [[nodiscard]] std::uint32_t below(std::uint32_t bound) {
        return static_cast<std::uint32_t>(number(1)) % bound;
    }

   private:
    std::string_view rest_;
};

/// Returns true if the properties are still guaranteed with this fault.
[[nodiscard]] bool is_allowed(const Plan& plan, const Fault& fault) {
    const Fault::Kind kind = fault.kind;
    if (Fault::is_of_messages(kind) || kind == Fault::Kind::clock_forward || kind == Fault::Kind::migration ||
        kind == Fault::Kind::throttle)
        return false;
    if (!plan.is_safe_from(fault) || (kind == Fault::Kind::evict && !plan.may_evict)) return false;
    if (fault.is_full_sync() && fault.lasts < plan.shortest_full_sync()) return false;
    // A name moves only if the node has one, and if no other node's address leads to its server.
    if (kind == Fault::Kind::renamed)
        return plan.wiring.nodes[fault.node].way == sim::Wiring::Way::name && !plan.has(Fault::Kind::moved);
    if (kind == Fault::Kind::moved && plan.has(Fault::Kind::renamed)) return false;
    if (kind == Fault::Kind::password && plan.wiring.password.empty()) return false;
    return kind != Fault::Kind::moved || (plan.node_count >= 3 && !plan.hides_run_ids);
}

/// Maps a byte to one of the variants of this kind of fault.
[[nodiscard]] std::int64_t amount_of(const Plan& plan, Fault::Kind kind, std::uint64_t byte) {
    const auto number = static_cast<std::int64_t>(byte);
    switch (kind) {
        case Fault::Kind::refuse: return number % 5;
        case Fault::Kind::crash_lose: return number % 3 - 1;
        case Fault::Kind::roll_back:
        case Fault::Kind::password: return number % 3;
        case Fault::Kind::hang_up: return number % 21;
        case Fault::Kind::loss: return 1 + number % 30;
        case Fault::Kind::failover: return number % 7;
        case Fault::Kind::crash_undo: return 1 + number % 6;
        case Fault::Kind::clock_back:
            return std::chrono::microseconds{plan.ttl_max}.count() * (1 + number) / 256;
        case Fault::Kind::client_clock: return (number - 128) * 1'000'000;
        default: return number % 2;
    }
}

/// The other families keep their properties only under the faults that their planners draw.
[[nodiscard]] sim::Schedule schedule_of(std::uint64_t entropy) {
    for (const sim::Family family : {sim::Family::native, sim::Family::readers}) {
        const std::uint64_t seed = entropy - sim::Schedule{family, 0}.entropy();
        if (seed < sim::Schedule::family_stride) return {family, seed, sim::Depth::streams};
    }
    return {sim::Family::plain, entropy, sim::Depth::streams};
}

[[nodiscard]] Plan plan_of(std::string_view input) {
    Bytes bytes{input};
    Plan plan = sim::plan_of(schedule_of(bytes.number(8)));
    plan.faults.clear();
    plan.ends_with_race = false;
    plan.operation_count = 1;  // keeps runs short, so that more inputs are tried
    plan.wiring.piece_max = std::max<std::size_t>(plan.wiring.piece_max, 1024);
    constexpr std::size_t faults_max = 32;
    while (!bytes.empty() && plan.faults.size() < faults_max) {
        Fault fault;
        constexpr auto kinds = static_cast<std::uint32_t>(Fault::Kind::slow_disk);  // see is_of_keeping()
        fault.kind = static_cast<Fault::Kind>(bytes.below(kinds));
        const Instant unit = Instant{plan.ttl} / 16384;
        fault.at = unit * static_cast<std::int64_t>(bytes.number(2));  // at most four ttls
        fault.lasts = unit * static_cast<std::int64_t>(1 + bytes.number(2));
        fault.client = bytes.below(plan.client_count);
        fault.node = bytes.below(plan.node_count);
        fault.links = bytes.number(2) * 0x1002004008001U;
        fault.amount = amount_of(plan, fault.kind, bytes.number(1));
        if (is_allowed(plan, fault)) plan.faults.push_back(fault);
    }
    return plan;
}

}  // namespace

void try_input(std::string_view input) {
    const sim::Outcome outcome = sim::run(plan_of(input));
    if (outcome.violation) {
        must(false, "a schedule violates no property", sim::run(plan_of(input), true).timeline);
    }
}

}  // namespace redlock::test
