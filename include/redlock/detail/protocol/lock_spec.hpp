// SPDX-License-Identifier: Apache-2.0
// The resources that a call asks for, and the library's own keys for each.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/hash.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/fwd.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns the pieces of a key in the same hash slot as the resource. If the resource has a hash tag ('{…}'),
/// the first one decides the slot. No two resources get the same key.
///
/// The exception is a name with a '}' but no such tag, such as `a}b` or `{}x`. A tag ends at its first '}',
/// so no tag can cover the whole name, and a server in cluster mode answers CROSSSLOT.
[[nodiscard]] inline std::array<std::string_view, 4> companion_key(std::string_view resource,
                                                                   std::string_view suffix) {
    const bool is_tagged = !hash_tag_of(resource).empty();
    // The separators differ, because "x" and "{x}" are two resources.
    return {is_tagged ? "" : "{", resource, is_tagged ? "::" : "}:", suffix};
}

/// Returns the key of a resource's fencing counter.
[[nodiscard]] inline std::string fence_key(std::string_view resource,
                                           std::string_view suffix = "redlock-fence") {
    const auto pieces = companion_key(resource, suffix);
    return joined({pieces[0], pieces[1], pieces[2], pieces[3]});
}

[[nodiscard]] inline std::string queue_key(std::string_view resource,
                                           std::string_view suffix = "redlock-queue") {
    return fence_key(resource, suffix);
}

inline constexpr std::string_view readers_suffix = "redlock-readers";

/// Returns the resource that stands for one of the permits of `name`.
[[nodiscard]] inline std::string permit_name(std::string_view name, std::size_t number) {
    return joined({name, "/", number});
}

/// Specs with equal names ask for the same thing. Reading, writing and each number of permits are distinct.
struct SpecName {
    std::vector<std::string> resources;
    std::string modes;
    std::size_t permits = 0;
};

/// Orders SpecName, LockSpec, and any other type with the same fields.
struct BySpecName {
    using is_transparent = void;  // NOLINT(readability-identifier-naming)

    template <class A, class B>
    bool operator()(const A& a, const B& b) const noexcept {
        if (a.permits != b.permits) return a.permits < b.permits;
        return a.modes != b.modes ? a.modes < b.modes : a.resources < b.resources;
    }
};

struct LockSpec;
using LockSpecPtr = Ref<const LockSpec>;

/// The resources that one call locks, and the suffixes of their fencing counters and queues. The suffixes
/// are views of the Options.
struct LockSpec final : Counted {
    LockSpec() = default;
    // NOLINTNEXTLINE(google-explicit-constructor): {{"a", "b"}} is a spec
    LockSpec(std::vector<std::string> names, std::string_view fences = {}, std::string_view queues = {})
        : resources{std::move(names)}, fence_suffix{fences}, queue_suffix{queues} {}

    std::vector<std::string> resources{};
    std::string_view fence_suffix{};       ///< empty without fencing
    std::string_view queue_suffix{};       ///< empty if Options::notify is off
    std::shared_ptr<Observer> observer{};  ///< from Observer::observer_for_call(); may be null
    /// One digit per resource: 1 if it is read, 0 if it is written. Empty if none is read.
    std::string modes{};
    std::chrono::milliseconds at_least{0};  ///< see LockOptions
    /// If this is not 0, the spec is a *pool*: it asks for one of this many permits of its resource.
    std::size_t permits = 0;
    LockSpecPtr pool{};      ///< set if the resource is a permit
    std::size_t permit = 0;  ///< the permit's number in its pool

    [[nodiscard]] SpecName name() const { return {resources, modes, permits}; }
    [[nodiscard]] bool has_name_of(const LockSpec& other) const noexcept {
        return resources == other.resources && modes == other.modes && fence_suffix == other.fence_suffix &&
               permits == other.permits;
    }
    [[nodiscard]] bool has_readers() const noexcept { return !modes.empty(); }
    [[nodiscard]] bool only_reads() const noexcept { return has_readers() && !modes.contains('0'); }
    /// Returns false for a pool, and for a permit that its pool does not have (R51).
    [[nodiscard]] bool is_lockable() const noexcept { return pool ? permit < pool->permits : permits == 0; }
    /// Returns true if two calls with this spec exclude each other.
    [[nodiscard]] bool is_exclusive() const noexcept { return !only_reads() && permits == 0; }
    /// Returns true if several calls of this process may hold one lease together (R48).
    [[nodiscard]] bool is_joinable() const noexcept { return only_reads() && at_least.count() == 0; }
    /// Returns true if the next call of this process may take the lease over (R38).
    [[nodiscard]] bool is_passable() const noexcept { return !has_readers() && !pool; }
    /// Returns true if a will may free the lock (R62). A reader's adoption may not show in the counter.
    [[nodiscard]] bool is_coverable() const noexcept { return !has_readers() && at_least.count() == 0; }
    /// Returns how many rounds an attempt has time for. For a permit it asks, finds another, and asks again.
    [[nodiscard]] int rounds_per_attempt() const noexcept { return permits > 1 ? 3 : 1; }
    /// Returns the spec that waiters queue for: the pool if this is a permit.
    [[nodiscard]] const LockSpec& awaited() const noexcept { return pool ? *pool : *this; }
    [[nodiscard]] bool is_fenced() const noexcept { return !fence_suffix.empty(); }
    [[nodiscard]] bool has_queues() const noexcept { return !queue_suffix.empty(); }
    [[nodiscard]] std::size_t counter_count() const noexcept { return is_fenced() ? resources.size() : 0; }
};

/// Returns the spec for one permit of a pool.
[[nodiscard]] inline LockSpecPtr permit_spec(const LockSpecPtr& pool, std::size_t number) {
    auto spec = make_ref<LockSpec>(*pool);
    spec->resources.front() = permit_name(pool->resources.front(), number);
    spec->permits = 0;
    spec->pool = pool;
    spec->permit = number;
    return spec;
}

}}}  // namespace redlock::detail
