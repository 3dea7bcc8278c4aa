// SPDX-License-Identifier: Apache-2.0
// production_options() and Settings::from_environment(). tests/command has the many forms of the files.
#include "redlock/production.hpp"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <clocale>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>

#include "integration/fixture.hpp"
#include "support/child_process.hpp"
#include "support/variables.hpp"

namespace redlock::test {
namespace {

class Production : public ::testing::Test {
   protected:
    using Values = std::map<std::string, std::string>;

    [[nodiscard]] static Settings settings_with(Values values) {
        values.emplace("REDLOCK_NODES", "redis://a,redis://b,redis://c");
        const Variables variables{std::move(values)};
        return Settings::from_environment();
    }

    [[nodiscard]] static std::string refusal_of(const Values& values) {
        try {
            static_cast<void>(settings_with(values));
        } catch (const std::exception& error) {
            return error.what();
        }
        return "accepted";
    }

    std::string write(const char* name, const std::string& text) const {
        std::ofstream{files_.file(name)} << text;
        return files_.file(name);
    }

    [[nodiscard]] static bool can_lock(const Settings& settings) {
        Redlock locks{settings.nodes, settings.options};
        return got(locks.lock("name", {.wait = patience}));
    }

    TemporaryDirectory files_;
};

TEST_F(Production, has_the_default_options) {
    for (const Options& options : {Options{}, production_options(), settings_with({}).options}) {
        EXPECT_EQ(options.quorum_timeout, 1s);
        EXPECT_EQ(options.close_timeout, 1s);
        EXPECT_EQ(options.fence_ttl, 10min);
        EXPECT_EQ(options.restart_quarantine, std::nullopt);
        EXPECT_THAT(options.owner, ::testing::MatchesRegex(".+:" + std::to_string(::getpid())));
        EXPECT_NE(options.observer, nullptr);
        EXPECT_FALSE(options.credentials);
        EXPECT_TRUE(options.watch_idle);
    }
}

// A daemon may close standard error at any time, and one of its sockets then gets that number.
TEST_F(Production, logs_to_standard_error_but_not_to_a_descriptor_that_has_its_number) {
    const auto log = Options{}.observer;
    const FileDescriptor saved{::dup(STDERR_FILENO)};
    const FileDescriptor file{::open(write("log", "").c_str(), O_WRONLY | O_CLOEXEC)};
    MisuseEvent event;
    for (const int flags : {0, O_CLOEXEC}) {
        ::dup3(file.get(), STDERR_FILENO, flags);
        event.detail = flags == 0 ? "wanted" : "stray";
        log->on_misuse(event);
    }
    ::dup2(saved.get(), STDERR_FILENO);
    std::ifstream written{files_.file("log")};
    EXPECT_EQ(std::string(std::istreambuf_iterator<char>{written}, {}), "redlock: warning: wanted\n");
}

TEST_F(Production, reads_each_variable_as_an_environment_file_leaves_it) {
    for (const std::string form : {"%", "%\r", "\"%\"", " '%'\n"}) {
        const auto as_saved = [&](const std::string& value) {
            return std::string{form}.replace(form.find('%'), 1, value);
        };
        const Settings settings =
            settings_with({{"REDLOCK_NODES", ""},
                           {"REDLOCK_NODES_FILE", as_saved(write("nodes", "# ours\r\na:1\r\nb:2\r\n"))},
                           {"REDLOCK_QUARANTINE", as_saved("1m30s")},
                           {"REDLOCK_FENCE_TTL", as_saved("1.5 hours")},
                           {"REDLOCK_FENCE_SUFFIX", as_saved("fence")},
                           {"REDLOCK_QUEUE_SUFFIX", as_saved("queue")},
                           {"REDLOCK_META_PREFIX", as_saved("app:")},
                           {"REDLOCK_USER", as_saved("alice")},
                           {"REDLOCK_PASSWORD_FILE", as_saved(write("password", "secret\n"))}});
        ASSERT_EQ(settings.nodes.list().size(), 2U);
        EXPECT_EQ(settings.nodes.list()[1].display(), "redis://b:2");
        EXPECT_EQ(settings.options.restart_quarantine, 90s);
        EXPECT_EQ(settings.options.fence_ttl, 90min);
        EXPECT_EQ(settings.options.fence_suffix, "fence");
        EXPECT_EQ(settings.options.queue_suffix, "queue");
        EXPECT_EQ(settings.options.meta_prefix, "app:");
    }
}

TEST_F(Production, takes_an_empty_variable_for_unset) {
    Values values;
    for (const char* name :
         {"NODES_FILE", "USER", "PASSWORD", "PASSWORD_FILE", "QUARANTINE", "FENCE_TTL", "FENCE_SUFFIX",
          "QUEUE_SUFFIX", "META_PREFIX", "CA", "CERT", "KEY", "SERVER_NAME"}) {
        values[std::string{"REDLOCK_"} + name] = "";
    }
    const Options options = settings_with(values).options;
    EXPECT_EQ(options.restart_quarantine, std::nullopt);
    EXPECT_EQ(options.fence_ttl, 10min);
    EXPECT_EQ(options.fence_suffix, "redlock-fence");
    EXPECT_EQ(options.meta_prefix, "redlock-");
    EXPECT_FALSE(options.credentials);
}

TEST_F(Production, takes_a_blank_variable_for_unset) {
    for (const char* blank : {"\r", "\"\""}) {
        const Settings settings = settings_with({{"REDLOCK_NODES", blank},
                                                 {"REDLOCK_NODES_FILE", write("nodes", "a:1")},
                                                 {"REDLOCK_USER", blank},
                                                 {"REDLOCK_PASSWORD", blank},
                                                 {"REDLOCK_PASSWORD_FILE", write("password", "secret")}});
        const Credentials login = settings.options.credentials(settings.nodes.list().at(0));
        EXPECT_EQ(login.user, "");
        EXPECT_EQ(login.password, "secret");
    }
}

TEST_F(Production, names_a_bad_variable_and_never_a_secret) {
    const std::string joined_line = write("nodes", "a:1") + " REDLOCK_PASSWORD=hunter2";
    const std::multimap<std::string, std::string> bad{
        {"REDLOCK_NODES", "redis://:hunter2@a:port"},
        {"REDLOCK_NODES", "redis://:hunter2@a,,redis://b"},
        {"REDLOCK_NODES", "hunter2"},
        {"REDLOCK_NODES_FILE", "redis://:hunter2@a"},
        {"REDLOCK_NODES_FILE", joined_line},
        {"REDLOCK_USER", "hunter2"},
        {"REDLOCK_PASSWORD", "hunter2" + std::string(20'000, 'x')},
        {"REDLOCK_PASSWORD_FILE", "hunter2"},
        {"REDLOCK_QUARANTINE", "hunter2"},
        {"REDLOCK_QUARANTINE", "-1"},
        {"REDLOCK_QUARANTINE", "400d"},
        {"REDLOCK_FENCE_TTL", "1,5h"},
        {"REDLOCK_FENCE_TTL", "0"},
        {"REDLOCK_FENCE_SUFFIX", "{hunter2}"},
        {"REDLOCK_FENCE_SUFFIX", "redlock-queue"},
        {"REDLOCK_QUEUE_SUFFIX", "a, but must hunter2"},
        {"REDLOCK_META_PREFIX", "a\x1b hunter2"},
        {"REDLOCK_CA", "hunter2"},
        {"REDLOCK_CERT", "hunter2"},
        {"REDLOCK_SERVER_NAME", "hunter2"}};
    for (const auto& [name, value] : bad) {
        Values values{{name, value}};
        if (name == "REDLOCK_NODES_FILE") values["REDLOCK_NODES"] = "";
        const std::string text = refusal_of(values);
        EXPECT_THAT(text, ::testing::StartsWith("redlock: "));
        EXPECT_THAT(text, ::testing::HasSubstr(name));
        EXPECT_THAT(text, ::testing::Not(::testing::ContainsRegex("hunter2|Options::|--"))) << name;
    }
}

TEST_F(Production, refuses_a_unit_without_a_number) {
    for (const char* name : {"REDLOCK_QUARANTINE", "REDLOCK_FENCE_TTL"}) {
        for (const char* unit : {"s", " MS", "hours", "\"m\""})
            EXPECT_THAT(refusal_of({{name, unit}}), ::testing::HasSubstr("has a unit, but no number"))
                << unit;
    }
}

TEST_F(Production, refuses_a_quarantine_that_may_be_in_milliseconds) {
    for (const char* time : {"1000", "30000", "30000.0", "30_000", "+30000 ", "3e4"}) {
        EXPECT_THAT(refusal_of({{"REDLOCK_QUARANTINE", time}}), ::testing::HasSubstr("needs a unit")) << time;
    }
    EXPECT_EQ(settings_with({{"REDLOCK_QUARANTINE", "999"}}).options.restart_quarantine, 999s);
    EXPECT_EQ(settings_with({{"REDLOCK_QUARANTINE", "30000ms"}}).options.restart_quarantine, 30s);
}

TEST_F(Production, refuses_a_host_without_a_db_if_the_environment_names_another_database_there) {
    const auto is_refused = [](const Values& environment, const Values& entries) {
        const Variables variables{environment};
        try {
            static_cast<void>(Settings::from(entries));
        } catch (const std::invalid_argument& error) {
            return std::string_view{error.what()}.contains("names database 3");
        }
        return false;
    };
    const Values third{{"REDLOCK_NODES", "redis://a/3,redis://127.0.0.1:7000/3,unix:///s?db=3"}};
    for (const char* host : {"a", "A:6379", "localhost:7000", "/s"})
        EXPECT_TRUE(is_refused(third, {{"host", host}})) << host;
    EXPECT_TRUE(is_refused({{"REDLOCK_NODES_FILE", write("nodes", "redis://a/3\n")}}, {{"host", "a"}}));

    for (const char* host : {"b", "a:7000", "localhost"})
        EXPECT_FALSE(is_refused(third, {{"host", host}})) << host;
    EXPECT_FALSE(is_refused(third, {{"host", "a"}, {"db", "0"}}));
    EXPECT_FALSE(is_refused(third, {{"host", "a"}, {"environment", "no"}}));
    for (const char* nodes : {"redis://a", "redis://a/0", "no list"}) {
        const Variables variables{{{"REDLOCK_NODES", nodes}}};
        EXPECT_NO_THROW(static_cast<void>(Settings::from({{"host", "a"}}))) << nodes;
    }
}

TEST_F(Production, failovers_need_no_setting_and_tls_needs_its_header) {
    EXPECT_EQ(refusal_of({{"REDLOCK_NODES", "redis+sentinel://s/main"}}), "accepted");
    EXPECT_THAT(refusal_of({{"REDLOCK_NODES", "rediss://a"}}),
                ::testing::HasSubstr("include <redlock/tls.hpp>"));
}

TEST_F(Production, reads_a_time_alike_in_every_locale) {
    const auto localedef = find_executable("localedef");
    if (!localedef) GTEST_SKIP() << "localedef is not installed";
    const std::string numbers =
        "LC_NUMERIC\ndecimal_point \",\"\nthousands_sep \"\"\ngrouping -1\nEND LC_NUMERIC\n";
    ChildProcess compiler{
        {{*localedef, "-c", "-i", write("numbers", numbers), "-f",
          write("characters", "CHARMAP\n<U002C> \\x2c\nEND CHARMAP\n"), files_.file("comma")}}};
    ASSERT_TRUE(eventually(patience, [&] { return !compiler.running(); }));
    {
        const Variables path{{{"LOCPATH", files_.file("")}}};
        ASSERT_NE(std::setlocale(LC_NUMERIC, "comma"), nullptr);
    }
    EXPECT_EQ(refusal_of({{"REDLOCK_FENCE_TTL", "1.5m"}}), "accepted");
    EXPECT_THAT(refusal_of({{"REDLOCK_FENCE_TTL", "1,500"}}), ::testing::HasSubstr("is not a time"));
    ASSERT_NE(std::setlocale(LC_NUMERIC, "C"), nullptr);
}

TEST_F(Production, follows_a_rotated_password_and_outlives_its_file) {
    RedisServer server{{.password = "first"}};
    const std::string file = write("password", "first\n");
    const auto before = std::filesystem::current_path();
    std::filesystem::current_path(files_.file(""));
    const Settings settings =
        settings_with({{"REDLOCK_NODES", server.uri()}, {"REDLOCK_PASSWORD_FILE", "password"}});
    std::filesystem::current_path(before);
    EXPECT_TRUE(can_lock(settings));

    server.query({"CONFIG", "SET", "requirepass", "second"});
    write("password", "second\n");
    EXPECT_TRUE(can_lock(settings));

    server.query({"CONFIG", "SET", "requirepass", "first"});
    write("password", "");
    EXPECT_TRUE(can_lock(settings));
    std::filesystem::remove(file);
    EXPECT_TRUE(can_lock(settings));
}

// The destructor of a global Redlock may have to log in again, for its last release.
TEST_F(Production, supplies_a_password_during_the_exit) {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    const auto exit_with_late_login = [] {
        static std::optional<Settings> settings;
        static_cast<void>(std::atexit([] {
            const Credentials login = settings->options.credentials(settings->nodes.list().at(0));
            std::_Exit(login.password == "secret" ? 0 : 1);
        }));
        settings = settings_with({{"REDLOCK_NODES", "unix:///none"}, {"REDLOCK_PASSWORD", "secret\n"}});
        ::alarm(20);
        std::exit(2);
    };
    EXPECT_EXIT(exit_with_late_login(), ::testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace redlock::test
