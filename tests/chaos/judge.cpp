// SPDX-License-Identifier: Apache-2.0
#include "chaos/judge.hpp"

#include <cstdio>
#include <iterator>

namespace redlock::chaos {
namespace {

std::string describe(const HoldRecord& hold, Nanoseconds origin) {
    constexpr double ms = 1e6;
    char text[160];
    std::snprintf(text, sizeof text, "client %zu, thread %zu, %s, token %llu, %.3f to %.3f ms",
                  hold.worker / threads_per_client, hold.worker % threads_per_client,
                  hold.access == Access::read ? "reader" : "writer",
                  static_cast<unsigned long long>(hold.token), static_cast<double>(hold.from - origin) / ms,
                  static_cast<double>(hold.until - origin) / ms);
    return text;
}

bool writes(const HoldRecord& hold) { return hold.access == Access::write; }

}  // namespace

void Judge::add(const HoldRecord& record) {
    Holds& holds = holds_.at(record.resource);
    const auto [place, is_new] = holds.emplace(std::pair{record.from, record.id}, record);
    if (!is_new) return;  // a hold is reported twice if its process was killed just after reporting it
    ++judged_;
    // If no permit is held twice, only this one can take the pool over its limit.
    if (record.resource == surplus_permit) note("a permit too many", record);
    // The nearest writer on each side has been compared with the holds beyond it.
    for (auto earlier = std::make_reverse_iterator(place); earlier != holds.rend(); ++earlier) {
        if (writes(record) || writes(earlier->second)) compare(earlier->second, record);
        if (writes(earlier->second)) break;
    }
    for (auto later = std::next(place); later != holds.end(); ++later) {
        if (writes(record) || writes(later->second)) compare(record, later->second);
        if (writes(later->second)) break;
    }
}

void Judge::compare(const HoldRecord& first, const HoldRecord& second) {
    const bool both_write = writes(first) && writes(second);
    if (second.from < first.until) {
        const char* const twice =
            first.resource < ordinary_count ? "two holders at once" : "a permit held twice";
        note(both_write ? twice : "a reader beside a writer", first, &second);
    } else if (second.from < first.kept_until) {
        note("a holder before the end of at_least", first, &second);
    }
    if (second.token < first.token) note("fencing tokens out of order", first, &second);
    // Two writers have the same token if the lock was handed over.
    if (second.token == first.token && !both_write)
        note("a reader has a writer's fencing token", first, &second);
}

void Judge::note(const std::string& what, const HoldRecord& first, const HoldRecord* second) {
    constexpr std::size_t enough = 10;  // of each kind, so that one kind does not hide the others
    if (++counts_[what] > enough) return;
    violations_.push_back(what + ", resource " + std::to_string(first.resource) + ": " +
                          describe(first, first.from));
    if (second != nullptr) violations_.back() += "; and " + describe(*second, first.from);
}

std::size_t Judge::violation_count() const {
    std::size_t sum = 0;
    for (const auto& [what, count] : counts_) sum += count;
    return sum;
}

void Judge::forget_before(Nanoseconds time) {
    for (Holds& holds : holds_) {
        // Keep the last hold, to compare the next token with it.
        while (holds.size() > 1 && holds.begin()->second.until < time) holds.erase(holds.begin());
    }
}

}  // namespace redlock::chaos
