// SPDX-License-Identifier: Apache-2.0
// Chooses the master's next address during one connect, and the name that its certificate must have.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/transport/discovery/master.hpp"
#include "redlock/detail/transport/route.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Tries each address once (R59). Addresses that have failed before come last, the latest failure at the end,
/// so that an address that uses up the whole time cannot keep the others from being tried.
template <class System>
class MasterSearch {
   public:
    explicit MasterSearch(Route<System>& route) noexcept : route_{route} {}

    /// Moves on to the best address that is left. Returns false if there is none.
    [[nodiscard]] bool next_address(const Master& master) {
        const MasterAddress* best = nullptr;
        std::size_t fresh = 0;
        for (const MasterAddress& address : master.addresses) {
            if (std::ranges::contains(tried_, address.server)) continue;
            if (last_failure(address) == 0) ++fresh;
            if (best == nullptr || last_failure(address) < last_failure(*best)) best = &address;
        }
        if (best == nullptr) return false;
        has_more_ = fresh > 1;
        current_ = *best;
        tried_.push_back(current_.server);
        route_.note_failed(current_.server);  // until forgive()
        route_.addresses.move_to(current_.server);
        list_names(master);
        return true;
    }

    [[nodiscard]] const HostPort& server() const noexcept { return current_.server; }
    /// Returns true if the master has another address that has not failed yet.
    [[nodiscard]] bool has_more() const noexcept { return has_more_; }

    [[nodiscard]] bool has_tried_others() const noexcept { return tried_.size() > 1; }

    /// Returns the current address, with its host replaced by the name that the certificate must have.
    [[nodiscard]] HostPort certified() const { return {names_[name_], current_.server.port}; }
    /// Moves on to the next certificate name, which later connects try first. Returns false if there is none.
    [[nodiscard]] bool next_name() {
        if (name_ + 1 >= names_.size()) return false;
        route_.certificate_name = names_[++name_];
        return true;
    }
    void first_name() noexcept { name_ = 0; }

    /// Returns false if the server cannot be the master that the sentinels name (R58). They learn of a
    /// restart late, so a young process with another run ID passes if we met the named process at this
    /// address.
    [[nodiscard]] bool may_be(const Master& master, const NodeInfo& info) {
        NodeMemory<System>& memory = *route_.memory;
        if (master.excludes(info.run_id)) {
            return info.uptime <= Master::identity_lag && memory.identified_at == current_.server &&
                   !master.excludes(memory.identified_as);
        }
        if (!info.run_id.empty()) {
            memory.identified_at = current_.server;
            memory.identified_as = info.run_id;
        }
        return true;
    }

    /// Takes the current address off the list of failed ones, and keeps its certificate name for next time.
    void forgive() {
        std::erase(route_.failed, current_.server);
        route_.certificate_name = names_[name_];
    }

    /// Returns the suffix for a fault's text: the current address, and the seed that named it.
    [[nodiscard]] std::string remark() const {
        const bool is_cluster = route_.discovery->is_cluster();
        return joined({" (", name_of(current_.server), is_cluster ? named_by_seed : named_by_sentinel,
                       current_.seed, current_.origin, ")"});
    }

   private:
    void list_names(const Master& master) {
        names_.clear();
        name_ = 0;
        add_once(names_, master.hostname);
        add_once(names_, current_.server.host);
        for (const Endpoint::Seed& seed : route_.endpoint.seeds()) add_once(names_, seed.host);
        std::rotate(names_.begin(), std::ranges::find(names_, route_.certificate_name), names_.end());
    }

    /// Returns 0 if the address has not failed, and a larger number for a more recent failure.
    [[nodiscard]] std::ptrdiff_t last_failure(const MasterAddress& address) const noexcept {
        const std::vector<HostPort>& failed = route_.failed;
        return failed.rend() - std::find(failed.rbegin(), failed.rend(), address.server);
    }

    Route<System>& route_;
    MasterAddress current_{};
    bool has_more_ = false;
    std::vector<HostPort> tried_;
    std::vector<std::string> names_;
    std::size_t name_ = 0;  ///< an index into names_
};

}}}  // namespace redlock::detail
