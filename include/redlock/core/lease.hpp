// SPDX-License-Identifier: Apache-2.0
// The fact of holding: resources, token, fencing tokens, and until when.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <mutex>
#include <optional>
#include <stop_token>
#include <utility>
#include <vector>

#include "redlock/core/claim.hpp"
#include "redlock/core/numbers.hpp"
#include "redlock/core/quorum.hpp"
#include "redlock/core/round.hpp"
#include "redlock/events.hpp"
#include "redlock/observe/event_queue.hpp"
#include "redlock/options.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/support/timers.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// How the holder's right stands. Only `held` may still act, and only before valid_until.
enum class LeaseState : std::uint8_t { held, lost, released };

/// What became of the beginning of an extension.
enum class ExtensionStart : std::uint8_t {
    begun,     ///< it is the one under way, until it is ended
    busy,      ///< another one is under way
    needless,  ///< the lease lasts long enough already
    over,      ///< it is not held any more
};

/// Whose turn it is to extend a lease.
enum class ExtensionTurn : std::uint8_t {
    free,     ///< no extension is under way, and none waits
    taken,    ///< one is under way
    offered,  ///< one has ended, and the first of the queue may begin; the driver sees to it before all else
};

/// One call to extend.
template <class TimePoint>
struct Extension {
    std::optional<std::chrono::milliseconds> wanted;  ///< none: what a renewal gives when its turn comes
    TimePoint asked{};                                ///< when the call came
    TimePoint latest{};                               ///< when it must be over
    Ref<Suspended<TimePoint>> in_queue{};             ///< null: it did not have to wait for its turn

    // Once it has begun.
    std::chrono::milliseconds ttl{};
    TimePoint started{};
    TimePoint end{};         ///< the end of the validity, if a quorum confirms it
    TimePoint until{};       ///< the end of the validity meanwhile
    bool is_sooner = false;  ///< it may make the lease shorter
};

/// Thread-safe, but for the queue of extensions: the holder's threads, the driver and the renewer use it.
///
/// Extensions run one after another (R33). Nobody knows which of two at once a node runs last, so neither
/// could promise that the lease lasts what was asked. An extension that finds another under way waits in a
/// queue, which belongs to the driver of the moment; so does the end of every extension.
template <class TimePoint>
class Lease : public TimerEntry<TimePoint> {
   public:
    using RoundPtr = Ref<Round<TimePoint>>;
    using VotesPtr = Ref<const Votes>;
    using SuspendedPtr = Ref<Suspended<TimePoint>>;

    /// What the renewer asks for, and the latest end of the validity.
    struct Renewal {
        std::chrono::milliseconds ttl;
        TimePoint limit;
    };

    static constexpr std::int64_t any_number = std::numeric_limits<std::int64_t>::max();

    Lease(Ref<const Claim> what, Token proof, Numbers fencing_tokens, const RoundPtr& acquire_round,
          TimePoint acquired, TimePoint until, std::int64_t passes = 0, Ref<EventQueue> observed = nullptr)
        : claim{std::move(what)},
          token{std::move(proof)},
          fences{std::move(fencing_tokens)},
          passes_left{passes},
          votes{acquire_round ? acquire_round->votes : nullptr},
          keys{acquire_round ? acquire_round->keys : nullptr},
          granted_at{acquired},
          acquired_at{acquired},
          events{std::move(observed)},
          valid_until_{until} {
        if (events) held_entry_ = events->add_held();
    }

    /// What the holder before has passed on, see pass_on().
    Lease(const Lease& before, TimePoint now)
        : claim{before.claim},
          token{before.token},
          fences{before.fences},
          passes_left{before.passes_left - 1},
          votes{before.votes},
          keys{before.keys},
          granted_at{before.granted_at},
          acquired_at{now},
          events{before.events},
          valid_until_{before.valid_until_},
          last_extension_{before.last_extension_} {
        if (events) held_entry_ = events->add_held();
    }
    Lease(const Lease&) = delete;
    Lease& operator=(const Lease&) = delete;
    ~Lease() override { set_state(LeaseState::released); }

    const Ref<const Claim> claim;
    const Token token;
    /// Per resource the last of the fencing numbers that were taken of it, which is in the counters; empty
    /// without fencing.
    const Numbers fences;
    /// How often it may be passed on, each time with the next of these numbers.
    const std::int64_t passes_left;
    const VotesPtr votes;  ///< on the acquisition; late votes are still added
    const Ref<KeyRecords<TimePoint>> keys;
    const TimePoint granted_at;   ///< by the nodes: before the first byte was sent
    const TimePoint acquired_at;  ///< by its holder
    /// Whether its holder got it from another one of this process.
    [[nodiscard]] bool was_passed_on() const { return (acquired_at - granted_at).count() != 0; }

    const Ref<EventQueue> events;  ///< null: there is no observer

    std::optional<Renewal> renewal;               ///< set before the renewer has the lease
    std::atomic<bool> has_failed_renewal{false};  ///< the last one
    bool is_asynchronous = false;                 ///< constant: its Lock's destructor does not wait

    // The renewer's, under its mutex, as is the timer: when the lease is due.
    bool is_renewing = false;
    bool is_late = false;  ///< its renewal is, and the observer knows

    /// The holder's own number of a resource.
    [[nodiscard]] std::uint64_t fencing_token(std::size_t resource) const noexcept {
        return fences.empty() ? 0 : static_cast<std::uint64_t>(fences[resource] - passes_left);
    }

    [[nodiscard]] LeaseState state() const {
        const std::lock_guard lock{mutex_};
        return state_;
    }

    [[nodiscard]] TimePoint valid_until() const {
        const std::lock_guard lock{mutex_};
        return valid_until_;
    }

    /// What is left of the validity; zero or less: it is over, or the lease is not held any more.
    [[nodiscard]] std::chrono::nanoseconds remaining(TimePoint now) const {
        const std::lock_guard lock{mutex_};
        return state_ == LeaseState::held ? -(now - valid_until_) : std::chrono::nanoseconds{0};
    }

    /// The ttl of a renewal at that time, so that the validity ends by the limit; none: it would gain
    /// nothing.
    [[nodiscard]] std::optional<std::chrono::milliseconds> renewal_ttl(TimePoint when,
                                                                       const Options& options) const {
        const std::lock_guard lock{mutex_};
        return gainful_ttl(when, options);
    }

    /// Before an extension is sent, and again when it has waited for its turn. Where the new end comes before
    /// the present one, that is lowered at once, since the request may run and its reply be lost.
    [[nodiscard]] ExtensionStart begin_extension(Extension<TimePoint>& extension, TimePoint now,
                                                 const Options& options) {
        const std::lock_guard lock{mutex_};
        if (state_ != LeaseState::held || (now - valid_until_).count() >= 0) return ExtensionStart::over;
        const bool is_its_turn = turn_ == (extension.in_queue ? ExtensionTurn::offered : ExtensionTurn::free);
        if (!is_its_turn || (now - extension.latest).count() >= 0) return ExtensionStart::busy;
        const auto ttl = extension.wanted ? extension.wanted : gainful_ttl(now, options);
        if (!ttl) return ExtensionStart::needless;
        const std::chrono::nanoseconds validity = *ttl - drift_of(*ttl, options);
        const TimePoint end = now + validity;
        if (extension.in_queue && is_served(extension.asked, extension.asked + validity, end)) {
            return ExtensionStart::needless;
        }
        turn_ = ExtensionTurn::taken;
        extension.ttl = *ttl;
        extension.started = now;
        extension.end = end;
        extension.is_sooner = !(valid_until_ < end);
        was_shortened_ = was_shortened_ || extension.is_sooner;
        valid_until_ = std::min(valid_until_, extension.end);
        extension.until = valid_until_;
        return ExtensionStart::begun;
    }

    /// After its round, in a driver's turn; next_extension() must follow. True: the lease now lasts until the
    /// extension's end.
    bool end_extension(const Extension<TimePoint>& extension, bool carried, TimePoint now) {
        const std::lock_guard lock{mutex_};
        turn_ = ExtensionTurn::offered;
        if (!carried || state_ != LeaseState::held || (now - valid_until_).count() >= 0) return false;
        valid_until_ = std::max(valid_until_, extension.end);
        confirmed_from_ = extension.started;
        return true;
    }

    /// Memory ran out before it was sent. The extensions in the queue wait until their time is over.
    void abandon_extension() noexcept {
        const std::lock_guard lock{mutex_};
        turn_ = ExtensionTurn::free;
    }

    // ---- the queue of extensions; in a driver's turn only -------------------------------------------

    void enqueue(const SuspendedPtr& extension) { extensions_.push_back(extension); }

    /// The one to resume: after an extension has ended, and again where the one that was resumed has not
    /// begun. Null: one is under way, or none waits.
    [[nodiscard]] SuspendedPtr next_extension() {
        const std::lock_guard lock{mutex_};
        if (turn_ != ExtensionTurn::offered) return nullptr;
        if (extensions_.empty()) {
            turn_ = ExtensionTurn::free;
            return nullptr;
        }
        SuspendedPtr next = std::move(extensions_.front());
        extensions_.erase(extensions_.begin());
        return next;
    }

    // ---- the end -----------------------------------------------------------------------------------

    /// From here on nothing extends it. Returns how it stood; only the first caller sees `held`.
    LeaseState begin_release(TimePoint now) {
        const std::lock_guard lock{mutex_};
        return end_hold(now);
    }

    /// The same, to pass it on to another call of this process: the keys stay, and are another's from then
    /// on. Null: it has to be released. The next holder gets as good as what it asked for, and no more. An
    /// extension that may still run on a node must not change what it has.
    [[nodiscard]] Ref<Lease> pass_on(std::chrono::milliseconds asked_for, TimePoint now,
                                     const Options& options) {
        const std::lock_guard lock{mutex_};
        const bool is_settled = turn_ == ExtensionTurn::free && !was_shortened_;
        if (state_ != LeaseState::held || !is_settled || passes_left == 0) return nullptr;
        const std::chrono::nanoseconds left = -(now - valid_until_);
        const std::chrono::nanoseconds full = validity_of(asked_for, {}, options);
        if (left > full || left < 3 * (full / 4)) return nullptr;
        auto next = make_ref<Lease>(*this, now);
        set_state(LeaseState::released);
        return next;
    }

    /// The same, to hand the lease on. Nothing: it must not be handed on. An extension that shortens may
    /// still be on its way to a node, and would shorten the lease of the next holder; only a larger fencing
    /// token in the counter stops it there.
    std::optional<LeaseState> begin_hand_over(TimePoint now) {
        const std::lock_guard lock{mutex_};
        if (state_ == LeaseState::held && was_shortened_ && fences.empty()) return std::nullopt;
        return end_hold(now);
    }

    /// Whether an extension shortened it. Then no fencing tokens are handed on, so that the next holder takes
    /// new ones.
    [[nodiscard]] bool was_shortened() const {
        const std::lock_guard lock{mutex_};
        return was_shortened_;
    }

    /// While it is locked no release begins. Not locked: the lease is not held.
    [[nodiscard]] std::unique_lock<std::mutex> lock_if_held() {
        std::unique_lock lock{mutex_};
        if (state_ != LeaseState::held) lock.unlock();
        return lock;
    }

    /// Whether its holder has lost it: its validity is over, or the nodes have taken it away. The renewer,
    /// where it has the lease, triggers lost().
    bool lose(TimePoint now) {
        const std::lock_guard lock{mutex_};
        if (state_ == LeaseState::held && (now - valid_until_).count() >= 0) set_state(LeaseState::lost);
        return state_ == LeaseState::lost;
    }

    /// A quorum of the nodes says that it is not ours any more; the renewer triggers lost().
    void revoke() {
        const std::lock_guard lock{mutex_};
        if (state_ != LeaseState::held) return;
        set_state(LeaseState::lost);
        was_revoked_ = true;
    }
    [[nodiscard]] bool was_revoked() const {
        const std::lock_guard lock{mutex_};
        return was_revoked_;
    }

    /// The first call passes `report` the reason of the loss, with the mutex held: a second thread that
    /// notices the loss cannot queue its later events before this one.
    template <class Report>
    void report_loss(const Options& options, const Report& report) {
        const std::lock_guard lock{mutex_};
        if (std::exchange(is_loss_told_, true)) return;
        if (was_revoked_) return report(LostEvent::Reason::revoked);
        if (!renewal) return report(LostEvent::Reason::expired);
        // The last renewal before the limit asks for no more than is left, and gives less by the drift.
        const std::chrono::nanoseconds to_limit = -(valid_until_ - renewal->limit);
        const bool is_at_limit = to_limit <= drift_of(renewal->ttl, options) + std::chrono::milliseconds{1};
        report(is_at_limit ? LostEvent::Reason::renew_limit : LostEvent::Reason::expired);
    }

    /// Triggers lost(), with no lock of ours held: the callbacks of users may call us.
    void tell_lost() { lost_source().request_stop(); }

    /// Has no state if nobody has asked for lost().
    [[nodiscard]] std::stop_source lost_source() const {
        const std::lock_guard lock{mutex_};
        return lost_;
    }

    /// The token of lost(); its state is made when it is first asked for.
    [[nodiscard]] std::stop_token lost_token() {
        const std::lock_guard lock{mutex_};
        if (!lost_.stop_possible()) {
            lost_ = std::stop_source{};
            if (state_ == LeaseState::lost) lost_.request_stop();
        }
        return lost_.get_token();
    }

    /// Keeps the votes on an extension, which late ones are still added to; returns those on the one before.
    VotesPtr exchange_last_extension(VotesPtr extension_votes) {
        const std::lock_guard lock{mutex_};
        return std::exchange(last_extension_, std::move(extension_votes));
    }

   private:
    // The next four with the mutex held, or where nobody else has it.
    void set_state(LeaseState next) noexcept {
        if (events && state_ == LeaseState::held) events->remove_held(held_entry_);
        state_ = next;
    }

    [[nodiscard]] std::optional<std::chrono::milliseconds> gainful_ttl(TimePoint when,
                                                                       const Options& options) const {
        if (!renewal) return std::nullopt;
        const std::chrono::nanoseconds to_limit = -(when - renewal->limit);
        const auto ttl = std::chrono::duration_cast<std::chrono::milliseconds>(
            std::min<std::chrono::nanoseconds>(renewal->ttl, to_limit));
        const auto gained = ttl - drift_of(ttl, options) - (valid_until_ - when);  // by either reading
        if (gained < std::chrono::milliseconds{1}) return std::nullopt;
        return ttl;
    }

    /// Whether another extension, begun after this one was asked for, has given what it asks: where many
    /// threads extend at once, one round serves all that wait by then. Not where this one is to shorten.
    [[nodiscard]] bool is_served(TimePoint asked, TimePoint least, TimePoint most) const {
        return confirmed_from_ && !(*confirmed_from_ < asked) && !(valid_until_ < least) &&
               !(most < valid_until_);
    }

    LeaseState end_hold(TimePoint now) {
        const bool is_over = (now - valid_until_).count() >= 0;
        const LeaseState before = state_;
        set_state(LeaseState::released);
        return before == LeaseState::held && is_over ? LeaseState::lost : before;
    }

    mutable std::mutex mutex_;
    EventQueue::HeldEntry held_entry_{};
    LeaseState state_ = LeaseState::held;
    TimePoint valid_until_;
    bool was_shortened_ = false;
    bool was_revoked_ = false;
    bool is_loss_told_ = false;
    ExtensionTurn turn_ = ExtensionTurn::free;
    std::optional<TimePoint> confirmed_from_;  ///< when the last confirmed extension began
    VotesPtr last_extension_;
    std::stop_source lost_{std::nostopstate};  ///< made when it is first asked for

    std::vector<SuspendedPtr> extensions_;  ///< the driver's: those that wait for their turn; seldom any
};

}}}  // namespace redlock::detail
