// SPDX-License-Identifier: Apache-2.0
// Time to stop, on real nodes: Lock::expiring(), a leader's stop_time and term, and the loss at renew_limit.
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "integration/fixture.hpp"
#include "redlock/leader.hpp"
#include "redlock/mutex.hpp"
#include "redlock/observer.hpp"
#include "redlock/shards.hpp"
#include "support/recorder.hpp"

namespace redlock::test {
namespace {

class TimeToStop : public ::testing::Test {
   protected:
    // A stall of the machine must last about a second to reach this margin, or to use it up.
    static constexpr auto ttl = 3s;
    static constexpr auto margin = 1s;
    // Near the limit, renewals ask for a shorter ttl, and so gain a part of its drift.
    static constexpr auto drift = 32ms;

    [[nodiscard]] static bool fires(const std::stop_token& token) {
        return eventually(patience, [&] { return token.stop_requested(); });
    }

    // The token must fire while the lock is held, and no sooner than `time` before its end.
    static void expect_notice(const Lock& lock, const std::stop_token& token,
                              std::chrono::milliseconds time) {
        ASSERT_TRUE(fires(token)) << lock.resource();
        EXPECT_LE(lock.remaining(), time + drift) << lock.resource();
        EXPECT_TRUE(lock.owns_lock()) << lock.resource();
        EXPECT_FALSE(lock.lost().stop_requested()) << lock.resource();
    }

    [[nodiscard]] static LockOptions renewed(std::chrono::milliseconds limit = forever) {
        return {.ttl = ttl, .wait = patience, .renew = true, .renew_limit = limit};
    }

    [[nodiscard]] Redlock observed_by(const std::shared_ptr<Observer>& observer,
                                      Options options = brisk()) const {
        options.observer = observer;
        return connect_to(cluster_, options);
    }

    void lead_once(const LeaderOptions& options, const LeaderElection::Work& work) {
        std::stop_source stop;
        const auto once = [&](const Lock& lock, const std::stop_token& end) {
            work(lock, end);
            stop.request_stop();
        };
        LeaderElection{locks_, "office", once, options}.run(stop.get_token());
    }

    Cluster cluster_{3};
    std::shared_ptr<Recorder> seen_ = std::make_shared<Recorder>();
    Redlock locks_ = observed_by(seen_);
};

TEST_F(TimeToStop, every_kind_of_holder_is_told_in_an_outage_and_gets_a_fresh_token_after_it) {
    Shards shards{{Shard{"only", cluster_.uris()}}, brisk()};
    const Lock sharded = shards.lock("sharded", renewed()).value();
    const Lock reader = locks_.lock(shared("read"), renewed()).value();
    const Lock joined = locks_.lock(shared("read"), renewed()).value();
    const Lock permit = locks_.lock(one_of("permit", 2), renewed()).value();
    Mutex mutex{locks_, "written", renewed()};
    const std::lock_guard guard{mutex};
    const std::vector<const Lock*> all{&sharded, &reader, &joined, &permit, &mutex.held()};

    for (int outage = 0; outage < 2; ++outage) {
        std::vector<std::stop_token> tokens;
        for (const Lock* lock : all) {
            ASSERT_TRUE(eventually(patience, [&] { return lock->remaining() > 2 * margin; }));
            tokens.push_back(lock->expiring(margin));
            EXPECT_FALSE(tokens.back().stop_requested());
        }
        cluster_.pause_first(2);
        if (outage == 0) {
            for (std::size_t i = 0; i < all.size(); ++i) expect_notice(*all[i], tokens[i], margin);
        } else {  // the recovery has spread their ends
            for (const std::stop_token& token : tokens) EXPECT_TRUE(fires(token));
        }
        cluster_.resume_all();
    }
}

TEST_F(TimeToStop, a_healthy_lock_is_told_only_before_its_renew_limit) {
    const Lock lock = locks_.lock("name", renewed(4s)).value();
    const auto first_end = lock.expires_at();
    expect_notice(lock, lock.expiring(margin), margin);
    EXPECT_GT(lock.expires_at(), first_end + 900ms);
}

TEST_F(TimeToStop, each_margin_has_its_token_which_follows_extensions_and_ignores_unlock) {
    Lock lock = observed_by(seen_, patient()).lock("name", {.ttl = 10min}).value();
    EXPECT_TRUE(fires(lock.expiring(1h)));
    const std::stop_token late = lock.expiring(1s);
    const std::stop_token early = lock.expiring(1min);
    ASSERT_TRUE(lock.extend(61s));
    expect_notice(lock, early, 1min);
    EXPECT_TRUE(lock.unlock());
    ASSERT_TRUE(seen_->hears("released"));
    EXPECT_FALSE(late.stop_requested());
}

TEST_F(TimeToStop, a_revoked_lock_is_told_at_once) {
    Lock lock = observed_by(seen_, patient()).lock("name", {.ttl = 10min}).value();
    const std::stop_token expiring = lock.expiring(margin);
    Redlock other = connect_to(cluster_);
    ASSERT_TRUE(other.adopt("name", lock.token(), 1min).value().unlock());
    EXPECT_FALSE(lock.extend(10min));
    EXPECT_TRUE(fires(expiring));
    EXPECT_TRUE(fires(lock.expiring(2 * margin)));
}

// The work winds up inside the callback, and must still learn that its time is over.
TEST_F(TimeToStop, a_callback_that_blocks_does_not_hold_back_lost) {
    const Lock lock = locks_.lock("name", {.ttl = 1s, .wait = patience}).value();
    const std::stop_token lost = lock.lost();
    std::promise<bool> has_seen_loss;
    const std::stop_token expiring = lock.expiring(500ms);
    const std::stop_callback wind_up{expiring, [&] { has_seen_loss.set_value(fires(lost)); }};
    ASSERT_TRUE(fires(expiring));
    EXPECT_TRUE(has_seen_loss.get_future().get());
}

TEST_F(TimeToStop, a_margin_out_of_range_is_refused) {
    const Lock lock = locks_.lock("name", renewed()).value();
    EXPECT_NO_THROW(static_cast<void>(lock.expiring(1678ms)));
    for (const std::chrono::milliseconds wrong : {-1ms, 1679ms, forever})
        EXPECT_THROW(static_cast<void>(lock.expiring(wrong)), std::invalid_argument);
    EXPECT_FALSE(Lock{}.expiring(margin).stop_possible());
}

TEST_F(TimeToStop, a_leader_that_is_cut_off_gets_its_stop_time) {
    lead_once({.ttl = ttl, .stop_time = margin}, [&](const Lock& lock, const std::stop_token& end) {
        cluster_.pause_first(2);
        expect_notice(lock, end, margin);
        cluster_.resume_all();
    });
}

TEST_F(TimeToStop, a_leader_with_a_stop_time_of_0_works_until_its_lock_expires) {
    lead_once({.ttl = 1500ms, .term = 1h, .stop_time = 0s},
              [&](const Lock& lock, const std::stop_token& end) {
                  cluster_.pause_first(2);
                  EXPECT_TRUE(fires(end));
                  EXPECT_FALSE(lock.owns_lock());
                  cluster_.resume_all();
              });
}

TEST_F(TimeToStop, a_term_ends_in_order_and_is_no_loss) {
    std::atomic<bool> has_returned{false};
    std::jthread successor;
    lead_once({.ttl = ttl, .term = ttl + 500ms}, [&](const Lock& lock, const std::stop_token& end) {
        successor = std::jthread{[&] {
            lead_once({.ttl = ttl, .term = ttl}, [&](const Lock& next, const std::stop_token& next_end) {
                EXPECT_TRUE(has_returned);
                EXPECT_GT(next.remaining(), ttl / 3);
                EXPECT_FALSE(next_end.stop_requested());
            });
        }};
        expect_notice(lock, end, ttl / 3);
        has_returned = true;
    });
    EXPECT_TRUE(seen_->hears("released", 2)) << seen_->text();
    EXPECT_EQ(seen_->count("lost"), 0U) << seen_->text();
}

TEST_F(TimeToStop, work_that_outlasts_its_stop_time_and_its_term_has_lost_the_lock) {
    lead_once({.ttl = ttl, .term = ttl, .stop_time = 800ms},
              [&](const Lock& lock, const std::stop_token& end) {
                  expect_notice(lock, end, 800ms);
                  EXPECT_TRUE(seen_->hears("lost renew_limit")) << seen_->text();
              });
}

TEST_F(TimeToStop, a_loss_at_the_renew_limit_is_a_warning_that_names_the_option) {
    const auto has_warned = std::make_shared<std::atomic<bool>>(false);
    Redlock locks = observed_by(log_to([has_warned](Level level, std::string_view text) {
        const bool names_option = text.find("renew_limit") != std::string_view::npos;
        if (level == Level::warning && text.starts_with("lost 'job'") && names_option) *has_warned = true;
    }));
    Mutex mutex{locks, "job", {.ttl = 300ms, .wait = patience, .renew = true, .renew_limit = 300ms}};
    const std::lock_guard guard{mutex};
    EXPECT_TRUE(eventually(patience, [&] { return has_warned->load(); }));
}

}  // namespace
}  // namespace redlock::test
