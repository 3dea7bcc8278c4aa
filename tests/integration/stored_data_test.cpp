// SPDX-License-Identifier: Apache-2.0
// Today's code opens what the releases have stored in Redis, in wills and in hand-over texts.
// support/stored/README.md describes that data.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sys/stat.h>

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <map>
#include <memory>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

#include "integration/fixture.hpp"
#include "integration/will_parts.hpp"
#include "redlock/detail/will/file_system.hpp"
#include "redlock/detail/will/format.hpp"
#include "redlock/hiredis/fenced.hpp"
#include "redlock/will.hpp"
#include "support/managed_service.hpp"
#include "support/stored.hpp"
#include "support/will_folder.hpp"

namespace redlock::test {
namespace {

// Nodes with the keys that a release has left. The parameter is the release.
class Stored : public ::testing::TestWithParam<std::string> {
   public:
    explicit Stored(std::size_t count = 1) : nodes{count} {}

    void SetUp() override {
        for (const std::string& line : stored_pieces(stored_by(GetParam()) / "redis.txt")) {
            std::istringstream words{line};
            std::string key;
            std::string ttl;
            words >> key >> ttl >> std::ws;
            std::getline(words, values_[key]);
            for (RedisServer& node : nodes) {
                ASSERT_EQ(node.query({"SET", key, values_[key]}).text, "OK");
                if (ttl != "-1") node.query({"PEXPIRE", key, ttl});
            }
        }
    }

    [[nodiscard]] Redlock connect() const {
        Options options = patient();
        options.fence_suffix = fence_suffix();
        return Redlock{nodes.uris(), options};
    }

    // Returns the counter as the release has left it. It is far ahead of our clock.
    [[nodiscard]] std::uint64_t counter_of(const std::string& name) const {
        return std::stoull(values_.at("{" + name + "}:" + fence_suffix()));
    }

    void expect_tokens_to_rise(const std::string& name) const {
        Redlock locks = connect();
        EXPECT_EQ(locks.inspect(name).value().nodes.at(0).fence, counter_of(name));
        std::uint64_t last = counter_of(name);
        for (const bool is_shared : {false, true, false}) {
            Lock lock = locks.try_lock(ResourceAccess{name, is_shared}, 1min).value();
            EXPECT_GT(lock.fencing_token(), last);
            last = lock.fencing_token();
            EXPECT_TRUE(lock.unlock());
        }
    }

    [[nodiscard]] Handoff stored_handoff(std::size_t line) const {
        return Handoff::parse(stored_pieces(stored_by(GetParam()) / "handoffs.txt").at(line));
    }

    // These return "fenced", or else the reply's text.
    [[nodiscard]] std::string write(const std::string& key, std::uint64_t token) const {
        return outcome_of(hiredis::fenced(*data_, key + ":fence", token, {"SET", key, "8"}));
    }
    [[nodiscard]] std::string read(const std::string& key, std::uint64_t token) const {
        return outcome_of(hiredis::fenced_read(*data_, key + ":fence", token, {"GET", key}));
    }

    Cluster nodes;

   private:
    [[nodiscard]] static std::string fence_suffix() {
        return GetParam() == "0.1" ? "fence" : Options{}.fence_suffix;
    }
    [[nodiscard]] static std::string outcome_of(const Result<hiredis::ReplyPtr>& reply) {
        return std::string{reply ? hiredis::text_of(**reply) : to_string(reply.error().code())};
    }

    std::map<std::string, std::string> values_;
    std::unique_ptr<redisContext, CloseContext> data_{redisConnectUnix(nodes[0].socket_path().c_str())};
};

std::string name_of_release(const ::testing::TestParamInfo<std::string>& release) {
    std::string name = release.param;
    std::ranges::replace(name, '.', '_');
    return name;
}

TEST_P(Stored, tokens_rise_above_its_counter) { expect_tokens_to_rise("orders/counted"); }

TEST_P(Stored, its_lock_holds_and_is_adopted_from_its_text) {
    Redlock locks = connect();
    EXPECT_EQ(locks.try_lock("orders/handed", 1min).error(), errc::contended);
    Lock lock = locks.adopt(stored_handoff(0), {.ttl = 1min}).value();
    EXPECT_GE(lock.fencing_token("orders/handed"), counter_of("orders/handed"));
    const std::uint64_t adopted = lock.fencing_token();
    EXPECT_TRUE(lock.extend(1min));
    EXPECT_TRUE(lock.unlock());
    lock = locks.try_lock("orders/handed", 1min).value();
    EXPECT_GT(lock.fencing_token(), adopted);
}

TEST_P(Stored, its_fence_refuses_late_tokens_and_admits_the_others) {
    EXPECT_EQ(write("written", stored_writer - 1), "fenced");
    EXPECT_EQ(read("written", stored_writer - 1), "fenced");
    EXPECT_EQ(read("written", stored_writer), "7");
    EXPECT_EQ(write("written", stored_writer), "OK");
    EXPECT_EQ(write("written", stored_writer + 1), "OK");
    EXPECT_EQ(write("written", stored_writer), "fenced");
}

INSTANTIATE_TEST_SUITE_P(By, Stored, ::testing::Values("0.1", "0.2", "0.3", "0.4", "0.5", "0.7"),
                         name_of_release);

class StoredReaders : public Stored {};

TEST_P(StoredReaders, its_reader_holds_and_is_adopted_from_its_text) {
    Redlock locks = connect();
    EXPECT_EQ(locks.try_lock("catalog", 1min).error(), errc::contended);
    Lock lock = locks.adopt(stored_handoff(1), {.ttl = 1min}).value();
    EXPECT_TRUE(lock.is_shared("catalog"));
    EXPECT_FALSE(lock.is_shared("orders/mixed"));
    EXPECT_GE(lock.fencing_token("orders/mixed"), counter_of("orders/mixed"));
    EXPECT_TRUE(lock.unlock());
    lock = locks.try_lock("catalog", 1min).value();
    EXPECT_GT(lock.fencing_token(), counter_of("catalog"));
}

TEST_P(StoredReaders, its_side_key_tells_the_readers_token_from_the_writers) {
    EXPECT_EQ(read("read", stored_writer - 1), "fenced");
    EXPECT_EQ(read("read", stored_writer), "7");
    EXPECT_EQ(write("read", stored_reader - 1), "fenced");
    EXPECT_EQ(write("read", stored_reader), "OK");
    EXPECT_EQ(read("read", stored_reader - 1), "fenced");
    EXPECT_EQ(read("read", stored_reader + 1), "8");
}

INSTANTIATE_TEST_SUITE_P(By, StoredReaders, ::testing::Values("0.3", "0.4", "0.5", "0.7"), name_of_release);

class StoredZero : public Stored {};

TEST_P(StoredZero, tokens_rise_above_its_raised_counter) {
    ASSERT_THAT(nodes[0].get("{orders/raised}:redlock-fence").value_or(""), ::testing::StartsWith("0"));
    expect_tokens_to_rise("orders/raised");
}

INSTANTIATE_TEST_SUITE_P(By, StoredZero, ::testing::Values("0.5", "0.7"), name_of_release);

class StoredWill : public Stored {
   public:
    StoredWill() : Stored{3} {}  // as many as the holder had

    [[nodiscard]] static std::filesystem::path original() {
        for (const auto& file : std::filesystem::directory_iterator{stored_by(GetParam())}) {
            if (file.path().extension() == ".will") return file.path();
        }
        throw std::runtime_error{GetParam() + " has no will"};
    }

    // Returns the path of a copy, whose name begins with this boot instead of the original's.
    [[nodiscard]] std::filesystem::path copy_will() const {
        const std::string name = original().filename();
        std::filesystem::path copy =
            wills.path() / (std::to_string(redlock::detail::this_boot()) + name.substr(name.find('-')));
        set_content(copy, stored_bytes(original()));
        return copy;
    }

    // The header names the boot, the device and the inode, and has a seal over them. All other bytes stay.
    static void make_genuine(const std::filesystem::path& copy) {
        constexpr std::size_t seal_at = 16;
        constexpr std::size_t sealed_from = 20;
        constexpr std::size_t identity_at = 24;
        constexpr std::size_t header_size = 512;
        struct stat about{};
        ASSERT_EQ(::stat(copy.c_str(), &about), 0);
        const redlock::detail::FileIdentity identity =
            redlock::detail::identity_of(about, redlock::detail::this_boot());
        std::string bytes = stored_bytes(copy);
        std::memcpy(&bytes.at(identity_at), &identity, sizeof identity);
        const std::uint32_t seal =
            redlock::detail::seal_of(bytes.substr(sealed_from, header_size - sealed_from));
        std::memcpy(&bytes.at(seal_at), &seal, sizeof seal);
        set_content(copy, bytes);
    }

    WillFolder wills;
};

TEST_P(StoredWill, frees_its_locks_and_their_tokens_rise) {
    if (std::endian::native != std::endian::little) GTEST_SKIP() << "the stored will is little-endian";
    Redlock locks = connect();
    const std::filesystem::path copy = copy_will();
    // This refusal comes last, so the release's own seals have passed.
    const auto refused = execute_wills(locks, wills.path());
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().message(), ::testing::HasSubstr("is a copy of a will"));
    EXPECT_EQ(locks.try_lock("will/a", 1min).error(), errc::contended);

    make_genuine(copy);
    EXPECT_EQ(execute_wills(locks, wills.path()).value(), 3U);
    EXPECT_TRUE(std::filesystem::is_empty(wills.path()));
    for (const char* name : {"will/a", "will/b", "gpu/0"}) expect_tokens_to_rise(name);
}

INSTANTIATE_TEST_SUITE_P(By, StoredWill, ::testing::Values("0.4", "0.5", "0.7"), name_of_release);

std::string stored_mark(const char* release) {
    return stored_pieces(stored_by(release) / "redlock-since.txt").at(0);
}

// Today's client cannot tell from these whether the server has forgotten locks.
TEST(StoredMark, of_an_earlier_format_is_replaced_and_begins_a_quarantine) {
    RedisServer server;
    for (const char* release : {"0.3", "0.7"}) {
        SCOPED_TRACE(release);
        server.query({"SET", "redlock-since", stored_mark(release)});
        const Failure failure = Redlock{server.uri(), patient()}.lock("a", one_attempt).error();
        EXPECT_TRUE(failure.quarantine_remaining()) << failure.message();
        EXPECT_THAT(server.get("redlock-since").value(),
                    ::testing::HasSubstr(server.info("server", "run_id")));
    }
}

// The mark names a process that is gone, so it counts only where INFO has no run ID.
TEST(StoredMark, counts_with_its_age_and_shows_a_restart) {
    RedisServer server;
    server.query({"SET", "redlock-since", stored_mark("0.8")});
    const ManagedService service{server, {.hidden_fields = {"run_id"}}};
    EXPECT_TRUE(got(Redlock{service.uri(), patient()}.lock("a", one_attempt)));
    EXPECT_EQ(server.get("redlock-since"), stored_mark("0.8"));
    EXPECT_THAT(Redlock(server.uri(), patient()).lock("b", one_attempt).error().message(),
                ::testing::HasSubstr("it has restarted"));
}

}  // namespace
}  // namespace redlock::test
