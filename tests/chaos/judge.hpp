// SPDX-License-Identifier: Apache-2.0
// Judges mutual exclusion. It compares the periods in which holders had the right to act, not those in which
// they ran.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "chaos/settings.hpp"
#include "chaos/shared_state.hpp"

namespace redlock::chaos {

class Judge {
   public:
    // Accepts records in any order, because a paused holder reports late.
    void add(const HoldRecord& record);
    // Drops the holds that ended before `time`.
    void forget_before(Nanoseconds time);

    // Returns one sentence per violation, for the first few of each kind.
    [[nodiscard]] const std::vector<std::string>& violations() const { return violations_; }
    [[nodiscard]] std::size_t violation_count() const;
    [[nodiscard]] std::size_t judged() const { return judged_; }

   private:
    using Holds = std::map<std::pair<Nanoseconds, std::uint64_t>, HoldRecord>;  // keyed by start time and id

    // At least one of the two writes, and `first` did not begin later.
    void compare(const HoldRecord& first, const HoldRecord& second);
    void note(const std::string& what, const HoldRecord& first, const HoldRecord* second = nullptr);

    std::array<Holds, resource_count> holds_;
    std::vector<std::string> violations_;
    std::map<std::string, std::size_t> counts_;  // of each kind of violation
    std::size_t judged_ = 0;
};

}  // namespace redlock::chaos
