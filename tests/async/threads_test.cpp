// SPDX-License-Identifier: Apache-2.0
// Several threads use one Redlock and the same resources: some start coroutines, one runs the I/O and two
// block.
#include <array>
#include <atomic>
#include <cstddef>
#include <random>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "async/async_parts.hpp"

namespace redlock::test {
namespace {

struct Field {
    std::array<Section, 6> sections;
    std::atomic<std::size_t> running{0};
    std::atomic<std::size_t> failures{0};
    std::atomic<bool> is_over{false};

    void note(const Failure& failure) {
        if (failure != errc::contended) ++failures;
    }
};

Task<> use(Redlock& locks, Field& field, unsigned seed) {
    std::mt19937 random{seed};
    while (!field.is_over) {
        const std::size_t which = random() % field.sections.size();
        const LockOptions how{.ttl = 60s, .wait = random() % 2 * 20ms};
        auto lock = co_await locks.async_lock("name" + std::to_string(which), how);
        if (!lock) {
            field.note(lock.error());
            continue;
        }
        field.sections[which].pass();
        if (random() % 3 == 0 && !co_await lock->async_extend(70s)) ++field.failures;
        if (random() % 2 == 0 && !co_await lock->async_unlock()) ++field.failures;
    }
    --field.running;
}

void use_blocking(Redlock& locks, Field& field, unsigned seed) {
    std::mt19937 random{seed};
    while (!field.is_over) {
        const std::size_t which = random() % field.sections.size();
        const auto lock = locks.lock("name" + std::to_string(which), {.ttl = 60s, .wait = 20ms});
        lock ? field.sections[which].pass() : field.note(lock.error());
    }
}

TEST(AsyncThreads, a_resource_never_has_two_holders) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    Field field;
    {
        constexpr unsigned each = 5;
        std::vector<std::jthread> threads;
        threads.emplace_back([&](const std::stop_token& stop) { locks.run(stop); });
        for (unsigned t = 0; t < 2; ++t) threads.emplace_back([&, t] { use_blocking(locks, field, t); });
        for (unsigned t = 0; t < 4; ++t) {
            threads.emplace_back([&, t] {
                field.running += each;
                for (unsigned i = 0; i < each; ++i) spawn(use(locks, field, 100 * t + i));
            });
        }
        const auto passed = [&] {
            std::size_t sum = 0;
            for (const Section& section : field.sections) sum += section.passed();
            return sum;
        };
        EXPECT_TRUE(eventually(3 * patience, [&] { return passed() > 2000; })) << passed();
        field.is_over = true;
        EXPECT_TRUE(eventually(patience, [&] { return field.running == 0; }));
    }
    EXPECT_EQ(field.failures, 0U);
    for (const Section& section : field.sections) EXPECT_EQ(section.overlaps(), 0U);
    EXPECT_TRUE(is_clean(cluster));
}

}  // namespace
}  // namespace redlock::test
