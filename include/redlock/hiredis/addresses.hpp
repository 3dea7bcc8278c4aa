// SPDX-License-Identifier: Apache-2.0
// Where a server may be found: the addresses of its host name, in the order in which they are tried.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "redlock/hiredis/resolver.hpp"
#include "redlock/hiredis/system.hpp"
#include "redlock/text/ip_address.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

/// A name is looked up anew for every connect, and one connect tries all its addresses (R22): first the one
/// that worked last time, last those that were of no use, in turn. While the look-up fails, only the one that
/// worked last time is tried.
template <class System>
class Addresses {
   public:
    using WakeUp = typename System::WakeUp;

    Addresses(System& system, Place place, std::shared_ptr<WakeUp> wake_up)
        : system_{system}, place_{std::move(place)}, wake_up_{std::move(wake_up)} {}

    /// By its name.
    [[nodiscard]] const Place& place() const noexcept { return place_; }

    /// The server is elsewhere: what was found out of the place before does not count.
    void move_to(const Place& place) {
        if (place == place_) return;
        place_ = place;
        lookup_ = {};
        proven_.clear();
        useless_.clear();
    }

    /// For a new connect.
    void begin() {
        found_.clear();
        tried_ = 0;
        if (place_.port == 0 || detail::is_ip_address(place_.host)) {
            found_.push_back(place_.host);
        } else if (!lookup_) {
            // One that was too slow for an earlier connect goes on: its answer is as good.
            lookup_ = system_.look_up(place_.host);
        }
        if (lookup_) lookup_->tell(wake_up_);
    }

    [[nodiscard]] bool is_looking_up() const { return lookup_ != nullptr; }

    /// Whether the look-up has ended; then they are known, or `error` says why there are none.
    [[nodiscard]] bool take(std::string& error) {
        auto found = lookup_->outcome();
        if (!found) return false;
        lookup_.reset();
        error = found->error;
        found_ = std::move(found->addresses);
        std::erase_if(useless_, [this](const std::string& address) {  // they may change all the time
            return !found_.empty() && std::find(found_.begin(), found_.end(), address) == found_.end();
        });
        std::stable_sort(found_.begin(), found_.end(),
                         [this](const std::string& one, const std::string& other) {
                             return rank_of(one) < rank_of(other);
                         });
        if (found_.empty() && found->may_pass && !proven_.empty()) found_.push_back(proven_);
        return true;
    }

    /// How many are still to be tried.
    [[nodiscard]] std::size_t left() const noexcept { return found_.size() - tried_; }
    Place next() {
        current_ = found_[tried_++];
        return {current_, place_.port};
    }
    [[nodiscard]] const std::string& current() const noexcept { return current_; }

    /// A connection to the current one is ready.
    void on_success() { proven_ = current_; }
    /// The connection was ready, but turned out to be of no use.
    void on_useless() {
        if (proven_.empty()) return;
        std::erase(useless_, proven_);
        useless_.push_back(std::exchange(proven_, {}));
    }

   private:
    /// Its place in the order of trying.
    [[nodiscard]] std::ptrdiff_t rank_of(const std::string& address) const noexcept {
        if (address == proven_) return -2;
        const auto at = std::find(useless_.begin(), useless_.end(), address);
        return at == useless_.end() ? -1 : at - useless_.begin();
    }

    System& system_;
    Place place_;
    std::shared_ptr<WakeUp> wake_up_;
    typename System::LookupPtr lookup_;
    std::vector<std::string> found_;  ///< in the order of trying
    std::size_t tried_ = 0;           ///< of them
    std::string current_;
    std::string proven_;
    std::vector<std::string> useless_;  ///< the last that proved so is the last
};

}}}  // namespace redlock::hiredis
