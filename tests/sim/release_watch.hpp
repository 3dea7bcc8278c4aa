// SPDX-License-Identifier: Apache-2.0
// Checks that a client sends a node no extension of a token after its release (R13).
#pragma once

#include <algorithm>
#include <bitset>
#include <cstddef>
#include <functional>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "sim/model.hpp"
#include "sim/plan.hpp"

namespace redlock::sim {

/// Sees the requests of one client.
class ReleaseWatch {
   public:
    /// An adoption extends the token, and the client may have released it before.
    void on_adopting(std::string_view token) { fates_[std::string{token}].is_adopted = true; }

    /// Returns false if the request extends a token that was released.
    [[nodiscard]] bool allows(std::size_t node, std::string_view request) {
        using namespace detail;
        if (!take_request(request, words_) || !words_[0].starts_with("EVAL")) return true;
        if (is_bundle(words_)) {
            for (const auto& member : members_of(words_)) {
                if (member[1] == sha1_of(release_script))
                    fates_[std::string{member[4]}].released_on.set(node);
            }
            return true;
        }
        const std::size_t at = 3 + static_cast<std::size_t>(ModelStore::number(words_[2]));
        if (at >= words_.size()) return true;
        const std::string_view token = words_[at];
        if (runs({&release_script, &leave_script})) fates_[std::string{token}].released_on.set(node);
        if (!runs({&extend_script, &reader_extend_script})) return true;
        const auto known = fates_.find(token);
        return known == fates_.end() || known->second.is_adopted || !known->second.released_on[node];
    }

   private:
    struct Fate {
        std::bitset<Plan::nodes_max> released_on;
        bool is_adopted = false;
    };

    [[nodiscard]] bool runs(std::initializer_list<const detail::Script*> scripts) const {
        return std::ranges::any_of(scripts, [this](const detail::Script* script) {
            return words_[1] == detail::sha1_of(*script) || words_[1] == detail::text_of(*script);
        });
    }

    std::map<std::string, Fate, std::less<>> fates_;
    std::vector<std::string_view> words_;
};

}  // namespace redlock::sim
