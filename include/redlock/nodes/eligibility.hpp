// SPDX-License-Identifier: Apache-2.0
// Tracks which server a node leads to, and whether the node may vote.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "redlock/nodes/transport.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/text/printable.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Computes FNV-1a, which gives the same hash in every process.
[[nodiscard]] inline std::uint64_t hash_of(std::string_view text, std::uint64_t seed = 0xcbf29ce484222325) {
    for (const char character : text) seed = (seed ^ static_cast<unsigned char>(character)) * 0x100000001b3;
    return seed;
}

/// Returns a number that identifies a server process, or 0 if it gave no run_id.
[[nodiscard]] inline std::uint64_t server_of(std::string_view run_id) noexcept {
    return run_id.empty() ? 0 : hash_of(run_id);
}

/// If two nodes lead to one server, one of them gets this instead of a vote (R24).
inline constexpr Fault same_server{Vote::refused, "it is the same server as another node"};

/// A grant does not count if the INFO that follows it fails (R25).
inline constexpr Fault role_unconfirmed{Vote::refused, "it did not confirm its role; is INFO permitted?"};

/// Returns the length of the quarantine, or 0 if there is none.
[[nodiscard]] inline std::chrono::milliseconds quarantine_of(const Options& options) noexcept {
    return options.restart_quarantine.value_or(std::chrono::milliseconds{0});
}

/// Returns true if a node must give its run_id in order to vote.
[[nodiscard]] inline bool needs_run_id(const Options& options) noexcept {
    return quarantine_of(options).count() > 0;
}

/// Why a node must not vote on an acquire (R25).
struct Quarantine {
    std::string_view reason;
    std::chrono::nanoseconds left{0};  ///< the time until it votes again; 0 if waiting does not help

    [[nodiscard]] std::string text() const {
        if (left.count() <= 0) return std::string{reason};
        constexpr std::chrono::nanoseconds tenth = std::chrono::milliseconds{100};
        const auto tenths = left / tenth + (left % tenth == std::chrono::nanoseconds{0} ? 0 : 1);
        return joined({reason, ", for ", tenths / 10, ".", tenths % 10, " s more"});
    }
};

/// Decides whether a node may vote on an acquire (R25). A node that may have forgotten locks still gets the
/// other commands.
template <class TimePoint>
class Eligibility {
   public:
    /// The first uptime that a server process reports sets the length of its quarantine; later connections do
    /// not change it. A server that has been a replica in between has a different history, and counts as a
    /// new server.
    void on_up(const NodeInfo& info, std::chrono::milliseconds quarantine, TimePoint now) {
        has_quarantine_ = quarantine.count() > 0;
        is_replaceable_ = info.history.has_value();
        const std::string history = info.history.value_or("");
        is_unknown_ = info.run_id.empty() || (is_replaceable_ && history.empty());
        reports_promotions_ = has_quarantine_ && info.promotion.has_value();
        if (info.promotion && info.run_id == run_id_) on_promotion(*info.promotion, quarantine, now);
        if (is_unknown_ || (info.run_id == run_id_ && history == history_)) return;
        // Uptime is wall-clock time: it counts only for the first server seen at this node.
        const bool is_first = run_id_.empty();
        quarantined_until_ = now + (is_first ? rest_of(quarantine, info.uptime) : quarantine);
        run_id_ = info.run_id;
        server_ = server_of(run_id_);
        history_ = history;
        promotion_ = info.promotion.value_or("");
        // With sentinels, the uptime already accounts for the time of the promotion.
        is_promoted_ = info.is_promotion_recent && !is_replaceable_;
        if (is_promoted_) quarantined_until_ = now + quarantine;
        ++quarantines_;
    }

    /// Starts a full quarantine if this promotion is new, see promotion_of().
    void on_promotion(std::string_view promotion, std::chrono::milliseconds quarantine, TimePoint now) {
        if (promotion.empty() || promotion == promotion_) return;
        promotion_ = promotion;
        is_promoted_ = true;
        quarantined_until_ = now + quarantine;
        ++quarantines_;
    }

    [[nodiscard]] bool reports_promotions() const noexcept { return reports_promotions_; }
    /// Changes whenever a quarantine may have started.
    [[nodiscard]] std::uint64_t quarantines() const noexcept { return quarantines_; }

    [[nodiscard]] const std::string& run_id() const noexcept { return run_id_; }
    /// Returns true if a failover has replaced the node's server.
    [[nodiscard]] bool is_replaced_by(const NodeInfo& info) const noexcept {
        return is_replaceable_ && !run_id_.empty() && run_id_ != info.run_id;
    }
    /// Returns true if a failover may replace the node's server.
    [[nodiscard]] bool is_replaceable() const noexcept { return is_replaceable_; }
    /// See server_of().
    [[nodiscard]] std::uint64_t server() const noexcept { return is_unknown_ ? 0 : server_; }

    /// Returns why the node must not give fencing tokens or grant an acquire, if it must not. Reads the clock
    /// only if a quarantine is configured. A quarantine ends only when every reading of the clock says so,
    /// because other clocks measure the holders' leases.
    template <class Clock>
    [[nodiscard]] std::optional<Quarantine> quarantine(const Clock& clock) const {
        if (!has_quarantine_) return std::nullopt;
        if (is_unknown_) {
            return Quarantine{"it does not say when it started; is INFO permitted?"};
        }
        const std::chrono::nanoseconds left = quarantined_until_ - clock.now();
        if (left.count() <= 0) return std::nullopt;
        if (is_promoted_) return Quarantine{"it was a replica, and may have forgotten locks", left};
        return Quarantine{is_replaceable_ ? "it became the master or restarted, and may have forgotten locks"
                                          : "it restarted, and may have forgotten locks",
                          left};
    }

   private:
    /// Returns what is left of the quarantine. The uptime is a difference of two truncated seconds, so it may
    /// be up to a second too long. It is negative if the node's clock was set back.
    [[nodiscard]] static std::chrono::nanoseconds rest_of(std::chrono::milliseconds quarantine,
                                                          std::chrono::seconds uptime) {
        using namespace std::chrono_literals;
        const auto longest = std::chrono::ceil<std::chrono::seconds>(quarantine);
        const std::chrono::seconds certain = std::clamp(uptime, 1s, longest + 1s) - 1s;
        return std::max<std::chrono::nanoseconds>(0ns, quarantine - certain);
    }

    std::string run_id_;
    std::uint64_t server_ = 0;  ///< see server_of()
    std::string history_;
    std::string promotion_;
    std::uint64_t quarantines_ = 0;
    TimePoint quarantined_until_{};
    bool has_quarantine_ = false;
    bool is_replaceable_ = false;
    bool reports_promotions_ = false;
    bool is_promoted_ = false;  ///< a promotion caused the last quarantine
    bool is_unknown_ = true;    ///< the server does not identify itself
};

}}}  // namespace redlock::detail
