// SPDX-License-Identifier: Apache-2.0
// Formats events as log lines. Included at the end of observer.hpp.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <initializer_list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/api/combined_observer.hpp"
#include "redlock/detail/api/result.hpp"
#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/inline.hpp"
#include "redlock/detail/base/times.hpp"
#include "redlock/detail/protocol/votes.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

namespace detail {

class LogObserver : public Observer {
   public:
    using Log = std::function<void(Level, std::string_view)>;

    LogObserver(Log log, Level least) : log_{std::move(log)}, least_{least} {}

    [[nodiscard]] bool wants_routine() const noexcept override { return least_ == Level::debug; }

    void on_attempt(const AttemptEvent& event) override {
        if (least_ > Level::debug) return;
        if (!event.failure) {
            return write(Level::debug, {"an attempt for ", in_quotes(event.resources), " was granted in ",
                                        in_ms_or_seconds(event.took)});
        }
        const Failure failure{*event.failure, in_quotes(event.resources), event.nodes};
        write(Level::debug, {"an attempt failed in ", in_ms_or_seconds(event.took), ": ", failure.message()});
    }
    void on_late_vote(const LateVoteEvent& event) override {
        const NodeReport& node = event.node;
        write(Level::debug, {node.endpoint, " answered late: ", to_string(node.vote), " after ",
                             in_ms_or_seconds(node.latency)});
    }
    void on_waiting(const WaitingEvent& event) override {
        write(Level::debug, {"must wait for ", in_quotes(event.resources)});
    }
    void on_notified(const NotifiedEvent& event) override {
        write(Level::debug, {"notified of a release of ", in_quotes(event.resources)});
    }
    void on_acquired(const AcquiredEvent& event) override {
        if (least_ > Level::debug) return;
        using Way = AcquiredEvent::Way;
        const std::string_view how = event.way == Way::granted   ? "acquired "
                                     : event.way == Way::adopted ? "adopted "
                                     : event.way == Way::joined  ? "joined the readers of "
                                                                 : "received ";
        const std::string token =
            event.fencing_token == 0 ? "" : joined({", fencing token ", event.fencing_token});
        write(Level::debug, {how, in_quotes(event.resources),
                             event.is_shared && event.way != Way::joined ? " for reading" : "", " after ",
                             in_ms_or_seconds(event.took), token});
    }
    void on_not_acquired(const NotAcquiredEvent& event) override {
        const errc code = event.failure.code();
        const bool is_usual = code == errc::contended || code == errc::cancelled;
        const Level level = is_usual ? Level::debug : Level::error;
        if (!is_due(level, {event.at, "failed to lock", code, event.failure.nodes()})) return;
        write(level, {"failed to lock after ", in_ms_or_seconds(event.took), ": ", event.failure.message()});
    }
    void on_extended(const ExtendedEvent& event) override {
        const std::string_view what = event.is_renewal ? "renewal" : "extension";
        if (!event.failure) {
            return write(Level::debug, {what, " of ", in_quotes(event.resources), ": valid for ",
                                        in_ms_or_seconds(event.remaining), " more"});
        }
        // A renewal goes on. If that does not help, on_renewal_late() and on_lost() follow.
        const Level level = event.is_renewal ? Level::info : Level::warning;
        if (!is_due(level, {event.at, "an extension failed", event.failure, event.nodes})) return;
        write(level, {what, " of ", in_quotes(event.resources), " failed: ", to_string(*event.failure), "; ",
                      in_ms_or_seconds(event.remaining), " left", votes_in_words(event.nodes)});
    }
    void on_shared(const SharedEvent& event) override {
        write(Level::debug, {"shared ", in_quotes(event.resources), " after ", in_ms_or_seconds(event.took)});
    }
    void on_reclaimed(const ReclaimedEvent& event) override {
        write(Level::info, {"reclaimed ", in_quotes(event.resources), ", which Redis had forgotten"});
    }
    void on_renewal_late(const RenewalLateEvent& event) override {
        if (!is_due(Level::warning, {event.at, "a renewal was late", std::nullopt, {}})) return;
        write(Level::warning, {"the renewal of ", in_quotes(event.resources), " is late: ",
                               in_ms_or_seconds(event.remaining), " left; fix: ", renewal_remedy});
    }
    void on_lost(const LostEvent& event) override {
        const auto [cause, remedy] = words_for(event);
        write(event.reason == LostEvent::Reason::renew_limit ? Level::warning : Level::error,
              {"lost ", in_quotes(event.resources), " after ", in_ms_or_seconds(event.held_for), ": ", cause,
               event.nodes.empty() ? "" : "; the last request got", votes_in_words(event.nodes),
               "; fix: ", remedy});
    }
    void on_released(const ReleasedEvent& event) override {
        if (!event.failure && least_ > Level::debug) return;
        using Way = ReleasedEvent::Way;
        const std::string_view how = event.way == Way::unlocked    ? "unlocked "
                                     : event.way == Way::passed_on ? "passed on "
                                                                   : "handed over ";
        std::size_t without_key = 0;
        std::size_t slow = 0;  // if one of these never answers, it gets a warning of its own
        for (const NodeReport& node : event.nodes) {
            if (node.vote == Vote::granted || node.vote == Vote::denied) ++without_key;
            if (node.vote == Vote::timeout || node.vote == Vote::pending) ++slow;
        }
        const std::size_t quorum = quorum_of(event.nodes.size());
        const bool is_free = !event.failure || without_key >= quorum;
        const Level if_doubtful = without_key + slow >= quorum ? Level::info : Level::warning;
        const Level level = is_free ? Level::debug : if_doubtful;
        if (!is_due(level, {event.at, "a release was not confirmed", event.failure, event.nodes})) return;
        write(level, {how, in_quotes(event.resources), " after ", in_ms_or_seconds(event.held_for),
                      is_free ? "" : "; that is not confirmed, so it may last until its ttl ends",
                      votes_in_words(event.nodes)});
    }
    void on_not_covered(const NotCoveredEvent& event) override {
        write(Level::warning, {"the will does not cover ", in_quotes(event.resources), " and locks like it: ",
                               event.reason == NotCoveredEvent::Reason::name_too_long
                                   ? "use names of at most 360 bytes"
                                   : "it is full, so raise WillOptions::capacity"});
    }
    void on_will(const WillEvent& event) override {
        switch (event.kind) {
            case WillEvent::Kind::missing:
                return write(Level::warning, {"the will covers no lock until it has a file: ", event.detail});
            case WillEvent::Kind::restored:
                return write(Level::warning,
                             {"the will in '", event.path, "' was gone, and is back with all locks"});
            case WillEvent::Kind::other_boot:
                return write(Level::warning, {"the will '", event.path,
                                              "' has another boot ID, so it frees nothing: removed"});
            case WillEvent::Kind::other_user:
                return write(Level::info, {"the will '", event.path, "' belongs to another user: skipped"});
        }
    }

    void on_node_health(const NodeHealthEvent& event) override {
        if (event.state == Health::healthy) {
            return write(event.before == Health::healthy ? Level::info : Level::warning,
                         {event.endpoint, words_for(event.before).end});
        }
        write(Level::warning, {event.endpoint, words_for(event.state).beginning, event.detail,
                               event.remedy.empty() ? "" : "; fix: ", event.remedy});
    }
    void on_misuse(const MisuseEvent& event) override { write(Level::warning, {event.detail}); }
    void on_node_unsafe(const UnsafeNodeEvent& event) override {
        write(Level::warning, {"with the quarantine off, which is fine for tests, ", event.endpoint,
                               " may grant a lock twice: ", event.detail});
    }
    void on_clock_jumped(const ClockJumpedEvent& event) override {
        write(Level::warning, {event.endpoint, ": ", event.detail,
                               "; fix: run NTP wherever Redis runs, and let it slew the clock"});
    }
    void on_clock_offset(const ClockOffsetEvent& event) override { write(Level::warning, {event.detail}); }
    void on_other_list(const OtherListEvent& event) override {
        write(event.allows_two_holders ? Level::error : Level::warning, {event.endpoint, ": ", event.detail});
    }
    void on_missed(const MissedEvent& event) override {
        write(Level::warning, {event.count, " events were dropped: the log is too slow"});
    }

   protected:
    /// What an outage causes once for each call or lock.
    struct Setback {
        std::chrono::steady_clock::time_point at;
        std::string_view what;  ///< a literal, which "5 more times" can follow
        std::optional<errc> code;
        const std::vector<NodeReport>& nodes;
    };

    /// Returns false to leave out the line for a setback.
    [[nodiscard]] virtual bool admits(Level /*level*/, const Setback& /*setback*/) { return true; }

    void write(Level level, std::initializer_list<Part> parts) {
        if (level < least_) return;
        const std::string text = printable(joined(parts));
        const std::lock_guard lock{mutex_.get()};
        log_(level, text);
    }

   private:
    using Health = NodeHealthEvent::State;
    struct Words {
        std::string_view beginning;
        std::string_view end;
    };

    static constexpr const char* renewal_remedy =
        "check Redis, its load, its disk if it has appendonly on, and the network; or raise the ttl";

    [[nodiscard]] static Words words_for(Health state) noexcept {
        switch (state) {
            case Health::healthy: break;
            case Health::down: return {" is down: ", " is up again"};
            case Health::hung: return {" hangs: ", " answers again"};
            case Health::refusing: return {" refuses: ", " accepts requests again"};
            case Health::quarantined:
                return {" grants no new lock: ", " grants locks: its quarantine is over"};
        }
        return {"", " is up"};
    }

    /// Returns the cause and the remedy.
    [[nodiscard]] static std::pair<const char*, const char*> words_for(const LostEvent& event) noexcept {
        if (event.reason == LostEvent::Reason::revoked)
            return {"Redis no longer has it", "look for deletions, and for a restart from an old snapshot"};
        if (event.reason == LostEvent::Reason::unconfirmed) {
            return {"Redis has not confirmed it for the time of the quarantine",
                    "check Redis, its disk if it has appendonly on, and the network; or raise the quarantine "
                    "in all clients"};
        }
        if (event.reason == LostEvent::Reason::renew_limit) {
            return {"it was renewed up to its renew_limit",
                    "find out why the work took so long, or raise that limit; if a leader has outlasted its "
                    "term, raise its stop_time"};
        }
        if (!event.nodes.empty()) return {"it expired", renewal_remedy};
        return {"it expired",
                "renew it, or raise the ttl; if you do renew it, look for a pause of the process"};
    }

    [[nodiscard]] bool is_due(Level level, const Setback& setback) {
        return level >= least_ && admits(level, setback);
    }

    const Log log_;
    const Level least_;
    PerProcess<std::mutex> mutex_;
};

}  // namespace detail

REDLOCK_INLINE std::shared_ptr<Observer> log_to(std::function<void(Level, std::string_view)> log,
                                                Level least) {
    return std::make_shared<detail::LogObserver>(std::move(log), least);
}

REDLOCK_INLINE std::shared_ptr<Observer> combine_observers(std::vector<std::shared_ptr<Observer>> observers) {
    return std::make_shared<detail::CombinedObserver>(std::move(observers));
}

}}  // namespace redlock
