// SPDX-License-Identifier: Apache-2.0
// Chooses the form in which one node gets a command: a script's SHA, its text, or a native release.
#pragma once

#include <chrono>
#include <cstdint>
#include <new>
#include <string>
#include <utility>

#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/nodes/native_release.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class RequestForms {
   public:
    NativeRelease native_release;

    void on_up(const NodeInfo& info) {
        scripts_ = info.scripts;
        loads_scripts_ = info.loads_scripts;
        allows_eval_ = info.allows_eval;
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
    [[nodiscard]] bool needs_load_first(const Command& command) noexcept {
        const Script* const script = command.script();
        if (script == nullptr || script->index < loaded_scripts.size()) return false;
        return scripts_ == Scripts::by_name && loads_scripts_ && add(sent_, *script);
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
        const std::uint32_t bit = 1U << script.index;
        return (std::exchange(scripts, scripts | bit) & bit) == 0;
    }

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
    std::uint32_t sent_ = 0;   ///< one bit for each script whose text this connection has carried
    std::uint32_t fresh_ = 0;  ///< the scripts that need no refresh before fresh_until_
    TimePoint fresh_until_{};
};

}}}  // namespace redlock::detail
