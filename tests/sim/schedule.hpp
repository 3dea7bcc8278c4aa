// SPDX-License-Identifier: Apache-2.0
// What names a schedule: its family, its seed, and how much of the library runs.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace redlock::sim {

/// What a schedule is about. Append new ones, because the position feeds the random numbers.
enum class Family : std::uint8_t {
    plain,     ///< exclusive locks under all faults
    native,    ///< most nodes have a conditional delete (R41)
    clusters,  ///< nodes are clusters (R42), or old servers replace them (R43)
    readers,   ///< clients also read, share, take permits and hold for a minimum time
    keeping,   ///< renewed locks must be kept; see KeepPlanner
    granting,  ///< free locks must be granted; see GrantPlanner
    moving,    ///< the members of clusters change addresses, or are cut off (R58 to R60)
    large,     ///< thousands of renewed locks must be kept; see LargePlanner
    network,   ///< calls must survive the troubles of TCP; see NetworkPlanner
    fairness,  ///< busy processes must not starve a waiter; see FairPlanner
    losses,    ///< all nodes may lose their data at once; see LossPlanner
    bundles,   ///< calls come in flocks, so that they share scripts (R84)
};
inline constexpr std::array<std::string_view, 12> family_names{"plain",   "native",   "clusters", "readers",
                                                               "keeping", "granting", "moving",   "large",
                                                               "network", "fairness", "losses",   "bundles"};

/// How much library code runs: everything above the Transport, or everything above the connections' byte
/// streams.
enum class Depth : std::uint8_t { messages, streams };

/// Which assumption of the algorithm a schedule may break.
enum class Broken : std::uint8_t {
    none,
    drift,   ///< clocks run at speeds beyond what drift_factor covers
    jump,    ///< nodes' wall clocks are set forward
    memory,  ///< nodes lose data, and the quarantine is 0
};
inline constexpr std::array<std::string_view, 4> broken_names{"none", "drift", "jump", "memory"};

[[nodiscard]] constexpr std::string_view to_string(Family family) noexcept {
    return family_names[static_cast<std::size_t>(family)];
}
[[nodiscard]] constexpr std::string_view to_string(Broken broken) noexcept {
    return broken_names[static_cast<std::size_t>(broken)];
}

/// Clusters and TCP exist only below the Transport.
[[nodiscard]] constexpr bool is_always_deep(Family family) noexcept {
    return family == Family::clusters || family == Family::moving || family == Family::network;
}

struct Schedule {
    /// Keeps the random numbers of the families apart.
    static constexpr std::uint64_t family_stride = 100'000'000'000'000'000;

    Family family = Family::plain;
    std::uint64_t seed = 1;
    Depth depth = is_always_deep(family) ? Depth::streams : Depth::messages;
    Broken broken = Broken::none;

    /// Returns what all its random numbers start from.
    [[nodiscard]] constexpr std::uint64_t entropy() const noexcept {
        return static_cast<std::uint64_t>(family) * family_stride + seed;
    }

    /// Returns the arguments with which redlock_simulator runs it.
    [[nodiscard]] std::string arguments() const {
        std::string text = "--family ";
        text.append(to_string(family)).append(depth == Depth::streams ? " --deep" : "");
        if (broken != Broken::none) text.append(" --break ").append(to_string(broken));
        return text.append(" --seed ").append(std::to_string(seed));
    }
};

}  // namespace redlock::sim
