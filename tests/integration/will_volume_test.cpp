// SPDX-License-Identifier: Apache-2.0
// Tests wills on volumes that are frozen or full.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "integration/will_parts.hpp"
#include "redlock/async.hpp"
#include "redlock/mutex.hpp"
#include "redlock/shards.hpp"
#include "support/recorder.hpp"
#include "support/volume.hpp"

namespace redlock::test {
namespace {

[[nodiscard]] Options with_will_on(const Volume& volume) { return Life{{}, volume.path(), {}, {}}.options(); }

class WillOnDisk : public WillsFixture {
   protected:
    void SetUp() override {
        if (!disk_.is_mounted()) GTEST_SKIP() << Volume::needs;
        Options options = with_will_on(disk_);
        options.observer = recorder_;
        options.io_thread = true;
        covered_.emplace(cluster_.uris(), options);
        warm_up(*covered_);
    }

    template <class Call>
    [[nodiscard]] static auto in_background(Call call) {
        return std::async(std::launch::async, std::move(call));
    }

    [[nodiscard]] Lock as_rival(const Resources& resources) {
        return locks_.lock(resources, {.ttl = beyond_the_test, .wait = patience}).value();
    }

    const Volume disk_ = Volume::ext4();
    const std::shared_ptr<Recorder> recorder_ = std::make_shared<Recorder>();
    std::optional<Redlock> covered_;
};

TEST_F(WillOnDisk, R70_no_call_returns_a_lock_that_has_expired_during_a_freeze) {
    std::vector<std::future<Result<Lock>>> calls;
    std::optional<Volume::Freeze> freeze{disk_};
    const Handoff handoff = locks_.try_lock("adopted", 2s).value().detach();
    calls.push_back(in_background([&] { return covered_->try_lock("tried", 2s); }));
    calls.push_back(in_background([&] { return covered_->lock("waited", {.ttl = 2s, .wait = 1500ms}); }));
    calls.push_back(in_background([&] { return sync_wait(covered_->async_try_lock("awaited", 2s)); }));
    calls.push_back(in_background([&] { return covered_->adopt(handoff, 2s); }));
    for (const std::string name : {"tried", "waited", "awaited", "adopted"})
        ASSERT_TRUE(recorder_->hears("acquired " + (name == "adopted" ? name : "granted") + " " + name))
            << recorder_->text();
    Lock rival = as_rival({"tried", "waited", "awaited", "adopted"});
    freeze.reset();
    for (auto& call : calls) {
        const Result<Lock> lock = call.get();
        ASSERT_FALSE(lock);
        EXPECT_EQ(lock.error(), errc::too_slow) << lock.error().message();
    }
    EXPECT_TRUE(rival.extend(beyond_the_test));
}

TEST_F(WillOnDisk, R70_a_mutex_that_has_expired_during_a_freeze_waits_for_the_rival) {
    Mutex mutex{*covered_, "name", {.ttl = 2s, .renew_limit = 2s}};
    std::future<std::uint64_t> entered;
    std::optional<Volume::Freeze> freeze{disk_};
    entered = in_background([&] {
        const std::lock_guard guard{mutex};
        return mutex.held().fencing_token();
    });
    ASSERT_TRUE(recorder_->hears("acquired granted name"));
    Lock rival = as_rival("name");
    freeze.reset();
    EXPECT_TRUE(rival.unlock());
    EXPECT_GT(entered.get(), rival.fencing_token());
}

TEST_F(WillOnDisk, R70_a_freeze_holds_up_no_renewal_raise_release_or_loss) {
    const LockOptions renewed{.ttl = 3s, .wait = patience, .renew = true};
    const Lock raised = covered_->lock("raised", renewed).value();
    const Lock revoked = covered_->lock("revoked", renewed).value();
    Lock released = covered_->lock("released", renewed).value();
    Lock read = covered_->lock("read", renewed).value();
    static_cast<void>(covered_->inspect("read"));  // waits for every node
    std::future<Result<Lock>> blocked;
    std::optional<Volume::Freeze> freeze{disk_};
    blocked = in_background([&] { return sync_wait(covered_->async_lock("new", renewed)); });
    ASSERT_TRUE(recorder_->hears("renewed ok new")) << recorder_->text();

    EXPECT_TRUE(released.unlock());
    EXPECT_TRUE(read.share());
    cluster_[2].query({"INCRBY", "{raised}:redlock-fence", "5000000"});
    cluster_[2].query({"DEL", "raised"});
    for (RedisServer& node : cluster_) node.query({"SET", "revoked", "a rival"});
    EXPECT_TRUE(eventually(patience, [&] { return cluster_.count_holding("raised") == 3; }));
    EXPECT_TRUE(eventually(patience, [&] { return revoked.lost().stop_requested(); }));
    EXPECT_TRUE(recorder_->hears("renewed ok new", 3));
    EXPECT_EQ(blocked.wait_for(0s), std::future_status::timeout) << "the disk must still be frozen";

    freeze.reset();
    const Lock late = blocked.get().value();
    EXPECT_TRUE(late.owns_lock() && raised.owns_lock());
    EXPECT_TRUE(is_listed_in(disk_.path(), late.token().str()));
}

TEST_F(WillOnDisk, R62_the_file_follows_a_lock_and_a_hand_over_at_once_and_a_release_soon) {
    for (int i = 0; i < 20; ++i) {
        Lock lock = covered_->try_lock(std::to_string(i), beyond_the_test).value();
        const std::filesystem::path file =
            *std::find_if(std::filesystem::directory_iterator{disk_.path()}, {},
                          [](const auto& entry) { return entry.is_regular_file(); });
        const auto is_listed = [&, token = lock.token().str()] {  // quicker than the keeper
            std::string start(4096, '\0');
            std::ifstream{file}.read(start.data(), std::ssize(start));
            return start.find(token) != std::string::npos;
        };
        ASSERT_TRUE(is_listed());
        if (i % 2 == 0) {
            ASSERT_TRUE(lock.unlock());
            ASSERT_TRUE(eventually(patience, [&] { return !is_listed(); }));
        } else {
            static_cast<void>(lock.detach());
            ASSERT_FALSE(is_listed());
        }
    }
    Mortal{holds_one, cluster_.uris(), disk_.path()}.process.kill();
    EXPECT_EQ(outcome_of(execute_wills(locks_, disk_.path())), "1");
}

// That extension raises the counters, and a will with the old ceiling would leave the lock alone.
TEST_F(WillOnDisk, R62_the_file_follows_the_first_extension_after_a_shortening_at_once) {
    Lock lock = covered_->try_lock("name", beyond_the_test).value();
    const auto content = [&] {
        const auto file = *std::find_if(std::filesystem::directory_iterator{disk_.path()}, {},
                                        [](const auto& entry) { return entry.is_regular_file(); });
        std::string start(4096, '\0');
        std::ifstream{file.path()}.read(start.data(), std::ssize(start));
        return start;
    };
    for (int i = 0; i < 10; ++i) {
        ASSERT_TRUE(lock.extend(beyond_the_test / 2));
        const std::string before = content();
        ASSERT_TRUE(lock.extend(beyond_the_test));
        ASSERT_NE(content(), before);
    }
}

const Story reuses_descriptors{
    "reuses_descriptors", [](Life& life) {
        Redlock locks{life.nodes, life.options()};
        const int own = ::open(life.argument.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        for (int fd = 3; fd < 256; ++fd) {
            if (std::filesystem::is_regular_file("/proc/self/fd/" + std::to_string(fd))) ::dup2(own, fd);
        }
        const Lock lock = locks.try_lock("name", beyond_the_test).value();
        life.note();
    }};

TEST_F(WillOnDisk, a_file_that_gets_the_wills_descriptor_is_not_written) {
    Mortal{reuses_descriptors, cluster_.uris(), disk_.path(), wills_.file("own")}.process.kill();
    EXPECT_EQ(std::filesystem::file_size(wills_.file("own")), 0U);
    EXPECT_EQ(outcome_of(execute_wills(locks_, disk_.path())), "1");
}

class WillWithoutRoom : public WillsFixture {};

// The copy shares its blocks with the will, so the next change needs a new one.
TEST_F(WillWithoutRoom, a_holder_survives_a_copy_on_a_full_xfs) {
    const Volume disk = Volume::xfs();
    if (!disk.is_mounted()) GTEST_SKIP() << Volume::needs;
    Redlock locks{cluster_.uris(), with_will_on(disk)};
    ASSERT_TRUE(disk.run("cp -a --reflink=always *.will backup"));
    disk.fill();
    const Lock lock = locks.try_lock("name", beyond_the_test).value();
    std::filesystem::remove(disk.path() / "filler");
    EXPECT_TRUE(eventually(patience, [&] { return is_listed_in(disk.path(), lock.token().str()); }));
}

const Story restarts_with_shards{"restarts_with_shards", [](Life& life) {
                                     const Endpoints nodes = life.nodes;
                                     const std::vector<Shard> list{{"first", std::vector{nodes.list()[0]}},
                                                                   {"last", std::vector{nodes.list()[1]}}};
                                     Shards shards{list, life.options()};
                                     const std::size_t freed = execute_wills(shards, life.wills).value();
                                     const Lock first = shards[0].try_lock("name", beyond_the_test).value();
                                     const Lock last = shards[1].try_lock("name", beyond_the_test).value();
                                     life.note(std::to_string(freed));
                                 }};

TEST_F(WillWithoutRoom, dead_wills_stop_no_restart) {
    const Volume small = Volume::tmpfs("1032k");  // exactly two wills
    if (!small.is_mounted()) GTEST_SKIP() << Volume::needs;
    for (const char* freed : {"0", "2", "2"}) {
        Mortal holder{restarts_with_shards, cluster_.uris(), small.path()};
        EXPECT_EQ(holder.note, freed);
        EXPECT_THROW(Redlock(cluster_.uris(), with_will_on(small)), std::system_error)
            << "live wills take the room";
        holder.process.kill();
    }
}

TEST_F(WillWithoutRoom, a_lock_is_covered_once_the_dead_will_is_gone) {
    const Volume small = Volume::tmpfs("1m");
    if (!small.is_mounted()) GTEST_SKIP() << Volume::needs;
    Mortal{holds_one, cluster_.uris(), small.path() / "neighbour"}.process.kill();
    WillLog log;
    Redlock locks{cluster_.uris(), log.added_to(Life{{}, small.path() / "own", {}, {}}.options())};
    const Lock lock = locks.try_lock("early", beyond_the_test).value();
    EXPECT_EQ(outcome_of(execute_wills(locks_, small.path() / "neighbour")), "1");
    ASSERT_TRUE(eventually(patience, [&] { return log.lines().size() == 2; }));
    EXPECT_THAT(log.lines()[0], testing::HasSubstr("No space left"));
    EXPECT_TRUE(is_listed_in(small.path(), lock.token().str()));
}

}  // namespace
}  // namespace redlock::test
