// SPDX-License-Identifier: Apache-2.0
// Records what faults and stray requests have really done to one node's keys. Excuses rest on it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "sim/clock.hpp"
#include "sim/excuse.hpp"
#include "sim/model.hpp"

namespace redlock::sim {

/// A token, a waiter or a queue should have ended at one time, and ends at another. The excuse holds between
/// the two. They are in microseconds of the node's clock as if nobody had set it; 0 means that it is gone.
struct Mishap {
    static constexpr std::int64_t endless = INT64_MAX / 2;

    Excuse excuse;
    Instant at;
    std::int64_t should_end;
    std::int64_t ends;

    [[nodiscard]] bool is_cut() const noexcept { return ends < should_end; }
    [[nodiscard]] bool covers(std::int64_t time) const noexcept {
        // A key expires at either edge of its last millisecond.
        return std::min(should_end, ends) <= time && time <= std::max(should_end, ends) + 1000;
    }
};

/// The excuses if an event makes something last longer, and if it cuts it short.
struct Blame {
    std::optional<Excuse> longer{};
    std::optional<Excuse> shorter{};
};

/// When each token, waiter and queue ends.
using Lifetimes = std::map<std::string, std::int64_t>;

/// Looks at the keys among `words`, or at all if there are none. It lets no key expire.
[[nodiscard]] inline Lifetimes lifetimes_in(ModelStore& store, ModelRedis::Words words,
                                            std::int64_t set_by_us) {
    Lifetimes all;
    const auto add = [&](const std::string& name, std::int64_t end_ms) {
        all[name] = std::max(all[name],
                             end_ms == ModelStore::forever_ms ? Mishap::endless : end_ms * 1000 - set_by_us);
    };
    const auto look_at = [&](const ModelStore::Entry* entry) {
        if (entry == nullptr || ModelStore::is_counter(*entry)) return;
        const auto reading = ModelStore::reading_in(entry);
        add(ModelStore::is_queue(*entry) ? entry->key
            : reading                    ? reading->sole
                                         : entry->value,
            entry->expires_ms);
        // Other waiters prolong a queue, so a waiter has no end of its own.
        for (const ModelStore::Member& member : entry->members)
            add(member.name, entry->key.ends_with("readers") ? member.score : ModelStore::forever_ms);
    };
    for (const std::string_view word : words) look_at(store.find(word));
    if (!words.empty()) return all;
    for (const auto& [key, entry] : store.entries()) look_at(&entry);
    return all;
}

}  // namespace redlock::sim
