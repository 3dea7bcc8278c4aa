// SPDX-License-Identifier: Apache-2.0
// Chooses the form in which one node gets a command: a script's SHA, its text, a native release, or as
// a member of a bundle.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <new>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/core/requests.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/protocol/bundle.hpp"
#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Decides whether a node gets a conditional delete in place of the release script (R41).
///
/// A server's version shows that it has the command, but not that our ACL or a proxy allows it. So the first
/// simple release on each connection uses the script, and the command follows as a trial that deletes
/// nothing. If the trial fails, this server process gets only the script. Driver only.
class NativeRelease {
   public:
    void on_up(const NodeInfo& info) {
        // An unanswered trial has failed too, because a proxy may just hang up.
        const bool has_failed = state_ == State::on_trial || state_ == State::failed;
        state_ = has_failed && info.run_id == run_id_ ? State::failed : State::untried;
        run_id_ = info.run_id;
        how_ = info.conditional_delete;
    }

    /// Returns true if the node gets replacement_of(command) in place of `command`.
    [[nodiscard]] bool replaces(const Command& command) const noexcept {
        return state_ == State::works && command.is_simple_release;
    }

    /// Returns true if the caller must send replacement_of(command) after `command`, as the trial.
    [[nodiscard]] bool begin_trial(const Command& command) noexcept {
        if (how_ == ConditionalDelete::none || state_ != State::untried || !command.is_simple_release)
            return false;
        state_ = State::on_trial;
        return true;
    }

    /// The trial compares with a value that no key has. After NOSCRIPT, the script is resent and runs after
    /// the trial. The script must still find the key then, or the lock would count as lost.
    [[nodiscard]] Command replacement_of(const Command& release) const {
        return Requests::native_release(release, how_, state_ == State::on_trial);
    }

    /// Handles the answer to a release or to the trial. After a refusal, releases use the script again.
    void on_answer(const Command& command, Vote vote) noexcept {
        const bool is_trial = command.script() == nullptr;
        if (is_trial) state_ = vote == Vote::refused ? State::failed : State::works;
        if (vote == Vote::refused && replaces(command)) state_ = State::failed;
    }

   private:
    enum class State : std::uint8_t { untried, on_trial, works, failed };

    State state_ = State::untried;
    ConditionalDelete how_ = ConditionalDelete::none;
    std::string run_id_;
};

class RequestForms {
   public:
    NativeRelease native_release;

    void on_up(const NodeInfo& info) {
        scripts_ = info.scripts;
        loads_scripts_ = info.loads_scripts;
        allows_eval_ = info.allows_eval;
        // The members of a refused bundle are resent with their texts.
        runs_bundles_ = info.runs_bundles && loads_scripts_ && allows_eval_;
        sent_ = fresh_ = 0;
        native_release.on_up(info);
    }

    /// If the login could not load the scripts, the first use of each script sends its text. If we waited for
    /// NOSCRIPT and resent the script, later requests would overtake it.
    [[nodiscard]] bool needs_text(const Round& round, bool may_refresh) noexcept {
        const Command& command = round.command;
        if (command.script() == nullptr || native_release.replaces(command)) return false;
        if (scripts_ == Scripts::by_text) return true;
        const bool is_first = !loads_scripts_ && add(sent_, *command.script());
        return (may_refresh && needs_refresh(round)) || is_first;
    }

    /// The login loads only the scripts of exclusive locks. Returns true if this one must be loaded first.
    [[nodiscard]] bool needs_load_first(const Script* script) noexcept {
        if (script == nullptr || script->index < loaded_scripts.size()) return false;
        return scripts_ == Scripts::by_name && loads_scripts_ && add(sent_, *script);
    }

    [[nodiscard]] bool may_bundle(const Command& command) const noexcept {
        return runs_bundles_ && command.fits_bundle && scripts_ == Scripts::by_name &&
               !native_release.replaces(command);
    }

    void on_bundle_answered(const Reply& reply, std::size_t members) noexcept {
        if (is_unknown_script(reply)) sent_ &= ~bit_of(bundle_script);
        if (is_bundle_refused(reply, members)) runs_bundles_ = false;
    }

    /// A bundle is never sent with its text.
    void on_load_refused(std::string_view error) noexcept {
        if (is_lasting_refusal(error)) runs_bundles_ = false;
    }

    template <class Send>
    [[nodiscard]] Sent write(const Command& command, bool by_text, const Send& send) const {
        if (const std::string whole = by_text ? with_text(command) : ""; !whole.empty()) return send(whole);
        if (!native_release.replaces(command)) return send(command.bytes());
        return send(native_release.replacement_of(command).bytes());
    }

    /// Returns true if the node did not run a script because it got only the SHA.
    [[nodiscard]] bool asks_for_text(const Reply& reply) {
        // The login did not test EVALSHA, or the permission was withdrawn since.
        if (is_evalsha_refused(reply)) scripts_ = Scripts::by_text;
        if (is_unknown_script(reply)) fresh_ = 0;
        return is_unknown_script(reply) || is_evalsha_refused(reply);
    }

    /// Call this after NOSCRIPT if the request is not resent. Returns true if the script must be loaded.
    [[nodiscard]] bool needs_load() noexcept {
        if (scripts_ != Scripts::by_name) return false;
        if (!loads_scripts_) sent_ = 0;
        return loads_scripts_;
    }

   private:
    /// Returns nothing if memory runs out. The SHA must do then, because a destructor cannot throw.
    [[nodiscard]] static std::string with_text(const Command& command) try {
        return command.with_script_text();
    } catch (const std::bad_alloc&) {
        return {};
    }

    /// Adds the script to a set of bits. Returns false if it was there.
    [[nodiscard]] static bool add(std::uint32_t& scripts, const Script& script) noexcept {
        return (std::exchange(scripts, scripts | bit_of(script)) & bit_of(script)) == 0;
    }
    [[nodiscard]] static std::uint32_t bit_of(const Script& script) noexcept { return 1U << script.index; }

    /// Nothing announces a SCRIPT FLUSH, so a request that nobody may resend carries its script's text. The
    /// node must hash that text, so a busy connection carries it only ten times a second (R23).
    [[nodiscard]] bool needs_refresh(const Round& round) noexcept {
        if (fresh_ == 0 || has_passed(fresh_until_, round.started)) {
            fresh_ = 0;
            fresh_until_ = round.started + std::chrono::milliseconds{100};
        }
        return allows_eval_ && add(fresh_, *round.command.script());
    }

    Scripts scripts_ = Scripts::by_name;
    bool loads_scripts_ = true;  ///< see NodeInfo
    bool allows_eval_ = true;
    bool runs_bundles_ = false;
    std::uint32_t sent_ = 0;   ///< one bit for each script whose text this connection has carried
    std::uint32_t fresh_ = 0;  ///< the scripts that need no refresh before fresh_until_
    TimePoint fresh_until_{};
};

}}}  // namespace redlock::detail
