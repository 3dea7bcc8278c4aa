// SPDX-License-Identifier: Apache-2.0
// The default log, which an outage does not flood.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/times.hpp"
#include "redlock/detail/protocol/votes.hpp"
#include "redlock/observer.hpp"

// It needs observer.hpp, which omits it with REDLOCK_COMPILED.
#include "redlock/detail/api/observer.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Writes the first setback with a cause at once, and then one line per period with the number of the others.
/// It forgets a cause after a period without it, and all causes when a node's fault changes or ends.
class SummingLog final : public LogObserver {
   public:
    using Clock = std::chrono::steady_clock;

    static constexpr std::chrono::seconds period{10};

    explicit SummingLog(Log log) : LogObserver{std::move(log), Level::warning} {}

    /// The status serves as a timer, because no other event may follow the last failure.
    [[nodiscard]] bool wants_status() const noexcept override { return true; }
    void on_status(const StatusEvent& event) override {
        auto& [mutex, sums] = state_.get();
        const std::lock_guard lock{mutex};
        for (auto sum = sums.begin(); sum != sums.end();) {
            const bool stays = event.at - sum->since < period || write_sum(*sum, event.at);
            sum = stays ? sum + 1 : sums.erase(sum);
        }
    }

    void on_node_health(const NodeHealthEvent& event) override {
        if (event.before != NodeHealthEvent::State::healthy) write_all(event.at);
        LogObserver::on_node_health(event);
    }

    void on_closed(const Event& event) override { write_all(event.at); }

   private:
    struct Sum {
        Level level;
        std::string_view what;
        std::optional<errc> code;
        std::string cause;
        Clock::time_point since;  ///< the last line about it
        std::size_t count = 0;
        std::vector<NodeReport> last{};
    };

    /// A forked child starts afresh, or it would report its parent's failures as its own.
    struct State {
        std::mutex mutex;
        std::vector<Sum> sums;
    };

    /// If the nodes' errors differ without end, the code alone counts as the cause.
    static constexpr std::size_t causes_max = 32;

    [[nodiscard]] bool admits(Level level, const Setback& setback) override {
        if (setback.code == errc::lost) return true;
        auto& [mutex, sums] = state_.get();
        const std::lock_guard lock{mutex};
        std::string cause = cause_of(setback.nodes);
        Sum* sum = find(sums, setback, cause);
        if (sum == nullptr && sums.size() >= causes_max) {
            cause.clear();
            sum = find(sums, setback, cause);
        }
        if (sum == nullptr) {
            sums.push_back({level, setback.what, setback.code, std::move(cause), setback.at});
            return true;
        }
        ++sum->count;
        sum->last = setback.nodes;
        return false;
    }

    [[nodiscard]] static Sum* find(std::vector<Sum>& sums, const Setback& setback,
                                   std::string_view cause) noexcept {
        for (Sum& sum : sums) {
            if (sum.what == setback.what && sum.code == setback.code && sum.cause == cause) return &sum;
        }
        return nullptr;
    }

    /// Returns what the failing nodes said, without the numbers and quoted names that vary from call to call.
    [[nodiscard]] static std::string cause_of(const std::vector<NodeReport>& nodes) {
        std::string cause;
        for (const NodeReport& node : nodes) {
            if (is_answer(node.vote) || node.vote == Vote::pending) continue;
            cause.append(node.endpoint).append(to_string(node.vote));
            for (const char c : std::string_view{node.detail}.substr(0, node.detail.find(" '"))) {
                if (c > '9') cause.push_back(c);
            }
        }
        return cause;
    }

    /// Returns false if there is nothing to write.
    bool write_sum(Sum& sum, Clock::time_point now) {
        const Clock::duration span = std::max(now - std::exchange(sum.since, now), Clock::duration{1});
        const std::size_t count = std::exchange(sum.count, 0);
        if (count == 0) return false;
        write(sum.level, {sum.what, " ", count, count == 1 ? " more time" : " more times", " within ",
                          in_seconds(span), sum.code ? ": " : "", sum.code ? to_string(*sum.code) : "",
                          sum.last.empty() ? "" : ", most recently", votes_in_words(sum.last)});
        return true;
    }

    void write_all(Clock::time_point now) {
        auto& [mutex, sums] = state_.get();
        const std::lock_guard lock{mutex};
        for (Sum& sum : sums) write_sum(sum, now);
        sums.clear();
    }

    PerProcess<State> state_;
};

}}}  // namespace redlock::detail
