// SPDX-License-Identifier: Apache-2.0
// Releases that a node has not confirmed, for as long as they matter (R20, R34).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "redlock/core/key_records.hpp"
#include "redlock/core/round.hpp"
#include "redlock/nodes/request_queue.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/support/timers.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// The pending releases of one node, and when they are sent again.
///
/// A release is urgent, worth a connection, while the node may have its keys. After that it is kept only
/// where its acquire may yet run, on a connection that no other has replaced: it then goes out with the next
/// one.
template <class TimePoint>
class PendingReleases {
   public:
    using RoundPtr = Ref<Round<TimePoint>>;

    [[nodiscard]] bool empty() const noexcept { return urgent_.empty() && kept_.empty(); }
    [[nodiscard]] Load load() const noexcept { return urgent_load_ + kept_.releases(); }
    [[nodiscard]] bool are_urgent() const noexcept { return !urgent_.empty(); }

    /// None is forgotten while it matters: there are no more than locks that the node was sent.
    void add(RoundPtr release, TimePoint deadline) {
        urgent_load_ = urgent_load_ + Load{1, release->command.bytes().size()};
        urgent_.add(make_ref<Urgent>(std::move(release), deadline));
    }

    /// Takes any of them out, by chance, since some may be refused for ever. Not of none.
    [[nodiscard]] RoundPtr take() {
        if (urgent_.empty()) return kept_.pop();
        random_ = random_ * 6364136223846793005U + 1442695040888963407U;  // D. Knuth's MMIX
        return take_urgent(urgent_.at(random_ >> 33U));
    }

    // ---- when they are sent ------------------------------------------------------------------------

    /// How many may be sent now. A node that refused one is sent one after a pause, and the others when it
    /// has taken that.
    [[nodiscard]] std::size_t sendable() const noexcept {
        if (repeat_at_) return 0;
        return pause_.count() > 0 ? std::min<std::size_t>(1, load().count) : load().count;
    }

    /// The node refused a release: the next one is sent after a pause, which is twice as long as the last.
    template <class Clock>
    void on_refused(const Clock& clock, std::chrono::nanoseconds pause_max) {
        if (empty() || repeat_at_) return;
        pause_ = std::clamp<std::chrono::nanoseconds>(2 * pause_, pause_min, std::max(pause_min, pause_max));
        repeat_at_ = clock.now() + pause_;
    }

    void on_confirmed() noexcept { pause_ = {}; }

    /// A connection came up, or ended: the pause is over.
    void on_connection_changed() noexcept { repeat_at_.reset(); }

    /// With a new link: what might have run on the one before has run by now, or never will.
    void on_link(std::size_t node, const Link<TimePoint>& link, TimePoint now) {
        auto kept = kept_.take();
        while (!kept.empty()) {
            RoundPtr release = kept.pop();
            if (const auto until = release->keys->until(node, link, now)) add(std::move(release), *until);
        }
    }

    [[nodiscard]] bool are_paused() const noexcept { return repeat_at_.has_value(); }

    /// Whether the pause ends by now, and there is something to send. Only while they are paused.
    [[nodiscard]] bool end_pause(TimePoint now) {
        if ((now - *repeat_at_).count() < 0) return false;
        repeat_at_.reset();
        return !empty();
    }

    // ---- when they end -----------------------------------------------------------------------------

    /// When to call end_pause() or expire().
    [[nodiscard]] std::optional<TimePoint> next_due() const {
        if (urgent_.empty()) return repeat_at_;
        const TimePoint expiry = urgent_.next_due();
        return repeat_at_ ? first_of(expiry, *repeat_at_) : expiry;
    }

    /// Forgets the releases whose keys have ended for certain, or keeps them where their acquire may yet run.
    void expire(std::size_t node, const Link<TimePoint>& link, TimePoint now) {
        while (const Ref<Urgent> due = urgent_.due(now)) {
            // A late answer may have told of later keys meanwhile.
            const auto end = due->release->keys ? due->release->keys->end(node, link) : std::nullopt;
            if (end && due->until < *end) due->until = *end;
            if (const std::chrono::nanoseconds left = due->until - now; left.count() > 0) {
                due->deadline = now + left;
                urgent_.update(*due);
                continue;
            }
            RoundPtr release = take_urgent(due);
            if (!release->keys || !release->keys->may_yet_run(node, link)) continue;
            kept_.push(std::move(release));
        }
    }

   private:
    static constexpr std::chrono::nanoseconds pause_min = std::chrono::milliseconds{50};

    struct Urgent : TimerEntry<TimePoint> {
        RoundPtr release;
        TimePoint until;  ///< the end of its keys
        Urgent(RoundPtr round, TimePoint end)
            : TimerEntry<TimePoint>{end}, release{std::move(round)}, until{end} {}
    };

    [[nodiscard]] RoundPtr take_urgent(const Ref<Urgent>& entry) {
        urgent_.remove(*entry);
        --urgent_load_.count;
        urgent_load_.bytes -= entry->release->command.bytes().size();
        return std::move(entry->release);
    }

    Timers<Urgent> urgent_;
    Load urgent_load_;
    RequestQueue<TimePoint> kept_;
    std::uint64_t random_ = 0;
    std::chrono::nanoseconds pause_{0};   ///< after the last refusal; 0: the node has confirmed one since
    std::optional<TimePoint> repeat_at_;  ///< the end of the pause
};

}}}  // namespace redlock::detail
