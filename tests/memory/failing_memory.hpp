// SPDX-License-Identifier: Apache-2.0
// Makes allocations fail on demand. The test program replaces operator new, and also malloc for the libraries
// that it loads (hiredis). Nothing fails until a test asks for it.
#pragma once

namespace redlock::test::memory {

enum class Source {
    operator_new,  // what the library allocates
    malloc,        // what hiredis and the C library allocate
};
enum class Threads { this_one, all };

// Makes one allocation fail after `count` successful ones. Later allocations succeed again.
void fail_after(long count, Source source = Source::operator_new, Threads threads = Threads::this_one);
// Returns to the initial state, in which no allocation fails.
void fail_never();
// Returns true if an allocation has failed since fail_after().
[[nodiscard]] bool has_failed();
// Returns the number of blocks in use in the process, from both sources.
[[nodiscard]] long blocks_in_use();

// Returns how often this thread has called operator new.
[[nodiscard]] long allocations();

// While this object exists, no allocation fails on this thread. Use it for the test's own work and for the
// stand-ins for sockets and nodes.
class Exempt {
   public:
    Exempt();
    Exempt(const Exempt&) = delete;
    Exempt& operator=(const Exempt&) = delete;
    ~Exempt();
};

}  // namespace redlock::test::memory
