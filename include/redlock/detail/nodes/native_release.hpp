// SPDX-License-Identifier: Apache-2.0
// Decides whether a node gets a conditional delete in place of the release script (R41).
#pragma once

#include <cstdint>
#include <string>

#include "redlock/detail/core/requests.hpp"
#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/protocol/command.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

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

}}}  // namespace redlock::detail
