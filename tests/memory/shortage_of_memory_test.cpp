// SPDX-License-Identifier: Apache-2.0
// Tests calls that run out of memory, at every allocation. The nodes and the transport always have enough.
#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <utility>
#include <vector>

#include "memory/frugal_client.hpp"
#include "redlock/detail/engine/call.hpp"

namespace redlock::test {
namespace {

// Locks with a wait, so that the process's queue tracks the lock, and with a name long enough to allocate.
[[nodiscard]] Result<FrugalLock> waited_for(Frugal& client) {
    return client.locks.lock("a resource whose name is longer than most", {.ttl = 10s, .wait = 1s});
}

TEST(ShortageOfMemory, An_unlock_says_that_it_is_unknown_and_the_key_ends_by_its_ttl) {
    Frugal client;
    std::optional<FrugalLock> lock;
    std::optional<Result<void>> result;
    lock = waited_for(client).value();
    client.with_ever_more_memory([&] { result.emplace(lock->unlock()); },
                                 [&](bool was_short) {
                                     if (was_short) {
                                         ASSERT_FALSE(*result);
                                         EXPECT_EQ(result->error(), errc::unknown);
                                     } else {
                                         EXPECT_TRUE(*result);
                                     }
                                     EXPECT_FALSE(was_short && result->error().message().empty());
                                     client.world.clock.advance(11s);
                                     auto next = waited_for(client);
                                     ASSERT_TRUE(next);
                                     lock = *std::move(next);
                                 });
}

TEST(ShortageOfMemory, Destroying_a_lock_never_throws_and_the_key_expires) {
    Frugal client;
    std::optional<FrugalLock> lock{waited_for(client).value()};
    client.with_ever_more_memory([&] { lock.reset(); },
                                 [&](bool was_short) {
                                     if (was_short) client.world.clock.advance(11s);
                                     lock = waited_for(client).value();
                                 });
}

TEST(ShortageOfMemory, Unlocking_an_empty_lock_does_not_throw) {
    Frugal client;
    FrugalLock none;
    client.with_ever_more_memory([&] { EXPECT_FALSE(none.unlock()); }, [](bool) {});
}

TEST(ShortageOfMemory, R33_an_extension_succeeds_after_one_ran_out_of_memory) {
    Frugal client;
    auto lock = client.locks.try_lock("name", 10s).value();
    bool has_thrown = false;
    client.with_ever_more_memory(
        [&] {
            try {
                has_thrown = false;
                static_cast<void>(lock.extend(10s));
            } catch (const std::bad_alloc&) {
                has_thrown = true;
            }
        },
        [&](bool was_short) {
            EXPECT_EQ(has_thrown, was_short);
            EXPECT_TRUE(lock.extend(10s));
        });
}

TEST(ShortageOfMemory, An_attempt_succeeds_after_one_ran_out_of_memory) {
    Frugal client;
    client.with_ever_more_memory(
        [&] {
            try {
                static_cast<void>(got(client.locks.try_lock("name", 10s)));
            } catch (const std::bad_alloc&) {
            }
        },
        [&](bool) {
            client.world.clock.advance(11s);  // expires a grant that no caller received
            EXPECT_TRUE(got(client.locks.try_lock("name", 10s)));
        });
}

// Returns true if the call throws std::bad_alloc.
template <class Call>
[[nodiscard]] bool runs_short(Call call) {
    try {
        call();
        return false;
    } catch (const std::bad_alloc&) {
        return true;
    }
}

// The call is cancelled inside a std::stop_callback, where an exception would end the process.
TEST(ShortageOfMemory, Cancelling_a_call_needs_no_memory) {
    detail::Inbox inbox;
    std::array<detail::Call, 8> calls;
    const long before = memory::allocations();
    for (detail::Call& call : calls) inbox.cancel(call);
    inbox.cancel(calls[0]);
    inbox.forget(calls[3]);
    EXPECT_EQ(memory::allocations(), before);
    std::vector<detail::SuspendedPtr> none;
    inbox.take(calls.size(), none, none, none);
    EXPECT_TRUE(inbox.empty());
    for (const detail::Call& call : calls) EXPECT_EQ(call.cancelled, &call != &calls[3]);
}

[[nodiscard]] Options fenced_options() {
    Options options = plain_options();
    options.fencing = true;
    return options;
}

TEST(ShortageOfMemory,
     A_call_throws_exactly_if_memory_ran_out_in_it_even_with_fencing_and_several_resources) {
    Frugal client{fenced_options()};
    const Resources resources{"first", "second", "third"};
    std::optional<Result<FrugalLock>> got;
    bool has_thrown = false;
    std::uint64_t last = 0;
    client.with_ever_more_memory(
        [&] { has_thrown = runs_short([&] { got.emplace(client.locks.try_lock(resources, 10s)); }); },
        [&](bool was_short) {
            EXPECT_EQ(has_thrown, was_short);
            got.reset();                      // outside the call, since a destructor cannot throw
            client.world.clock.advance(11s);  // expires a grant that no caller received
            auto lock = client.locks.try_lock(resources, 10s);
            ASSERT_TRUE(lock) << lock.error().message();
            EXPECT_GT(lock->fencing_token("third"), last);
            last = lock->fencing_token("third");
        });
}

TEST(ShortageOfMemory, A_failed_handover_does_not_block_the_resource_forever) {
    Frugal client{fenced_options()};
    std::optional<FrugalLock> lock{client.locks.try_lock("name", 10s).value()};
    client.with_ever_more_memory(
        [&] {
            static_cast<void>(runs_short([&] {
                if (const Handoff handoff = lock->detach()) {
                    static_cast<void>(client.locks.adopt(handoff, 10s));
                }
            }));
        },
        [&](bool) {
            lock.reset();
            client.world.clock.advance(11s);
            auto next = client.locks.try_lock("name", 10s);
            ASSERT_TRUE(next) << next.error().message();
            lock = *std::move(next);
        });
}

TEST(ShortageOfMemory, An_inspection_succeeds_after_one_ran_out_of_memory) {
    Frugal client{fenced_options()};
    const auto lock = client.locks.try_lock("name", 10s).value();
    bool has_thrown = false;
    client.with_ever_more_memory(
        [&] { has_thrown = runs_short([&] { static_cast<void>(client.locks.inspect("name")); }); },
        [&](bool was_short) {
            EXPECT_EQ(has_thrown, was_short);
            EXPECT_TRUE(client.locks.inspect("name"));
            EXPECT_EQ(lock.nodes().size(), client.world.size());
        });
}

TEST(ShortageOfMemory, A_client_that_could_not_be_made_leaves_nothing_behind) {
    World world{5};
    bool has_thrown = true;
    for (long count = 0; has_thrown; ++count) {
        ASSERT_LT(count, 1'000) << "the constructor still runs out of memory after 1000 allocations";
        auto transport = std::make_unique<ExemptTransport>(world);
        const long before = memory::blocks_in_use();
        memory::fail_after(count);
        has_thrown = runs_short(
            [&] { const FrugalRedlock locks{std::move(transport), plain_options(), world.clock}; });
        EXPECT_EQ(memory::has_failed(), has_thrown);
        memory::fail_never();
        transport.reset();
        EXPECT_LT(memory::blocks_in_use(), before)
            << "the transport and everything allocated with it must be freed";
        EXPECT_EQ(world.transports, 0);
    }
}

}  // namespace
}  // namespace redlock::test
