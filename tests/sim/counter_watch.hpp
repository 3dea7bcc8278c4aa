// SPDX-License-Identifier: Apache-2.0
// Checks what one request does to the value and the expiry of its fencing counters (R52, R72).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/model.hpp"

namespace redlock::sim {

/// What has become of a counter on one node.
struct CounterRecord {
    struct Fall {
        std::int64_t from;
        std::int64_t to;
    };
    std::int64_t last = 0;    ///< after the last request
    std::vector<Fall> falls;  ///< between two requests, because the node lost the counter or let it expire
};
using CounterRecords = std::map<std::string, CounterRecord, std::less<>>;

class CounterWatch {
   public:
    /// Construct it before the request runs.
    CounterWatch(ModelStore& store, ModelRedis::Words words, CounterRecords& records) : store_{store} {
        const ModelRedis::Words keys = keys_of(words);
        for (const std::string_view key : keys) {
            if (!key.ends_with("fence")) continue;
            const std::string_view resource = keys[counters_.size()];
            auto at = records.find(key);
            if (at == records.end()) at = records.emplace(key, CounterRecord{}).first;
            CounterRecord& record = at->second;
            const std::optional<std::int64_t> value = store.counter_at(key);
            if (value.value_or(0) < record.last) record.falls.push_back({record.last, value.value_or(0)});
            counters_.push_back({key, resource, end_of(key), end_of(resource), value, &record});
        }
    }

    /// Call it after the request. Returns what that did wrong, or nothing.
    [[nodiscard]] std::string_view finish() const {
        for (const Counter& counter : counters_) {
            const std::optional<std::int64_t> value = store_.counter_at(counter.key);
            counter.record->last = value.value_or(0);
            if (value < counter.value) return "a request has lowered a counter";
            if (!store_.exists(counter.key)) continue;
            if (end_of(counter.key) < counter.end) return "a request has lowered the expiry of a counter";
            const bool is_used = end_of(counter.resource) > counter.lease_end || value != counter.value;
            if (is_used && end_of(counter.key) <= end_of(counter.resource))
                return "a counter ends before the lease that uses it";
        }
        return {};
    }

   private:
    struct Counter {
        std::string_view key;
        std::string_view resource;
        std::int64_t end;
        std::int64_t lease_end;
        std::optional<std::int64_t> value;
        CounterRecord* record;
    };

    /// Any word of a plain command may be a key.
    [[nodiscard]] static ModelRedis::Words keys_of(ModelRedis::Words words) {
        if (!words[0].starts_with("EVAL") || words.size() < 3) return words.subspan(1);
        return words.subspan(3, static_cast<std::size_t>(ModelStore::number(words[2])));
    }

    [[nodiscard]] std::int64_t end_of(std::string_view key) const {
        const ModelStore::Entry* entry = store_.find(key);
        return entry == nullptr ? 0 : entry->expires_ms;
    }

    ModelStore& store_;
    std::vector<Counter> counters_;
};

}  // namespace redlock::sim
