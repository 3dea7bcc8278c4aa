// SPDX-License-Identifier: Apache-2.0
// Notices that a node's host name no longer leads to the address of its connection (R82).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/detail/transport/system.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Looks the name up again while the connection is in use. If the answer has only new addresses, the
/// Connection *visits* the name: it logs in once more, to see whether that is still the same server.
template <class System>
class NameWatch {
   public:
    NameWatch(System& system, std::string host, std::chrono::milliseconds quarantine,
              std::shared_ptr<typename System::WakeUp> wake_up)
        : system_{system},
          host_{std::move(host)},
          interval_{std::min<std::chrono::milliseconds>(std::chrono::seconds{2}, quarantine / 5)},
          wake_up_{std::move(wake_up)} {}

    void on_connected(std::string address, SteadyTime now) {
        addresses_ = {std::move(address)};
        began_ = used_at_ = now;
        lookup_ = nullptr;
        seems_moved_ = follows_idle_ = has_failed_ = false;
    }

    /// Starts a lookup if one is due.
    void on_use(SteadyTime now) {
        const bool was_idle = now - std::exchange(used_at_, std::max(used_at_, now)) >= interval_;
        if (now - began_ < interval_) return;
        take_answer();
        if (lookup_) return;
        began_ = now;
        hold_ends_ = now + longest_hold;
        follows_idle_ = was_idle;
        lookup_ = system_.look_up(host_);
        lookup_->wake_when_done(wake_up_);
    }

    /// A lookup that fails changes nothing.
    void take_answer() {
        const auto found = lookup_ ? lookup_->outcome() : nullptr;
        if (!found) return;
        if (!found->addresses.empty())
            seems_moved_ = std::ranges::find_first_of(found->addresses, addresses_) == found->addresses.end();
        if (!seems_moved_) has_failed_ = has_failed_ && found->addresses.empty();
        lookup_ = nullptr;
    }

    [[nodiscard]] bool seems_moved() const noexcept { return seems_moved_; }

    /// After an idle time, the name may have moved long ago, so the new server's pause protects nobody.
    [[nodiscard]] bool holds_requests(SteadyTime now) const noexcept {
        return follows_idle_ && (seems_moved_ || (lookup_ && now < hold_ends_));
    }
    /// Returns when a late lookup stops holding requests.
    [[nodiscard]] SteadyTime hold_ends() const noexcept { return hold_ends_; }
    void end_hold() noexcept { hold_ends_ = {}; }

    /// A visit has found the connected server at this address.
    void on_same_server(std::string address) {
        if (addresses_.size() == most_addresses) addresses_.erase(addresses_.begin());
        addresses_.push_back(std::move(address));
        seems_moved_ = has_failed_ = false;
    }

    /// A visit has found a server that is too slow for a login. If that is ours, a new connection would fail.
    /// Otherwise no other client can lock there yet. So the next lookup decides.
    void on_slow_server() noexcept { seems_moved_ = false; }

    /// A visit has reached no server. Returns true if the connection must end, because other clients may.
    /// One of a server's many addresses may be down, so a busy connection gets a second visit.
    [[nodiscard]] bool on_no_server() noexcept {
        seems_moved_ = false;
        return follows_idle_ || std::exchange(has_failed_, true);
    }

   private:
    static constexpr std::chrono::milliseconds longest_hold{100};
    static constexpr std::size_t most_addresses = 64;

    System& system_;
    const std::string host_;
    const std::chrono::milliseconds interval_;
    const std::shared_ptr<typename System::WakeUp> wake_up_;
    std::vector<std::string> addresses_;  ///< known to lead to the connected server
    System::LookupPtr lookup_{};
    SteadyTime began_{};  ///< of the last lookup
    SteadyTime hold_ends_{};
    SteadyTime used_at_{};
    bool seems_moved_ = false;
    bool follows_idle_ = false;  ///< the last lookup began after an idle time
    bool has_failed_ = false;    ///< the last visit has reached no server
};

}}}  // namespace redlock::detail
