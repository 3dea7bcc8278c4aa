// SPDX-License-Identifier: Apache-2.0
// What the scripts of readers and writers do to one resource on one node. Read this next to the Lua code.
//
// R is the resource's key, C its counter and T the caller's fencing token. A script returns false if the node
// refuses. The caller in readers.hpp runs it for every resource of the lock, and keeps all changes or none.
#pragma once

#include <algorithm>

#include "common.hpp"
#include "readers_state.hpp"

namespace model::readers {

// One client's request, as far as it concerns one resource.
class Script {
   public:
    Script(Resource& resource, int token, bool writes, Flaw flaw)
        : r_{resource}, token_{token}, writes_{writes}, flaw_{flaw} {}

    // writer: R absent -> C = max(C + 1, proposal); R = token
    // reader: R absent -> floor = C; C = max(C + 1, proposal); inside
    //         R read   -> inside; see number_of_reading()
    // The node grants the value C.
    bool acquire(int proposal) {
        if (!writes_ && is_read()) {
            number_of_reading(proposal);
            return true;
        }
        if (r_.owner != nobody) return false;
        take();
        count_up(proposal, writes_ || flaw_ != Flaw::first_reader_keeps_counter);
        return true;
    }

    // writer: R = token -> C = max(C + 1, proposal)
    // reader: inside    -> see number_of_reading()
    bool adopt(int proposal) {
        if (!holds()) return false;
        writes_ ? count_up(proposal, true) : number_of_reading(proposal);
        return true;
    }

    // R = token and C <= T -> floor = C; C = max(C + 1, proposal); the same token is inside
    bool share(int fence, int proposal) {
        if (r_.owner != token_ || (r_.counter > fence && flaw_ != Flaw::share_ignores_counter)) return false;
        take();
        count_up(proposal, flaw_ != Flaw::share_keeps_number);
        return true;
    }

    // share() on a resource that the lock reads already: inside and floor <= T. Nothing changes.
    [[nodiscard]] bool keep_reading(int fence) const {
        return holds() && (r_.floor <= fence || flaw_ == Flaw::share_ignores_floor);
    }

    // writer: R = token and C <= M (for an adopter: C < M) -> C = M
    // reader: inside and floor < M                         -> C = max(C, M)
    bool commit(int value, bool adopts) {
        if (writes_) return holds() && r_.counter <= value - (adopts ? 1 : 0) && raise_to(value);
        if (flaw_ == Flaw::commit_without_reading && !is_read()) return raise_to(value);
        return holds() && r_.floor < value + (flaw_ == Flaw::commit_at_floor ? 1 : 0) && raise_to(value);
    }

    // writer: R = token and C <= T  -> C = T
    // reader: inside and floor <= T -> C = max(C, T). The plain token, from before share(), does not count.
    bool extend(int fence) {
        if (writes_ || flaw_ == Flaw::extend_compares_counter) {
            return holds() && r_.counter <= fence && raise_to(fence);
        }
        if (flaw_ == Flaw::extend_counts_plain_token && r_.owner == token_) return raise_to(fence);
        return holds() && (r_.floor <= fence || flaw_ == Flaw::extend_ignores_floor) && raise_to(fence);
    }

    // writer: R absent and C <= T   -> C = T; R = token
    // reader: R absent and C <= T   -> floor = C; C = T; inside
    //         R read and floor <= T -> C = max(C, T); inside
    bool put_back(int fence) {
        if (!writes_ && is_read()) {
            r_.inside |= only(token_);
            return r_.floor <= fence && raise_to(fence);
        }
        const bool checks_counter = writes_ || flaw_ != Flaw::put_back_ignores_counter;
        if (r_.owner != nobody || (checks_counter && r_.counter > fence)) return false;
        take();
        r_.counter = fence;
        return true;
    }

   private:
    [[nodiscard]] bool is_read() const { return r_.owner == the_readers; }
    [[nodiscard]] bool holds() const { return writes_ ? r_.owner == token_ : has(r_.inside, token_); }

    // Sets R to a writer's token, or begins a reading.
    void take() {
        r_ = writes_ ? Resource{r_.counter, token_}
                     : Resource{r_.counter, the_readers, r_.counter, only(token_)};
    }

    // Enters the reading. If C > floor, C is the reading's number. If not, a put-back with C = T began the
    // reading or the counter was lost, and C = max(C + 1, floor + 1, proposal).
    void number_of_reading(int proposal) {
        r_.inside |= only(token_);
        if (r_.counter <= r_.floor) {
            count_up(flaw_ == Flaw::read_ignores_floor ? proposal : std::max(proposal, r_.floor + 1), true);
        }
    }

    void count_up(int proposal, bool by_one) {
        r_.counter = std::max(r_.counter + (by_one ? 1 : 0), proposal);
    }

    bool raise_to(int value) {
        r_.counter = std::max(r_.counter, value);
        return true;
    }

    Resource& r_;
    int token_;
    bool writes_;
    Flaw flaw_;
};

}  // namespace model::readers
