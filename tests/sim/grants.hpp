// SPDX-License-Identifier: Apache-2.0
// Checks that no call was refused, delayed or overtaken without need.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "redlock/detail/base/times.hpp"
#include "sim/history.hpp"
#include "sim/plan.hpp"

namespace redlock::sim {

class Grants {
   public:
    struct Record {
        Plan::Call call;
        std::size_t number = 0;  ///< in the order of arrival
        Instant began{0};
        Instant ended{0};
        Instant released{0};  ///< when it began to unlock, or failed
        std::optional<errc> failure{};
        std::size_t permit = 0;

        [[nodiscard]] bool waits() const noexcept { return call.wait.count() > 0; }
        [[nodiscard]] bool waits_at(Instant time) const noexcept { return began <= time && time <= ended; }
        [[nodiscard]] bool queues_with(const Record& other) const noexcept {
            return waits() && other.waits() && call.client == other.call.client;
        }
        [[nodiscard]] bool excludes(const Record& other) const noexcept {
            return !call.reads || !other.call.reads;
        }
    };

    Grants(const Plan& plan, History& history) : plan_{plan}, history_{history} {}

    [[nodiscard]] Record& begin(const Plan::Call& call, Instant now) {
        return records_.emplace_back(Record{call, records_.size(), now});
    }

    /// Call it when all calls have ended.
    void check() const {
        for (const Record& record : records_) {
            if (record.failure) check_reason(record);
            if (record.failure) check_need(record);
            if (record.failure && record.waits()) check_whole_wait(record);
            if (record.waits()) check_idle_time(record);
            if (record.waits()) check_order(record);
        }
    }

   private:
    using Span = Plan::Outage;

    [[nodiscard]] Instant trips(int count) const { return count * plan_.longest_round_trip(); }

    /// After this, a call may have too little time left to let rivals go first and then make an attempt.
    [[nodiscard]] Instant has_time_until(const Record& record) const {
        return record.began + record.call.wait - trips(12);
    }

    /// Returns the outage, and the delay of a retry after it. A refused release is also repeated after a
    /// delay.
    [[nodiscard]] Span outage() const {
        if (plan_.outages.empty()) return {Instant{-1}, Instant{-1}};
        const Span& outage = plan_.outages.front();
        const milliseconds repeat =
            plan_.has(Fault::Kind::refuse) ? plan_.options.reconnect_max : milliseconds{0};
        return {outage.start, outage.end + repeat + plan_.options.retry.cap + trips(4)};
    }

    [[nodiscard]] std::optional<Excuse> outage_during(const Record& record) const {
        return given(record.began <= outage().end && record.ended >= outage().start, Excuse::outage);
    }

    void report(Property property, const Record& record, const std::string& what,
                std::optional<Excuse> excuse = {}) const {
        history_.report_unless(excuse, property,
                               "the call of client " + std::to_string(record.call.client) + " from " +
                                   in_ms(record.began) + " to " + in_ms(record.ended) + " " + what);
    }

    [[nodiscard]] static std::string in_ms(Instant time) {
        return detail::in_ms(std::chrono::duration_cast<std::chrono::microseconds>(time));
    }

    void check_reason(const Record& record) const {
        if (record.failure != errc::contended)
            report(Property::true_reason, record, "says " + std::string{to_string(*record.failure)},
                   outage_during(record));
    }

    /// A call must succeed if there is enough for it and all others of its time. Processes do not know which
    /// permits the others ask for, so between them that takes twice as many.
    void check_need(const Record& record) const {
        const auto is_rival = [&](const Record& other) {
            return &other != &record && other.excludes(record) && other.began <= record.ended &&
                   other.released + trips(2) >= record.began;
        };
        const auto rivals =
            static_cast<std::size_t>(std::count_if(records_.begin(), records_.end(), is_rival));
        const std::size_t supply = std::max<std::size_t>(record.call.permits, 1);
        if (rivals * (plan_.client_count > 1 ? 2 : 1) >= supply) return;
        report(record.waits() ? Property::never_worse : Property::granted, record, "failed without need",
               outage_during(record));
    }

    /// A call gives up once the time for two attempts is left. With an arbiter and a commit, an attempt
    /// takes three round trips, or as long as a stall. Under overload, a call also gives up if it is the turn
    /// of other processes, which get the time of four attempts. Each of the two has a millisecond for its
    /// timer.
    void check_whole_wait(const Record& record) const {
        const bool is_overloaded = std::any_of(records_.begin(), records_.end(), [&](const Record& other) {
            return other.failure && &other != &record && other.ended <= record.ended;
        });
        const Instant early = record.began + record.call.wait - record.ended;
        if (early <= (is_overloaded ? trips(18) + milliseconds{2} : trips(6) + milliseconds{1})) return;
        report(Property::whole_wait, record, "gave up " + in_ms(early) + " early",
               given(follows_stall(record), Excuse::slow_attempt));
    }

    /// Returns true if the call has met a stall, or shares a local queue that has not been empty since.
    [[nodiscard]] bool follows_stall(const Record& record) const {
        if (!plan_.has(Fault::Kind::hang) || plan_.outages.empty() || record.ended < outage().start)
            return false;
        Instant until = outage().end;
        for (const Record& other : records_) {
            if (other.call.client == record.call.client && other.began <= until)
                until = std::max(until, other.released + trips(2));
        }
        return record.began <= until;
    }

    /// Between processes, a grant may need a subscription, a split vote and a first retry.
    void check_idle_time(const Record& record) const {
        Instant longest = trips(plan_.client_count > 1 ? 24 : 12);
        if (plan_.client_count > 1) longest += 2 * plan_.options.retry.base;
        if (plan_.options.poll_share > 0) longest += milliseconds{50};
        for (std::size_t permit = 0; permit < std::max<std::size_t>(record.call.permits, 1); ++permit) {
            const Instant idle = longest_idle_time(record, permit);
            if (idle <= longest) continue;
            report(Property::granted, record,
                   "waited " + in_ms(idle) + " for the free resource " + std::to_string(permit));
        }
    }

    /// For a reader, a resource is not free while a writer waits.
    [[nodiscard]] Instant longest_idle_time(const Record& record, std::size_t permit) const {
        std::vector<Span> busy{outage()};
        for (const Record& other : records_) {
            if (&other == &record || !other.excludes(record)) continue;
            if (record.call.reads) busy.push_back({other.began, other.released});
            if (!other.failure && other.permit == permit) busy.push_back({other.ended, other.released});
        }
        std::sort(busy.begin(), busy.end(), [](const Span& a, const Span& b) { return a.start < b.start; });
        const Instant end = std::min(record.ended, has_time_until(record));
        Instant since = record.began;
        Instant longest{0};
        for (const Span& span : busy) {
            longest = std::max(longest, std::min(span.start, end) - since);
            since = std::max(since, span.end);
        }
        return std::max(longest, end - since);
    }

    /// Within a process, only one phase of the other kind may overtake a reader or a writer. But if a reader
    /// of another process finds the resource free, the nodes call the writer, and that keeps all readers out.
    void check_order(const Record& record) const {
        const auto reads_elsewhere = [&](const Record& other) {
            return record.call.reads && other.call.reads && other.call.client != record.call.client &&
                   other.began <= record.ended && other.released + trips(2) >= record.began;
        };
        const auto excuse =
            std::ranges::any_of(records_, reads_elsewhere) ? Excuse::reader_elsewhere : outage_during(record);
        const Instant end = std::min(record.ended, has_time_until(record));
        Instant first_grant = never;
        for (const Record& later : records_) {
            if (later.number <= record.number || !later.queues_with(record)) continue;
            if (later.call.reads == record.call.reads || later.failure || later.ended >= end) continue;
            if (!may_be_in_phase(later))
                report(Property::order, later, "overtook the one from " + in_ms(record.began), excuse);
            if (later.began > first_grant)
                report(Property::order, later,
                       "overtook the one from " + in_ms(record.began) + " in a second phase", excuse);
            first_grant = std::min(first_grant, later.ended);
        }
    }

    /// Returns true if a grant of its kind may have begun a phase while the call waited.
    [[nodiscard]] bool may_be_in_phase(const Record& record) const {
        return std::any_of(records_.begin(), records_.end(), [&](const Record& first) {
            return !first.failure && first.queues_with(record) && first.call.reads == record.call.reads &&
                   record.waits_at(first.ended) && may_begin_phase(first);
        });
    }

    /// Returns true if too many wait for strict order, or their waits would run out in it.
    [[nodiscard]] bool may_begin_phase(const Record& granted) const {
        constexpr int strict_order_max = 8;
        int readers = 0;
        int writers = 0;
        for (const Record& other : records_) {
            if (other.queues_with(granted) && other.waits_at(granted.ended))
                ++(other.call.reads ? readers : writers);
        }
        return readers + writers > strict_order_max ||
               trips(4 * std::min(readers, writers)) > granted.call.wait / 2;
    }

    const Plan& plan_;
    History& history_;
    std::deque<Record> records_;  ///< in the order in which they began
};

}  // namespace redlock::sim
