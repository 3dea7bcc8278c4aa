// SPDX-License-Identifier: Apache-2.0
// What the client uses and release 0.2.0 lacks. Built with the headers of that release, it only writes.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/redlock.hpp"
#if REDLOCK_VERSION_MAJOR > 0 || REDLOCK_VERSION_MINOR > 2
#include "redlock/will.hpp"
#endif

namespace redlock::chaos {

#if REDLOCK_VERSION_MAJOR > 0 || REDLOCK_VERSION_MINOR > 2

inline constexpr bool has_readers = true;

// Names beyond the end of `is_read` are written.
inline Resources resources_of(const std::vector<std::string>& names, const std::vector<bool>& is_read) {
    std::vector<ResourceAccess> accesses(names.size());
    for (std::size_t i = 0; i < names.size(); ++i) accesses[i] = {names[i], i < is_read.size() && is_read[i]};
    return accesses;
}
inline Resources resources_of(const Handoff& handoff) {
    return resources_of(handoff.resources, handoff.shared);
}
inline Resources any_permit(std::string_view pool, std::size_t count) { return one_of(pool, count); }
inline void set_at_least(LockOptions& how, std::chrono::milliseconds time) { how.at_least = time; }
inline bool share(Lock& lock) { return lock.share().has_value(); }
inline bool reads(const Lock& lock, std::string_view name) { return lock.is_shared(name); }
inline bool reads(const Handoff& handoff) { return !handoff.shared.empty(); }
inline void set_will(Options& options, const std::string& directory) { options.will = will_in(directory); }
// Throws if a will is refused: a kill at any moment must leave a whole file.
inline std::size_t free_the_dead(Redlock& locks, const std::string& directory) {
    const Result<std::size_t> freed = execute_wills(locks, directory);
    return !freed && freed.error() == errc::unreachable ? 0 : freed.value();
}

#else

inline constexpr bool has_readers = false;

inline Resources resources_of(const std::vector<std::string>& names, const std::vector<bool>&) {
    return names;
}
inline Resources resources_of(const Handoff& handoff) { return handoff.resources; }
inline Resources any_permit(std::string_view pool, std::size_t) { return pool; }
inline void set_at_least(LockOptions&, std::chrono::milliseconds) {}
inline bool share(Lock&) { return false; }
inline bool reads(const Lock&, std::string_view) { return false; }
inline bool reads(const Handoff&) { return false; }
inline void set_will(Options&, const std::string&) {}
inline std::size_t free_the_dead(Redlock&, const std::string&) { return 0; }

#endif

// Returns true if the lock reads any of its resources.
inline bool reads(const Lock& lock) {
    const auto names = lock.resources();
    return std::any_of(names.begin(), names.end(),
                       [&](const std::string& name) { return reads(lock, name); });
}

}  // namespace redlock::chaos
