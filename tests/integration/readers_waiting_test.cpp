// SPDX-License-Identifier: Apache-2.0
// Readers and writers in the queues on the nodes, and readers of one process that share a lease.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "integration/reader_parts.hpp"
#include "redlock/mutex.hpp"
#include "redlock/observer.hpp"
#include "support/got.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;

using WaitingReaders = ThreeClients;
using Joining = ThreeClients;
using SharedMutexes = ThreeClients;

// A waiter of another process, as far as the nodes can tell. It listens until it is destroyed, and never
// acts.
class HungWaiter {
   public:
    HungWaiter(Cluster& cluster, const std::string& number, const std::string& life_ms = "60000") {
        const std::string channel = "redlock:" + std::string(40, 'a');
        const std::string entry = channel + " " + number;
        for (RedisServer& node : cluster) {
            listeners_.push_back(std::make_unique<RedisClient>(Address::unix_path(node.socket_path())));
            listeners_.back()->query({"SUBSCRIBE", channel});
            node.query({"ZADD", "{name}:redlock-queue", "1", entry});
            node.query({"PEXPIRE", "{name}:redlock-queue", life_ms});
        }
    }

   private:
    std::vector<std::unique_ptr<RedisClient>> listeners_;
};

TEST_F(WaitingReaders, R47_a_waiting_writer_keeps_new_readers_out_and_goes_before_them) {
    auto reader = a.try_lock(shared("name"), 1h).value();
    auto writer = wait_in_thread(b, "name");
    ASSERT_TRUE(are_queued(cluster, "name", 1));
    EXPECT_THAT(c.try_lock(shared("name"), 60s).error().message(), HasSubstr("a writer waits for it"));
    auto late = wait_in_thread(c, shared("name"));
    ASSERT_TRUE(are_queued(cluster, "name", 2));
    ASSERT_TRUE(reader.unlock());
    ASSERT_TRUE(is_soon_over(writer));
    auto written = writer.get().value();
    ASSERT_TRUE(written.unlock());
    ASSERT_TRUE(is_soon_over(late));
    EXPECT_GT(late.get().value().fencing_token(), written.fencing_token());
}

TEST_F(WaitingReaders, R47_a_release_notifies_all_readers_before_the_first_writer) {
    occupy(cluster, "name", 1h);
    const HungWaiter first{cluster, "01"};
    const HungWaiter second{cluster, "02"};
    const HungWaiter writer{cluster, "3"};
    const HungWaiter behind{cluster, "04"};
    on_all({"ZADD", "{name}:redlock-queue", "2", "redlock:" + std::string(40, 'a') + " 04"});
    ASSERT_TRUE(a.adopt("name", Token::parse("theirs"), 1h).value().unlock());
    EXPECT_TRUE(are_queued(cluster, "name", 2));
}

TEST_F(WaitingReaders, R47_a_local_writer_keeps_readers_out_after_a_share) {
    auto locks = connect_to(cluster, counting_waits());
    auto first = locks.lock("name", for_long).value();
    auto writer = wait_in_thread(locks, "name");
    ASSERT_TRUE(have_waited(1));
    ASSERT_TRUE(first.share());
    EXPECT_TRUE(are_queued(cluster, "name", 1));
    EXPECT_FALSE(got(b.try_lock(shared("name"), 60s)));
    ASSERT_TRUE(first.unlock());
    EXPECT_TRUE(writer.get());
}

TEST_F(WaitingReaders, R47_a_writer_that_gives_up_lets_the_readers_behind_it_in) {
    auto reader = a.try_lock(shared("name"), 1h).value();
    const std::stop_source stop;
    auto writer = wait_in_thread(b, "name", {.ttl = 1h, .wait = 60s, .stop = stop.get_token()});
    ASSERT_TRUE(are_queued(cluster, "name", 1));
    auto late = wait_in_thread(c, shared("name"));
    ASSERT_TRUE(are_queued(cluster, "name", 2));
    std::stop_source{stop}.request_stop();
    EXPECT_EQ(writer.get().error(), errc::cancelled);
    ASSERT_TRUE(is_soon_over(late));
    EXPECT_TRUE(late.get());
}

TEST_F(WaitingReaders, R47_a_writer_that_does_not_listen_keeps_no_reader_out) {
    auto reader = b.try_lock(shared("name"), 1h).value();
    {
        const HungWaiter dead{cluster, "1"};
    }
    EXPECT_TRUE(eventually(patience, [&] { return got(a.try_lock(shared("name"), 60s)); }));
}

TEST_F(WaitingReaders, R47_a_writer_of_several_resources_keeps_no_reader_out) {
    auto reader = a.try_lock(shared("name"), 1h).value();
    auto writer = wait_in_thread(b, {"name", "other"});
    ASSERT_TRUE(are_queued(cluster, "name", 1));
    EXPECT_TRUE(got(c.try_lock(shared("name"), 60s)));
    ASSERT_TRUE(reader.unlock());
    ASSERT_TRUE(is_soon_over(writer));
    EXPECT_TRUE(writer.get());
}

TEST_F(WaitingReaders, R47_a_called_writer_that_hangs_keeps_readers_out_only_briefly) {
    auto reader = a.try_lock(shared("name"), 1h).value();
    ASSERT_TRUE(lasts("name", 1s, 1h));
    const HungWaiter writer{cluster, "1"};
    const auto released = std::chrono::steady_clock::now();
    ASSERT_TRUE(reader.unlock());
    const auto next = b.lock(shared("name"), {.ttl = 60s, .wait = 15s});
    ASSERT_TRUE(next);
    EXPECT_GE(std::chrono::steady_clock::now() - released, 90ms);
    EXPECT_LT(std::chrono::steady_clock::now() - released, 10s);
}

TEST_F(WaitingReaders, R47_call_a_writer_that_keeps_them_out_of_a_free_resource) {
    const HungWaiter writer{cluster, "1"};
    EXPECT_FALSE(got(a.try_lock(shared("name"), 60s)));
    EXPECT_TRUE(eventually(patience, [&] { return got(a.try_lock(shared("name"), 60s)); }));
}

TEST_F(WaitingReaders, R47_do_not_prolong_the_queue_of_a_writer_that_hangs) {
    auto reader = a.try_lock(shared("name"), 1h).value();
    const HungWaiter writer{cluster, "1", "1000"};
    auto late = wait_in_thread(b, shared("name"));
    ASSERT_TRUE(is_soon_over(late));
    EXPECT_TRUE(late.get());
}

TEST_F(Joining, R48_a_thousand_reads_cost_one_acquire_and_one_release) {
    auto first = a.try_lock(shared("name"), 1h).value();
    ASSERT_TRUE(lasts("name", 1s, 1h));
    const auto before = cluster[0].command_stat("evalsha");
    for (int i = 0; i < 1000; ++i) {
        const auto next = i % 2 == 0 ? a.try_lock(shared("name"), 1h) : a.lock(shared("name"), for_long);
        ASSERT_EQ(next.value().fencing_token(), first.fencing_token());
    }
    auto last = a.try_lock(shared("name"), 1h).value();
    ASSERT_TRUE(first.unlock());
    EXPECT_EQ(first.unlock().error(), errc::lost);
    EXPECT_EQ(cluster[0].command_stat("evalsha"), before);
    EXPECT_EQ(b.try_lock("name", 60s).error(), errc::contended);
    ASSERT_TRUE(last.unlock());
    EXPECT_TRUE(is_clean(cluster));
    EXPECT_NE(a.try_lock(shared("name"), 1h).value().token(), last.token());
}

TEST_F(Joining, R48_gives_between_three_quarters_and_all_of_the_validity_asked_for) {
    auto first = a.try_lock(shared("name"), 1h).value();

    const auto longer = a.try_lock(shared("name"), 70min).value();
    EXPECT_EQ(longer.token(), first.token());
    EXPECT_LE(longer.remaining(), 1h);
    EXPECT_NE(a.try_lock(shared("name"), 50min).value().token(), first.token());
    const auto latest = a.try_lock(shared("name"), 1h).value();
    EXPECT_NE(a.try_lock(shared("name"), 90min).value().token(), latest.token());
}

TEST_F(Joining, R48_ends_with_pass_limit) {
    Options options = joining();
    options.pass_limit = 20ms;
    auto locks = connect_to(cluster, options);
    auto first = locks.try_lock(shared("name"), 1h).value();
    EXPECT_TRUE(eventually(
        patience, [&] { return locks.try_lock(shared("name"), 1h).value().token() != first.token(); }));
}

TEST_F(Joining, R48_ends_when_a_local_writer_waits) {
    auto first = a.try_lock(shared("name"), 1h).value();
    auto writer = wait_in_thread(a, "name");
    ASSERT_TRUE(are_queued(cluster, "name", 1));
    EXPECT_FALSE(got(a.try_lock(shared("name"), 1h)));
    ASSERT_TRUE(first.unlock());
    EXPECT_TRUE(writer.get());
}

TEST_F(Joining, R48_ends_when_the_lease_is_revoked) {
    auto first = a.try_lock(shared("name"), 1h).value();
    ASSERT_TRUE(lasts("name", 1s, 1h));
    on_all({"SET", "name", "theirs"});
    ASSERT_EQ(first.extend(1h).error(), errc::lost);
    EXPECT_FALSE(got(a.try_lock(shared("name"), 1h)));
}

TEST_F(Joining, R48_a_reader_that_has_expired_leaves_the_token_to_the_others) {
    auto first = a.try_lock(shared("name"), 1h).value();
    auto brief = a.try_lock(shared("name"), 1h).value();
    static_cast<void>(brief.extend(20ms));
    ASSERT_TRUE(eventually(patience, [&] { return !brief.owns_lock(); }));
    EXPECT_EQ(brief.unlock().error(), errc::lost);
    EXPECT_TRUE(first.extend(1h));
}

TEST_F(Joining, R48_readers_that_waited_together_get_one_lease) {
    auto writer = b.try_lock("name", 1h).value();
    Options options = counting_waits();
    options.retry.decide = nullptr;
    auto locks = connect_to(cluster, options);
    std::vector<std::future<Result<Lock>>> readers(8);
    for (auto& reader : readers) reader = wait_in_thread(locks, shared("name"));
    ASSERT_TRUE(have_waited(8));
    ASSERT_TRUE(writer.unlock());
    std::vector<Lock> held;
    held.reserve(readers.size());
    for (auto& reader : readers) held.push_back(reader.get().value());
    for (const Lock& lock : held) EXPECT_EQ(lock.token(), held.front().token());
}

TEST_F(Joining, R48_an_adopter_gets_a_token_of_its_own) {
    auto staying = a.try_lock(shared("name"), 1h).value();
    auto leaving = a.try_lock(shared("name"), 1h).value();
    const Handoff handoff = leaving.detach();
    EXPECT_FALSE(leaving.owns_lock());
    auto adopted = b.adopt(handoff, 60s).value();
    EXPECT_EQ(adopted.fencing_token(), staying.fencing_token());
    ASSERT_TRUE(adopted.unlock());
    EXPECT_TRUE(staying.extend(1h));
    EXPECT_EQ(staying.detach().token, staying.token());
    EXPECT_NE(a.try_lock(shared("name"), 1h).value().token(), staying.token());
}

TEST_F(Joining, R48_a_hand_over_does_not_bring_back_a_lock_that_was_lost) {
    auto staying = a.try_lock(shared("name"), 1h).value();
    auto leaving = a.try_lock(shared("name"), 1h).value();
    ASSERT_TRUE(lasts("name", 1s, 1h));
    on_all({"DEL", "name"});
    EXPECT_FALSE(leaving.detach());
    EXPECT_FALSE(leaving.owns_lock());
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(Joining, the_observer_hears_of_readers) {
    std::mutex mutex;
    std::string log;
    Options options = joining();
    options.observer = log_to(
        [&](Level, std::string_view line) {
            const std::lock_guard guard{mutex};
            log.append(line).append("\n");
        },
        Level::debug);
    {
        auto locks = connect_to(cluster, options);
        const auto first = locks.try_lock(shared("name"), 1h);
        const auto second = locks.try_lock(shared("name"), 1h);
        EXPECT_TRUE(locks.try_lock("other", 1h).value().share());
    }
    const std::lock_guard guard{mutex};
    EXPECT_THAT(log, HasSubstr("acquired 'name' for reading"));
    EXPECT_THAT(log, HasSubstr("joined the readers of 'name'"));
    EXPECT_THAT(log, HasSubstr("shared 'other'"));
}

TEST_F(SharedMutexes, R48_keep_readers_and_writers_of_all_threads_apart) {
    auto here = connect_to(cluster);
    auto there = connect_to(cluster);
    std::array<SharedMutex, 2> mutexes{SharedMutex{here, "name", {.ttl = 60s}},
                                       SharedMutex{there, "name", {.ttl = 60s}}};
    constexpr int writer = 1000;
    std::atomic<int> inside{0};
    std::atomic<int> overlaps{0};
    const auto work = [&](SharedMutex& mutex, int thread) {
        for (int i = 0; i < 100; ++i) {
            if ((i + thread) % 10 == 0) {
                const std::unique_lock lock{mutex};
                overlaps += inside.fetch_add(writer) != 0 || mutex.held().is_shared() ? 1 : 0;
                std::this_thread::yield();
                inside -= writer;
            } else {
                const std::shared_lock lock{mutex};
                overlaps += ++inside > writer || !mutex.held().is_shared() ? 1 : 0;
                std::this_thread::yield();
                --inside;
            }
        }
    };
    std::vector<std::future<void>> threads(8);
    for (std::size_t i = 0; i < threads.size(); ++i) {
        threads[i] = std::async(std::launch::async, work, std::ref(mutexes[i % 2]), static_cast<int>(i));
    }
    for (auto& thread : threads) thread.get();
    EXPECT_EQ(overlaps, 0);
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(SharedMutexes, a_reader_whose_lease_has_expired_still_keeps_local_writers_out) {
    auto locks = connect_to(cluster);  // `a` would not repeat an attempt that a stall has failed
    SharedMutex mutex{locks, "name", {.ttl = 1s, .renew_limit = 1s}};
    const std::shared_lock reader{mutex};
    ASSERT_TRUE(eventually(patience, [&] { return !mutex.held().owns_lock(); }));
    ASSERT_TRUE(is_clean(cluster));
    EXPECT_FALSE(std::async(std::launch::async, [&] { return mutex.try_lock_for(20ms); }).get());
    EXPECT_THAT(mutex.last_failure().value_or(Failure{errc::unknown}).message(),
                HasSubstr("this process itself holds"));
    EXPECT_TRUE(
        std::async(std::launch::async, [&] { return std::shared_lock{mutex, 10s}.owns_lock(); }).get());
}

TEST_F(SharedMutexes, refuse_what_cannot_work) {
    EXPECT_THROW((SharedMutex{a, shared("name")}), std::invalid_argument);
    EXPECT_THROW((SharedMutex{a, one_of("name", 2)}), std::invalid_argument);
    SharedMutex mutex{a, "name"};
    const std::shared_lock reader{mutex};
    EXPECT_THROW(mutex.lock_shared(), Error);
    EXPECT_THROW(mutex.lock(), Error);
    SharedMutex other{a, "other"};
    const std::unique_lock writer{other};
    EXPECT_THROW(static_cast<void>(other.try_lock_shared()), Error);
    EXPECT_THROW(other.lock(), Error);
}

}  // namespace
}  // namespace redlock::test
