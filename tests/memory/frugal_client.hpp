// SPDX-License-Identifier: Apache-2.0
// A client on scripted nodes whose calls can run out of memory. The nodes and the transport never do.
#pragma once

#include <gtest/gtest.h>

#include <cerrno>
#include <memory>
#include <optional>
#include <string_view>

#include "memory/failing_memory.hpp"
#include "memory/failing_system.hpp"
#include "redlock/custom.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {

class ExemptTransport : public ScriptedTransport {
   public:
    using ScriptedTransport::ScriptedTransport;
    detail::Sent send(std::size_t node, std::string_view bytes) override {
        const memory::Exempt exempt;
        return ScriptedTransport::send(node, bytes);
    }
    detail::Sent connect(std::size_t node) override {
        const memory::Exempt exempt;
        return ScriptedTransport::connect(node);
    }
    [[nodiscard]] bool poll(detail::TransportEvents& events, std::optional<Nanoseconds> timeout) override {
        const memory::Exempt exempt;
        return ScriptedTransport::poll(events, timeout);
    }
};

using FrugalRedlock = BasicRedlock<ExemptTransport, ManualClock>;
using FrugalLock = BasicLock<ExemptTransport, ManualClock>;

// Five nodes, and a client that is warmed up: it has already locked, extended and unlocked.
struct Frugal {
    explicit Frugal(const Options& options = plain_options())
        : locks{std::make_unique<ExemptTransport>(world), options, world.clock} {
        for (int i = 0; i < 3; ++i) {
            auto lock = locks.try_lock("warm-up", 10s);
            EXPECT_TRUE(lock && lock->extend(20s) && lock->unlock());
        }
    }

    // Runs `call` with more and more memory until it has enough. After each run, calls `check` with whether
    // memory ran out.
    template <class Call, class Check>
    void with_ever_more_memory(Call call, Check check) {
        for (long count = 0; count < 1'000; ++count) {
            memory::fail_after(count);
            call();
            const bool was_short = memory::has_failed();
            memory::fail_never();
            check(was_short);
            if (!was_short) {
                EXPECT_GT(count, 0) << "the call never ran out of memory, so nothing was tested";
                return;
            }
        }
        FAIL() << "the call still runs out of memory after 1000 allocations";
    }

    // If the background thread took over the I/O, a call would wait for it. Running out of memory there ends
    // the process, as redlock.hpp documents.
    Refused threads{SystemCall::pthread_create, EAGAIN};
    World world{5};
    FrugalRedlock locks;
};

}  // namespace redlock::test
