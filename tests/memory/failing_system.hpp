// SPDX-License-Identifier: Apache-2.0
// Makes system calls fail on demand. The test program replaces socket, send, recv and pthread_create, also
// for the libraries that it loads. Nothing fails until a test asks for it.
#pragma once

namespace redlock::test {

enum class SystemCall { socket, send, recv, pthread_create };

// While this object exists, `call` fails with `error` on every thread, after `after` successful calls. It
// fails from then on, or only once. Only one object may exist per system call at a time.
class Refused {
   public:
    Refused(SystemCall call, int error, long after = 0, bool only_once = false);
    Refused(const Refused&) = delete;
    Refused& operator=(const Refused&) = delete;
    ~Refused();

    // Returns true if any call has been refused.
    [[nodiscard]] bool has_refused() const;

   private:
    SystemCall call_;
};

}  // namespace redlock::test
