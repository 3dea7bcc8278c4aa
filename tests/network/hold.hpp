// SPDX-License-Identifier: Apache-2.0
// Records for referee.cpp how long a lock gave its holder the right to act.
#pragma once

#include <unistd.h>

#include <algorithm>
#include <ostream>

#include "chaos/settings.hpp"
#include "redlock/redlock.hpp"

namespace redlock::network {

// Create it just after the acquisition, and destroy it just before the release.
class Hold {
   public:
    Hold(const Lock& lock, std::ostream& records) : lock_{lock}, records_{records} { note_validity(); }
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;
    ~Hold() {
        note_validity();
        if (until_ <= from_) return;
        records_ << lock_.resource() << ' ' << ::getpid() << (lock_.is_shared() ? " read " : " write ")
                 << from_ << ' ' << std::min(until_, chaos::time_now()) << ' ' << lock_.fencing_token()
                 << std::endl;
    }

    // Call it whenever the validity may have changed.
    void note_validity() {
        const chaos::Nanoseconds now = chaos::time_now();  // first, so that a pause cannot add to the hold
        const chaos::Nanoseconds left = chaos::ns(lock_.remaining());
        until_ = left > 0 ? now + left : std::min(until_, now);
    }

   private:
    const Lock& lock_;
    std::ostream& records_;
    chaos::Nanoseconds from_ = chaos::time_now();
    chaos::Nanoseconds until_ = 0;
};

}  // namespace redlock::network
