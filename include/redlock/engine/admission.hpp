// SPDX-License-Identifier: Apache-2.0
// How many asynchronous calls have requests at the nodes at once.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <utility>

#include "redlock/core/suspended.hpp"
#include "redlock/options.hpp"
#include "redlock/support/ref.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Thousands of calls may begin at once. What is more than keeps the nodes busy would only wait there, beyond
/// its deadline; so it waits here, where no time counts yet. Only the driver uses it.
template <class TimePoint>
class Admission {
   public:
    using SuspendedPtr = Ref<Suspended<TimePoint>>;

    explicit Admission(const Options& options)
        : fastest_{options.node_timeout},
          largest_{options.backlog / 4},
          least_{std::min<std::uint32_t>(largest_, 128)} {}

    [[nodiscard]] bool has_waiting() const noexcept { return !holders_.empty() || !others_.empty(); }
    void wait(SuspendedPtr suspended) {
        const bool is_holder = suspended->kind == SuspendedBase::Kind::admission_of_holder;
        (is_holder ? holders_ : others_).push_back(std::move(suspended));
    }

    /// The first that waits, which enters, where there is room for it; null: there is none. Who holds a lock
    /// comes first, since others may wait for its release.
    [[nodiscard]] SuspendedPtr next() {
        SuspendedPtr holder = next_of(holders_, largest_);
        return holder ? holder : next_of(others_, most_);
    }

    /// Where calls take no longer than they would alone, nodes can have more of them: these are in transit.
    /// Where they take much longer, they wait there.
    void leave(std::chrono::nanoseconds took) noexcept {
        --count_;
        constexpr std::chrono::nanoseconds least{50'000};                        // some ask no node
        fastest_ = std::min(std::max(took, least), fastest_ + fastest_ / 1024);  // the way may change
        if (took > 4 * fastest_) {
            most_ = std::max(most_ - 1, least_);
        } else if (took < 2 * fastest_ && !others_.empty()) {
            most_ = std::min(most_ + 1, largest_);
        }
    }

    /// One that waits, which does not enter; null: there is none.
    [[nodiscard]] SuspendedPtr take() {
        if (!has_waiting()) return nullptr;
        std::deque<SuspendedPtr>& waiting = holders_.empty() ? others_ : holders_;
        SuspendedPtr last = std::move(waiting.back());
        waiting.pop_back();
        return last;
    }

   private:
    [[nodiscard]] SuspendedPtr next_of(std::deque<SuspendedPtr>& waiting, std::uint32_t most) {
        while (!waiting.empty() && waiting.front()->decided) waiting.pop_front();
        if (waiting.empty() || count_ >= most) return nullptr;
        ++count_;
        SuspendedPtr first = std::move(waiting.front());
        waiting.pop_front();
        return first;
    }

    std::chrono::nanoseconds fastest_;
    const std::uint32_t largest_;
    const std::uint32_t least_;
    std::uint32_t most_ = least_;
    std::uint32_t count_ = 0;
    std::deque<SuspendedPtr> holders_;
    std::deque<SuspendedPtr> others_;
};

}}}  // namespace redlock::detail
