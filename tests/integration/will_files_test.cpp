// SPDX-License-Identifier: Apache-2.0
// Tests the file of a will: how long it exists, and that a wrong one frees nothing.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <cstring>
#include <filesystem>
#include <optional>
#include <stdexcept>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "integration/will_parts.hpp"

namespace redlock::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;
using testing::StartsWith;
using testing::ThrowsMessage;

class WillFiles : public WillsFixture {
   protected:
    // Checks that the only problem is this file, and that the dead holder's lock stays.
    void expect_refusal(const std::filesystem::path& file, const std::string& why) {
        EXPECT_THAT(execute(), StartsWith("invalid_argument: '" + file.string() + "' " + why));
        EXPECT_TRUE(exists(symlink_status(file)));
        EXPECT_EQ(cluster_.count_holding("name"), 3U);
    }
};

TEST_F(WillFiles, only_its_owner_reads_it_and_it_lasts_as_long_as_a_lock) {
    std::optional<Redlock> locks{std::in_place, cluster_.uris(), with_will()};
    ASSERT_THAT(files(), SizeIs(1));
    using std::filesystem::perms;
    EXPECT_EQ(status(files()[0]).permissions(), perms::owner_read | perms::owner_write);
    EXPECT_EQ(file_size(files()[0]), 1025U * 512);
    std::optional<Lock> lock = locks->try_lock("name", beyond_the_test).value();
    EXPECT_EQ(outcome_of(execute_wills(*locks, wills_.path())), "0");
    locks.reset();
    EXPECT_EQ(execute(), "0");
    EXPECT_THAT(files(), SizeIs(1));
    lock.reset();
    EXPECT_THAT(files(), IsEmpty());
}

TEST_F(WillFiles, threads_leave_no_entry_behind) {
    Redlock locks{cluster_.uris(), with_will({.capacity = 6})};
    const std::string empty = content_of(files().at(0));
    std::vector<std::jthread> threads;
    threads.reserve(4);
    for (int t = 0; t < 4; ++t) {
        threads.emplace_back([&locks, t] {
            const std::string name = std::to_string(t % 3);
            for (int i = 0; i < 50; ++i) EXPECT_TRUE(got(locks.lock({name, name + "b"}, {.wait = 1min})));
        });
    }
    threads.clear();
    EXPECT_TRUE(content_of(files().at(0)) == empty);
}

TEST_F(WillFiles, R61_a_copy_frees_nothing) {
    const Mortal holder{holds_one, cluster_.uris(), wills_.path()};
    const std::filesystem::path copy = wills_.path() / "backup.will";
    std::filesystem::copy_file(files().at(0), copy);
    expect_refusal(copy, "is a copy of a will, so it frees nothing");
}

// A cloned disk has the same device and inode.
TEST_F(WillFiles, R61_a_will_of_another_boot_frees_nothing) {
    dies_after(holds_one);
    const std::filesystem::path file = files().at(0);
    std::string bytes = content_of(file);
    redlock::detail::WillHeader header;
    std::memcpy(static_cast<void*>(&header), bytes.data(), sizeof header);
    ++header.file.boot;
    header.seal = header.due_seal();
    set_content(file, bytes.replace(0, sizeof header, redlock::detail::bytes_of(header)));
    expect_refusal(file, "is a copy of a will");

    set_content(file, "a power failure has garbled it");
    std::filesystem::rename(file, wills_.path() / redlock::detail::will_name(header.file));
    WillLog log;
    {
        Redlock logged{cluster_.uris(), log.added_to(patient())};
        EXPECT_EQ(outcome_of(execute_wills(logged, wills_.path())), "0");
    }
    EXPECT_THAT(log.lines(), testing::ElementsAre(HasSubstr(".will' has another boot ID")));
    EXPECT_THAT(files(), IsEmpty());
    EXPECT_EQ(cluster_.count_holding("name"), 3U);
}

TEST_F(WillFiles, R61_a_damaged_will_frees_nothing) {
    dies_after(holds_one);
    const std::filesystem::path file = files().at(0);
    const std::string whole = content_of(file);
    const auto flipped = [&](std::size_t at) {
        std::string bytes = whole;
        bytes[at] ^= 2;
        return bytes;
    };
    const std::vector<std::pair<std::string, std::string>> cases{
        {"", "is truncated to 0 bytes"},
        {whole.substr(0, 4096), "is truncated to 4096 of 524800 bytes"},
        {whole + "\n", "is longer than its 524800 bytes"},
        {flipped(0), "is not a will"},
        {flipped(12), "has format 3, but this release reads format 1"},
        {flipped(70), "has a damaged header"},
        {flipped(whole.size() - 1), "has a damaged slot at byte 524288"}};
    for (const auto& [bytes, why] : cases) {
        set_content(file, bytes);
        expect_refusal(file, why);
    }
    set_content(file, whole);
    EXPECT_EQ(execute(), "1");
}

TEST_F(WillFiles, a_foreign_file_is_named_and_keeps_no_will_from_being_executed) {
    set_content(wills_.file("README"), "not looked at");
    const std::filesystem::path odd = wills_.path() / "0\x1b.will";
    const auto expect_named = [&](const char* why) {
        EXPECT_THAT(execute(), HasSubstr(std::string{"/0\\x1b.will' "} + why));
        EXPECT_TRUE(std::filesystem::remove(odd));
    };
    ASSERT_EQ(::mkfifo(odd.c_str(), 0600), 0);
    expect_named("is not a regular file");
    std::filesystem::create_symlink("/dev/zero", odd);
    expect_named("is not a regular file");
    set_content(odd, "");
    std::filesystem::resize_file(odd, std::uintmax_t{1} << 40U);
    expect_named("is not a will");

    set_content(wills_.file("2026-12-30.will"), "my last will");
    dies_after(holds_one);
    EXPECT_THAT(execute(),
                AllOf(HasSubstr("2026-12-30.will' is not a will"), HasSubstr("resources freed: 1")));
    EXPECT_EQ(cluster_.count_holding("name"), 0U);
    EXPECT_THAT(files(), SizeIs(2));
}

TEST_F(WillFiles, a_will_that_a_cleaner_removes_comes_back) {
    const std::filesystem::path directory = wills_.path() / "orders";
    ASSERT_EQ(::mkdir(directory.c_str(), 0700), 0);
    Mortal holder{holds_one, cluster_.uris(), directory};
    const auto comes_back = [&] {
        return eventually(patience, [&] { return is_listed_in(directory, holder.note); });
    };
    holder.process.stop();
    std::filesystem::remove_all(directory);
    holder.process.resume();
    ASSERT_TRUE(comes_back());
    EXPECT_EQ(status(directory).permissions(), std::filesystem::perms::owner_all);
    std::filesystem::resize_file(files().at(0), 0);
    ASSERT_TRUE(comes_back());
    EXPECT_EQ(outcome_of(execute_wills(locks_, directory)), "0");
    holder.process.kill();
    EXPECT_EQ(outcome_of(execute_wills(locks_, directory)), "1");
}

TEST_F(WillFiles, R61_a_will_that_was_moved_away_frees_nothing) {
    const Mortal holder{holds_one, cluster_.uris(), wills_.file("here")};
    std::filesystem::rename(wills_.file("here"), wills_.file("there"));
    ASSERT_TRUE(eventually(patience, [&] { return is_listed_in(wills_.file("here"), holder.note); }));
    EXPECT_FALSE(is_listed_in(wills_.file("there"), holder.note));
    EXPECT_EQ(outcome_of(execute_wills(locks_, wills_.file("there"))), "0");
    EXPECT_EQ(cluster_.count_holding("name"), 3U);
}

TEST_F(WillFiles, the_log_says_if_a_will_cannot_come_back) {
    WillLog log;
    Options options = log.added_to(patient());
    const std::filesystem::path directory = wills_.path() / "orders";
    options.will = will_in(directory);
    {
        Redlock locks{cluster_.uris(), options};
        std::filesystem::remove_all(directory);
        set_content(directory, "a file is in the way");
        const Lock lock = locks.try_lock("name", beyond_the_test).value();
        std::filesystem::remove(directory);
        ASSERT_TRUE(eventually(patience, [&] { return log.lines().size() == 2; }));
        EXPECT_TRUE(is_listed_in(directory, lock.token().str()));
    }
    EXPECT_THAT(log.lines(), testing::ElementsAre(
                                 HasSubstr("covers no lock until it has a file: cannot create the directory"),
                                 HasSubstr("is back")));
    EXPECT_THAT(files(), IsEmpty());
}

const Story changes_its_root{"changes_its_root", [](Life& life) {
                                 Redlock locks{life.nodes, life.options()};
                                 static_cast<void>(locks.nodes());  // connects
                                 if (::chroot(life.notes.c_str()) != 0) return life.note("refused");
                                 life.notes = "/";
                                 const Lock lock = locks.try_lock("name", beyond_the_test).value();
                                 life.note();
                             }};

TEST_F(WillFiles, a_holder_that_changes_its_root_keeps_its_will) {
    if (dies_after(changes_its_root) == "refused") GTEST_SKIP() << "chroot needs root";
    EXPECT_EQ(execute(), "1");
}

const Story has_no_space{"has_no_space", [](Life& life) {
                             ::signal(SIGXFSZ, SIG_IGN);
                             const rlimit limit{100'000, 100'000};
                             ::setrlimit(RLIMIT_FSIZE, &limit);
                             try {
                                 const Redlock locks{life.nodes, life.options()};
                             } catch (const std::system_error& error) {
                                 life.note(error.what());
                             }
                         }};

TEST_F(WillFiles, the_constructor_throws_if_the_file_cannot_get_its_blocks) {
    EXPECT_THAT(dies_after(has_no_space), StartsWith("redlock: cannot create a will of 524800 bytes in '"));
    EXPECT_THAT(files(), IsEmpty());
}

TEST_F(WillFiles, R61_wrong_settings_are_refused) {
    using Invalid = std::invalid_argument;
    EXPECT_THAT([] { return will_in("/proc"); },
                ThrowsMessage<Invalid>(HasSubstr("need tmpfs, ext4 or XFS")));
    EXPECT_THAT(outcome_of(execute_wills(locks_, "/proc")), HasSubstr("need tmpfs, ext4 or XFS"));
    EXPECT_THAT(outcome_of(execute_wills(locks_, wills_.file("none"))),
                HasSubstr("No such file or directory"));
    EXPECT_THAT([] { return will_in(""); }, ThrowsMessage<Invalid>(HasSubstr("is empty")));
    EXPECT_THAT([] { return will_in("/dev/null/x"); },
                ThrowsMessage<std::system_error>(HasSubstr("'/dev/null/x'")));
    for (const std::uint32_t capacity : {0U, 131'073U}) {
        EXPECT_THAT([&] { return with_will({.capacity = capacity}); },
                    ThrowsMessage<Invalid>(HasSubstr("WillOptions::capacity")));
    }
    Options unfenced = with_will();
    unfenced.fencing = false;
    EXPECT_THAT([&] { return connect_to(cluster_, unfenced); },
                ThrowsMessage<Invalid>(HasSubstr("Options::will")));
    EXPECT_THAT(files(), IsEmpty());
}

}  // namespace
}  // namespace redlock::test
