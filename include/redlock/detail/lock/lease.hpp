// SPDX-License-Identifier: Apache-2.0
// One holder's state of a lock: whether it is held, and until when.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <mutex>
#include <optional>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/stop_token.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/lock/change_queue.hpp"
#include "redlock/detail/lock/grant.hpp"
#include "redlock/detail/lock/renewal_state.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/detail/protocol/reply.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

using LeasePtr = Ref<Lease>;

/// The holder may act only in state `held`, and only before valid_until().
enum class LeaseState : std::uint8_t { held, lost, released };

/// Where a lease comes from: the nodes, or another holder in this process.
enum class Origin : std::uint8_t { granted, passed_on, joined };

/// The spec and the fencing tokens that a lease has after share().
struct AsReader final : Counted {
    explicit AsReader(const LockSpec& writer) {
        auto reader = make_ref<LockSpec>(writer);
        reader->modes.assign(writer.resources.size(), '1');
        spec = std::move(reader);
    }

    LockSpecPtr spec;
    Numbers fences;
};

/// One holder's use of a Grant. The holder's threads, the driver and the renewer share it. The base class
/// belongs to the renewer.
class Lease : public RenewalState {
   public:
    static constexpr std::int64_t passes_unlimited = std::numeric_limits<std::int64_t>::max();

    /// Creates the first lease of a grant.
    Lease(LockSpecPtr what, const GrantPtr& from, std::int64_t passes = 0)
        : Lease{std::move(what), from, Origin::granted, from->granted_at, from->granted_until, passes} {}

    Lease(LockSpecPtr what, GrantPtr from, Origin how, TimePoint acquired, TimePoint until,
          std::int64_t passes = 0)
        : spec{std::move(what)},
          grant{std::move(from)},
          origin{how},
          acquired_at{acquired},
          passes_left{passes},
          valid_until_{until} {}

    // ---- constant ----------------------------------------------------------------------------------

    const LockSpecPtr spec;  ///< what the call asked for; see current_spec()
    const GrantPtr grant;
    const Origin origin;
    const TimePoint acquired_at;  ///< when this holder got the lease
    /// How many of the grant's fencing tokens are left for later holders.
    const std::int64_t passes_left;

    // ---- constant once the call has returned the lease; until then only that call uses them --------

    std::optional<TimePoint> keep_until;  ///< the end of at_least
    std::optional<Renewal> renewal;       ///< set it before the renewer has the lease
    bool is_asynchronous = false;         ///< its Lock's destructor does not wait

    // ---- any thread, unless a function says otherwise ----------------------------------------------

    [[nodiscard]] std::uint64_t fencing_token(std::size_t resource) const noexcept {
        if (grant->fences.empty()) return 0;
        return static_cast<std::uint64_t>(share_ == Share::confirmed ? shared_->fences[resource]
                                                                     : grant->fences[resource] - passes_left);
    }

    /// Returns the fencing counters as they were before any raise. A confirmed share() changes them.
    [[nodiscard]] const Numbers& current_fences() const noexcept {
        return share_ == Share::confirmed ? shared_->fences : grant->fences;
    }

    /// Returns the largest counter that the nodes may have for each resource (R52).
    [[nodiscard]] Numbers ceilings() const { return grant->ceiling.over(current_fences()); }

    /// Returns the smallest and the largest ceiling, or zeros without fencing.
    [[nodiscard]] std::pair<std::int64_t, std::int64_t> ceiling_range() const noexcept {
        const Numbers& values = current_fences();
        if (values.empty()) return {};
        const auto [lowest, highest] = std::minmax_element(values.begin(), values.end());
        const std::int64_t raised = grant->ceiling.confirmed();
        return {std::max(*lowest, raised), std::max(*highest, raised)};
    }

    /// Returns the spec with the modes that the nodes may have. The modes change when a share() begins.
    [[nodiscard]] const LockSpec& current_spec() const noexcept {
        return share_ != Share::none ? *shared_->spec : *spec;
    }

    [[nodiscard]] LeaseState state() const {
        const std::lock_guard lock{mutex_};
        return current_state();
    }

    [[nodiscard]] TimePoint valid_until() const {
        const std::lock_guard lock{mutex_};
        return valid_until_;
    }

    /// Returns the end that the keys must reach, counting a running extension and other readers. Driver only.
    [[nodiscard]] TimePoint keys_needed_until() const {
        const std::lock_guard lock{mutex_};
        const TimePoint own = extending_to_.value_or(renewing_to_.value_or(valid_until_));
        return grant->is_joinable ? last_of(own, grant->extended_until) : own;
    }

    /// Returns the validity that is left. Zero or less means that the lease has expired or is not held.
    [[nodiscard]] std::chrono::nanoseconds remaining(TimePoint now) const {
        const std::lock_guard lock{mutex_};
        return current_state() == LeaseState::held ? time_until(valid_until_, now)
                                                   : std::chrono::nanoseconds{0};
    }

    [[nodiscard]] bool is_valid_at(TimePoint now) const { return remaining(now).count() > 0; }

    /// Returns the ttl for a renewal at `when`, capped so that the validity ends by the limit. Returns
    /// nothing if a renewal would gain no time.
    [[nodiscard]] std::optional<std::chrono::milliseconds> renewal_ttl(TimePoint when,
                                                                       const Options& options) const {
        const std::lock_guard lock{mutex_};
        return useful_renewal_ttl(when, options);
    }

    /// Call this before sending an extension, and again after it has waited in the queue. If the new end is
    /// earlier than the current one, the validity shrinks at once, because the request may run and its reply
    /// may be lost.
    [[nodiscard]] ChangeStart begin_extension(Extension& extension, TimePoint now, const Options& options) {
        const std::lock_guard lock{mutex_};
        if (!is_valid(now)) return ChangeStart::over;
        if (!changes_.is_next(extension.change, now)) return ChangeStart::busy;
        const auto ttl = extension.requested_ttl ? extension.requested_ttl : useful_renewal_ttl(now, options);
        if (!ttl) return ChangeStart::needless;
        const std::chrono::nanoseconds validity = *ttl - drift_of(*ttl, options);
        const TimePoint end = now + validity;
        if (extension.change.in_queue &&
            is_served(extension.requested_at, extension.requested_at + validity, end)) {
            return ChangeStart::needless;
        }
        changes_.enter();
        extending_to_ = end;
        extension.ttl = *ttl;
        extension.started = now;
        extension.new_valid_until = end;
        extension.may_shorten = has_passed(end, valid_until_);
        was_shortened_ = was_shortened_ || extension.may_shorten;
        outbid_shortenings(extension.may_shorten);
        if (renewing_to_ && !is_no_later(*renewing_to_, end))
            renewing_to_.reset();  // the last sets the deadline
        if (extension.is_renewal()) renewing_to_ = end;
        valid_until_ = first_of(valid_until_, extension.new_valid_until);
        extension.valid_until = valid_until_;
        return ChangeStart::begun;
    }

    /// Applies an extension that a quorum has confirmed. Returns false if the lease has ended. Driver only.
    [[nodiscard]] bool confirm_extension(const Extension& extension, TimePoint now) {
        const std::lock_guard lock{mutex_};
        if (!is_valid(now) || (extension.is_renewal() && !renewing_to_)) return false;
        REDLOCK_ASSERT(is_no_later(valid_until_, extension.new_valid_until));
        renewing_to_.reset();
        valid_until_ = extension.new_valid_until;
        grant->extended_until = last_of(grant->extended_until, valid_until_);
        confirmed_from_ = extension.started;
        failure_.reset();
        return true;
    }

    /// Returns true while a quorum's yes to the last renewal would count: for this lease or, if it has left
    /// its token to other readers, for them (R76).
    [[nodiscard]] bool has_open_renewal(TimePoint now) const {
        const std::lock_guard lock{mutex_};
        if (!renewing_to_ || has_passed(valid_until_, now) || grant->is_revoked()) return false;
        return state_ == LeaseState::held || (!has_token_ && !grant->is_unwanted);
    }

    void close_renewal() noexcept {
        const std::lock_guard lock{mutex_};
        renewing_to_.reset();
    }

    /// Extends the validity after another holder has renewed the token (R48), but by no more than this
    /// lease's own renewal would.
    void follow_renewal(TimePoint until, TimePoint now, const Options& options) {
        const std::lock_guard lock{mutex_};
        if (!is_valid(now) || extending_to_) return;
        const auto ttl = useful_renewal_ttl(now, options);
        if (!ttl) return;
        const TimePoint end = first_of(until, now + (*ttl - drift_of(*ttl, options)));
        if (is_no_later(valid_until_, end)) valid_until_ = end;
        failure_.reset();
    }

    /// Begins a share() or a confirmation, which leave the validity as it is.
    [[nodiscard]] ChangeStart begin_change(const Change& change, TimePoint now) {
        const std::lock_guard lock{mutex_};
        if (!is_valid(now)) return ChangeStart::over;
        if (!changes_.is_next(change, now)) return ChangeStart::busy;
        changes_.enter();
        return ChangeStart::begun;
    }

    /// See ChangeGuard. Returns true if a share() has begun on a held lease, but got no verdict.
    bool end_change(bool resumes_next) noexcept {
        const std::lock_guard lock{mutex_};
        extending_to_.reset();
        changes_.leave(resumes_next);
        return current_state() == LeaseState::held && share_ == Share::pending;
    }

    /// Call it during a change. Fails if the lease has ended, because an adopter may rely on the ceiling.
    [[nodiscard]] bool begin_raise(std::int64_t number, TimePoint now) {
        const std::lock_guard lock{mutex_};
        REDLOCK_ASSERT(changes_.is_taken());
        if (is_valid(now)) grant->ceiling.propose(number);
        return is_valid(now);
    }

    /// Call it during a change. From here on a node may have the token as a reader's. Returns false if
    /// the lease has ended.
    [[nodiscard]] bool begin_share(Ref<AsReader> as_reader, TimePoint now) {
        const std::lock_guard lock{mutex_};
        if (!is_valid(now)) return false;
        REDLOCK_ASSERT(changes_.is_taken() && share_ == Share::none);
        shared_ = std::move(as_reader);
        share_ = Share::pending;
        renewing_to_.reset();
        grant->will.erase();
        return true;
    }

    /// Like confirm_extension(), for a share().
    [[nodiscard]] bool confirm_share(Numbers new_fences, TimePoint now) {
        const std::lock_guard lock{mutex_};
        if (!is_valid(now)) return false;
        for (std::size_t i = 0; i < new_fences.size(); ++i) {  // a resource already read keeps its number
            if (spec->has_readers() && spec->modes[i] == '1') new_fences[i] = grant->fences[i];
        }
        shared_->fences = std::move(new_fences);
        share_ = Share::confirmed;
        return true;
    }

    [[nodiscard]] bool is_changing() const {
        const std::lock_guard lock{mutex_};
        return !changes_.is_free();
    }

    [[nodiscard]] std::uint32_t changes_begun() const {
        const std::lock_guard lock{mutex_};
        return changes_.begun();
    }

    [[nodiscard]] ChangeQueue& changes() noexcept { return changes_; }  ///< driver only

    // ---- ending the lease --------------------------------------------------------------------------

    /// Stops all further extensions, and returns the previous state. Only the first caller sees `held`.
    LeaseState begin_release(TimePoint now) {
        const std::lock_guard lock{mutex_};
        return end_holding(now);
    }

    /// Ends the lease without a release, because memory ran out. The keys expire with their ttl.
    void abandon(TimePoint now) { static_cast<void>(begin_release(now)); }

    /// Ends this lease and returns a new one, with the same keys, for another call in this process. Returns
    /// null if the lease must be released instead, for example if an extension that may still run on a node
    /// could change the new lease's validity.
    [[nodiscard]] LeasePtr pass_on(const LockSpecPtr& next_spec, std::chrono::milliseconds asked_for,
                                   TimePoint now, const Options& options) {
        const std::lock_guard lock{mutex_};
        const bool has_stable_ttl = changes_.is_free() && !renewing_to_ && !was_shortened_;
        if (current_state() != LeaseState::held || !has_stable_ttl || passes_left == 0) return nullptr;
        if (share_ != Share::none || (keep_until && !is_no_later(*keep_until, now))) return nullptr;
        if (!suits(time_until(valid_until_, now), asked_for, options)) return nullptr;
        auto passed =
            make_ref<Lease>(next_spec, grant, Origin::passed_on, now, valid_until_, passes_left - 1);
        passed->held_mark_ = held_mark_;  // so that the count of held locks does not dip in between
        leave_held(LeaseState::released);
        return passed;
    }

    /// Returns a lease with the same token and validity for another reader in this process, or null. This
    /// lease may have ended.
    [[nodiscard]] LeasePtr join(const LockSpecPtr& own_spec, std::chrono::milliseconds asked_for,
                                TimePoint now, const Options& options) {
        const bool is_recent = grant->age(now) < options.pass_limit;
        if (!is_recent || grant->is_revoked()) return nullptr;
        if (!suits(time_until(grant->granted_until, now), asked_for, options)) return nullptr;
        auto joined = make_ref<Lease>(own_spec, grant, Origin::joined, now, grant->granted_until);
        return grant->readers.join() ? joined : nullptr;
    }

    /// If the lease is valid and other readers use its token, ends the lease and returns true.
    [[nodiscard]] bool leave_to_others(TimePoint now) {
        const std::lock_guard lock{mutex_};
        if (!is_valid(now) || !grant->readers.leave_unless_alone()) return false;
        leave_held(LeaseState::released);
        return true;
    }

    /// Returns false if other readers use the token. Otherwise it stops any more from joining.
    [[nodiscard]] bool take_token() {
        const std::lock_guard lock{mutex_};
        if (!has_token_ && state_ != LeaseState::released) has_token_ = grant->readers.leave_if_alone();
        return has_token_;
    }

    /// Returns true if the lease has ended, but other readers still use its token.
    [[nodiscard]] bool has_left_token() const {
        if (!grant->is_joinable) return false;
        const std::lock_guard lock{mutex_};
        return !has_token_;
    }

    /// Like begin_release(), but for a hand-over. Returns nothing if a share() is pending, or if a shortening
    /// extension may still be in flight and there is no fencing. That extension would shorten the next
    /// holder's lease, and only a larger fencing token in the counter prevents that.
    std::optional<LeaseState> begin_hand_over(TimePoint now) {
        const std::lock_guard lock{mutex_};
        const bool is_unsafe = share_ == Share::pending || (was_shortened_ && grant->fences.empty());
        if (is_unsafe && current_state() == LeaseState::held) return std::nullopt;
        return end_holding(now);
    }

    /// Returns false if the next holder must take new fencing tokens, because an extension has shortened the
    /// lease or a raise may have taken the counters above the old tokens.
    [[nodiscard]] bool hands_over_fences() const {
        const std::lock_guard lock{mutex_};
        return !was_shortened_ && !grant->ceiling.was_raised();
    }

    /// Returns false if the lease has ended, or while a share() is changing its keys.
    [[nodiscard]] bool may_restore(TimePoint now) const {
        const std::lock_guard lock{mutex_};
        return is_valid(now) && share_ != Share::pending;
    }

    /// If the lease has expired or its grant is revoked, marks it as lost and returns true. This does not
    /// trigger lost(); the renewer does that if it watches the lease.
    bool expire_if_due(TimePoint now) {
        const std::lock_guard lock{mutex_};
        if (state_ == LeaseState::held && !is_valid(now)) leave_held(LeaseState::lost);
        return state_ == LeaseState::lost;
    }

    [[nodiscard]] bool was_revoked() const {
        const std::lock_guard lock{mutex_};
        return is_revoked();
    }

    /// Records why an extension failed. If the end of the validity cut the round short, an earlier failure
    /// tells more and is kept.
    void note_failure(FailurePtr failure, bool was_cut_short = false) {
        const std::lock_guard lock{mutex_};
        if (!failure_ || !was_cut_short) failure_ = std::move(failure);
    }

    /// Returns why the grant was revoked or the last extension failed, or null if neither has happened.
    [[nodiscard]] FailurePtr failure() const {
        const std::lock_guard lock{mutex_};
        return last_failure();
    }

    /// Calls `report(was_revoked, valid_until, failure)`, only the first time. It holds the mutex meanwhile,
    /// so that a second thread that notices the loss cannot queue its later events first.
    template <class Report>
    void report_loss_once(const Report& report) {
        const std::lock_guard lock{mutex_};
        if (!std::exchange(is_loss_reported_, true)) report(is_revoked(), valid_until_, last_failure().get());
    }

    /// The observer counts the lease as held until `mark` is destroyed.
    void set_held_mark(Ref<const Counted> mark) noexcept {
        const std::lock_guard lock{mutex_};
        held_mark_ = std::move(mark);
    }

    /// Returns the source of lost(). It has no stop state until someone asks for the token.
    [[nodiscard]] std::stop_source lost_source() const {
        const std::lock_guard lock{mutex_};
        return lost_;
    }

    /// Returns the token for lost(), and creates its stop state on first use.
    [[nodiscard]] std::stop_token lost_token() {
        const std::lock_guard lock{mutex_};
        if (!lost_.stop_possible()) {
            lost_ = std::stop_source{};
            if (current_state() == LeaseState::lost) lost_.request_stop();
        }
        return lost_.get_token();
    }

   private:
    /// Publishes `shared_`, so that a forked child can read it without the mutex. Its spec is readable from
    /// `pending` on, and its fences from `confirmed` on.
    enum class Share : std::uint8_t { none, pending, confirmed };

    // The functions below require the mutex.
    [[nodiscard]] bool is_valid(TimePoint now) const {
        REDLOCK_ASSERT(is_locked(mutex_));
        return current_state() == LeaseState::held && !has_passed(valid_until_, now);
    }

    [[nodiscard]] bool is_revoked() const noexcept {
        return was_revoked_ || (state_ == LeaseState::held && grant->is_revoked());
    }
    [[nodiscard]] LeaseState current_state() const noexcept {
        return state_ == LeaseState::held && is_revoked() ? LeaseState::lost : state_;
    }
    [[nodiscard]] const FailurePtr& last_failure() const noexcept {
        return is_revoked() ? grant->revocation() : failure_;
    }

    void leave_held(LeaseState state) noexcept {
        REDLOCK_ASSERT(is_locked(mutex_));
        REDLOCK_ASSERT(state == LeaseState::released ||
                       (state == LeaseState::lost && state_ == LeaseState::held));
        was_revoked_ = is_revoked();
        held_mark_.reset();
        state_ = state;
    }

    [[nodiscard]] std::optional<std::chrono::milliseconds> useful_renewal_ttl(TimePoint when,
                                                                              const Options& options) const {
        REDLOCK_ASSERT(is_locked(mutex_));
        if (!renewal) return std::nullopt;
        const std::chrono::nanoseconds to_limit = time_until(renewal->limit, when);
        const auto ttl = std::chrono::duration_cast<std::chrono::milliseconds>(
            std::min<std::chrono::nanoseconds>(renewal->ttl, to_limit));
        // Of the gains by the two clock readings, this is the smaller one.
        const auto gained = ttl - drift_of(ttl, options) - (valid_until_ - when);
        if (gained < std::chrono::milliseconds{1}) return std::nullopt;
        return ttl;
    }

    /// The first extension after a shortening raises the ceiling. A node that has said yes to it then refuses
    /// the shortening, however late that arrives (R75). A reader's keys are never shortened.
    void outbid_shortenings(bool shortens) noexcept {
        if (!std::exchange(owes_raise_, shortens) || shortens) return;
        if (grant->fences.empty() || current_spec().only_reads()) return;
        grant->ceiling.propose(std::min<std::int64_t>(ceiling_range().second + 1, fencing_token_max));
    }

    /// Returns true if an extension that began after `asked` has already given the requested validity. So one
    /// round serves all threads that extend at once. It never serves a request to shorten the lease.
    [[nodiscard]] bool is_served(TimePoint asked, TimePoint least, TimePoint most) const {
        return confirmed_from_ && is_no_later(asked, *confirmed_from_) && is_no_later(least, valid_until_) &&
               is_no_later(valid_until_, most);
    }

    LeaseState end_holding(TimePoint now) {
        const bool is_over = has_passed(valid_until_, now);
        const LeaseState before = current_state();
        if (before != LeaseState::released) {  // otherwise the grant may be the next holder's
            if (!has_token_) has_token_ = grant->readers.leave();
            grant->will.erase();
        }
        leave_held(LeaseState::released);
        return before == LeaseState::held && is_over ? LeaseState::lost : before;
    }

    mutable std::mutex mutex_;  ///< guards the members below; Share and ChangeQueue name exceptions
    LeaseState state_ = LeaseState::held;
    TimePoint valid_until_;
    bool was_shortened_ = false;
    bool owes_raise_ = false;   ///< the last extension was a shortening
    bool was_revoked_ = false;  ///< the grant was revoked while this lease was held
    bool is_loss_reported_ = false;
    bool has_token_ = !grant->is_joinable;  ///< no other reader uses the token, and none can join
    std::atomic<Share> share_{Share::none};
    Ref<AsReader> shared_;
    ChangeQueue changes_{mutex_};
    std::optional<TimePoint> extending_to_;    ///< the end that the extension in progress asks for
    std::optional<TimePoint> renewing_to_;     ///< the end that the open renewal asks for
    std::optional<TimePoint> confirmed_from_;  ///< when the last confirmed extension began
    FailurePtr failure_;
    Ref<const Counted> held_mark_;
    std::stop_source lost_{std::nostopstate};  ///< created on first use
};

}}}  // namespace redlock::detail
