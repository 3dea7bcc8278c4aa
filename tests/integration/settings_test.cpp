// SPDX-License-Identifier: Apache-2.0
// Settings::from(), the constructor that takes Settings, and the names in their remedies.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstring>
#include <exception>
#include <fstream>
#include <map>
#include <string>
#include <string_view>
#include <type_traits>
#include <unordered_map>
#include <utility>
#include <vector>

#include "integration/fixture.hpp"
#include "redlock/detail/nodes/remedies.hpp"
#include "redlock/production.hpp"
#include "support/fake_node.hpp"
#include "support/sentinel_setup.hpp"
#include "support/standard_error.hpp"
#include "support/variables.hpp"

namespace redlock::test {
namespace {

// Returns the remedy for the first error, or an empty string.
std::string first_remedy(const CheckReport& report) {
    for (const Finding& finding : report.findings) {
        if (finding.severity == Severity::error) return finding.remedy;
    }
    return {};
}

struct GivenSettings : testing::Test {
    [[nodiscard]] static std::string node_of(const Settings::Entries& entries) {
        return Settings::from(entries).nodes.list().at(0).display();
    }

    [[nodiscard]] static std::string refusal_of(const Settings::Entries& entries) try {
        return node_of(entries) + " is accepted";
    } catch (const std::invalid_argument& error) {
        return error.what();
    }

    [[nodiscard]] static Credentials login_of(const Settings::Entries& entries) {
        const Settings settings = Settings::from(entries);
        return settings.options.credentials ? settings.options.credentials(settings.nodes.list().at(0))
                                            : Credentials{};
    }

    // Returns the remedy for the node's fault from check(), and expects the log to have the same.
    [[nodiscard]] static std::string remedy_for(Settings settings) {
        const StandardError log;
        settings.options.node_timeout = settings.options.connect_timeout = patience;
        std::string remedy = first_remedy(Redlock{settings}.check().value());
        EXPECT_THAT(log.lines("fix: " + remedy), testing::SizeIs(1)) << remedy;
        return remedy;
    }

    TemporaryDirectory files;
};

TEST_F(GivenSettings, give_the_recommended_options_and_the_quarantine_of_the_variable) {
    const Variables variables{{{"REDLOCK_NODES", "redis://a"}, {"REDLOCK_QUARANTINE", "30s"}}};
    for (const Redlock& locks : {Redlock{Settings::from_environment()}, Redlock(Settings::from({})),
                                 Redlock{Settings::from({{"host", "b"}})},
                                 Redlock{Settings::from({{"host", "b"}, {"quarantine", " "}})}}) {
        EXPECT_EQ(locks.options().restart_quarantine, 30s);
        EXPECT_EQ(locks.options().quorum_timeout, 1s);
        EXPECT_TRUE(locks.options().watch_idle);
    }
    EXPECT_EQ(Settings::from({{"quarantine", "1m"}}).options.restart_quarantine, 1min);
    EXPECT_EQ(Settings::from({{"host", "b"}, {"environment", "No"}}).options.restart_quarantine,
              std::nullopt);
    EXPECT_THAT(refusal_of({{"environment", "no"}}), testing::HasSubstr("no nodes"));
    EXPECT_EQ(Settings::from({{"owner", "billing-1"}}).options.owner, "billing-1");
    static_assert(!std::is_convertible_v<Settings, Redlock>);
}

TEST_F(GivenSettings, come_from_any_range_of_pairs) {
    const std::string host = "a";
    const char* const unset = nullptr;
    EXPECT_EQ(node_of({{"host", host}, {"port", std::string_view{"1"}}, {"password", unset}}), "redis://a:1");
    EXPECT_EQ(node_of(std::map<std::string, std::string>{{"host", "a"}, {"db", "2"}}), "redis://a:6379/2");
    EXPECT_EQ(node_of(std::unordered_map<std::string_view, const char*>{{"host", "a"}}), "redis://a:6379");
    EXPECT_EQ(node_of(std::vector<std::pair<std::string, std::string>>{{"nodes", "tcp://a:1"}}),
              "redis://a:1");
}

TEST_F(GivenSettings, take_an_address_as_people_type_it) {
    for (const char* host : {"::1", "[::1]", " ::1\r\n", "\"[::1]\""})
        EXPECT_EQ(node_of({{"host", host}, {"port", " 6380 "}}), "redis://[::1]:6380");
    EXPECT_EQ(node_of({{"host", "fe80::1%eth0"}}), "redis://[fe80::1%eth0]:6379");
    EXPECT_EQ(node_of({{"host", "[::1]:7"}}), "redis://[::1]:7");
    EXPECT_EQ(node_of({{"host", "Cache.Example:7"}, {"db", "'03'"}}), "redis://cache.example:7/3");
    EXPECT_EQ(node_of({{"host", "/run/a b?%@.sock"}, {"port", ""}, {"db", "1"}}),
              "unix:///run/a b?%@.sock?db=1");
    EXPECT_EQ(node_of({{"host", "a"}, {"tls", "off"}, {"ca", "unused.pem"}}), "redis://a:6379");
}

TEST_F(GivenSettings, take_a_password_literally) {
    RedisServer server{{.tcp = true}};
    const std::string port = std::to_string(server.port());
    for (const char* typed :
         {"p@ss/w#rd%41?", " two words ", "\"quoted\"", "REDLOCK_PASSWORD=x", "line\n", " "}) {
        server.query({"CONFIG", "SET", "requirepass", typed});
        Redlock locks{Settings::from({{"host", "127.0.0.1"}, {"port", port}, {"password", typed}})};
        EXPECT_TRUE(got(locks.lock("name", {.wait = patience}))) << typed;
    }
}

TEST_F(GivenSettings, with_an_address_take_no_login_and_no_tls_from_the_variables) {
    std::ofstream{files.file("nodes")} << "a:1";
    const Variables variables{{{"REDLOCK_NODES", "redis://other"},
                               {"REDLOCK_USER", "other"},
                               {"REDLOCK_PASSWORD", "other"},
                               {"REDLOCK_PASSWORD_FILE", "/nonexistent"},
                               {"REDLOCK_SENTINEL_PASSWORD", "other"},
                               {"REDLOCK_CA", "/nonexistent"},
                               {"REDLOCK_QUARANTINE", "1s"}}};
    for (const Settings& settings :
         {Settings::from({{"host", "a"}}), Settings::from({{"nodes", "redis+sentinel://s/m"}}),
          Settings::from({{"nodes_file", files.file("nodes")}})}) {
        EXPECT_NE(settings.nodes.list().at(0).host(), "other");
        EXPECT_FALSE(settings.options.credentials);
        EXPECT_FALSE(settings.options.sentinel_credentials);
    }
    EXPECT_EQ(login_of({{"host", "a"}, {"password", "own"}}).user, "");
}

TEST_F(GivenSettings, without_an_address_replace_the_variables_one_by_one) {
    std::ofstream{files.file("password")} << "filed\n";
    const Variables variables{
        {{"REDLOCK_NODES", "redis://a"}, {"REDLOCK_PASSWORD", "theirs"}, {"REDLOCK_PORT", "tcp://b:1"}}};
    EXPECT_EQ(login_of({{"user", "alice"}}).password, "theirs");
    EXPECT_EQ(login_of({{"password", "own"}}).password, "own");
    EXPECT_EQ(login_of({{"password", ""}}).password, "");
    EXPECT_EQ(login_of({{"password", ""}, {"password_file", files.file("password")}}).password, "filed");
    EXPECT_EQ(login_of({{"password_file", files.file("password")}}).password, "filed");
    EXPECT_EQ(node_of({{"owner", "me"}}), "redis://a:6379");
}

TEST_F(GivenSettings, name_a_bad_setting_and_never_a_secret) {
    const Variables variables{{{"REDLOCK_NODES", "redis://fallback"}}};
    const std::string huge = "hunter2" + std::string(2'000'000, 'x');
    const std::vector<std::pair<std::string, Settings::Entries>> bad{
        {"host is empty", {{"host", " "}}},
        {"nodes is empty", {{"nodes", ""}}},
        {"nodes_file is empty", {{"nodes_file", "\"\""}}},
        {"port is empty", {{"host", "a"}, {"port", ""}}},
        {"db is empty", {{"host", "a"}, {"db", ""}}},
        {"port needs the setting host", {{"port", "1"}}},
        {"host cannot stand beside nodes", {{"host", "a"}, {"nodes", "redis://b"}}},
        {"db cannot stand beside nodes", {{"db", "1"}, {"nodes", "redis://b"}}},
        {"host is given twice", {{"host", "a"}, {"host", "hunter2"}}},
        {"host is a URI", {{"host", "redis://:hunter2@a"}}},
        {"host is not one host", {{"host", "hunter2@a"}}},
        {"host is not one host", {{"host", "hunter2,b"}}},
        {"host is not one host", {{"host", huge}}},
        {"host is not one host", {{"host", "::1:26379"}}},
        {"host is not the path", {{"host", "/" + huge}}},
        {"host has a ':'", {{"host", "hunter2:1"}, {"port", "1"}}},
        {"port is not a number", {{"host", "a"}, {"port", "hunter2"}}},
        {"port is not a number", {{"host", "a"}, {"port", "65536"}}},
        {"db is not a number", {{"host", "a"}, {"db", "-1"}}},
        {"tls must be yes or no", {{"host", "a"}, {"tls", "hunter2"}}},
        {"tls contradicts", {{"nodes", "redis://:hunter2@a"}, {"tls", "yes"}}},
        {"tls is yes, but", {{"host", "/run/a"}, {"tls", "yes"}}},
        {"ca is for TLS", {{"host", "a"}, {"ca", "hunter2"}}},
        {"environment must be yes or no", {{"environment", "hunter2"}}},
        {"user needs a password", {{"host", "a"}, {"user", "hunter2"}, {"password", ""}}},
        {"password has more than", {{"password", huge}}},
        {"password contains a NUL", {{"password", std::string{"hunter2\0x", 9}}}},
        {"password: the node URIs already", {{"nodes", "redis://:hunter2@a"}, {"password", "hunter2"}}},
        {"nodes, line 1", {{"nodes", "redis://:hunter2@a:port"}}},
        {"owner must be", {{"owner", "hunter2 x"}}},
        {"quarantine is not a time", {{"quarantine", "hunter2"}}},
        {"fence_suffix must be", {{"fence_suffix", "{hunter2}"}}},
        {"number 2 has an unknown name; the names are host, port,",
         {{"host", "a"}, {"hunter2", "password"}}}};
    for (const auto& [words, entries] : bad) {
        const std::string text = refusal_of(entries);
        EXPECT_THAT(text, testing::StartsWith("redlock: "));
        EXPECT_THAT(text, testing::HasSubstr("setting " + words));
        EXPECT_THAT(text, testing::Not(testing::ContainsRegex("hunter2|Options::|--|REDLOCK_"))) << words;
    }
    EXPECT_THAT(refusal_of({{"host", "a"}, {"tls", "yes"}}), testing::HasSubstr("redlock::openssl_tls"));
}

TEST_F(GivenSettings, remedies_name_where_the_password_comes_from) {
    const RedisServer server{{.password = "secret"}};
    const std::string socket = server.socket_path();
    const std::string file = files.file("password");
    std::ofstream{file} << "wrong";
    EXPECT_EQ(remedy_for(Settings::from({{"host", socket}})), "give the password in the setting password");
    const auto names = [](const std::string& words) {
        return testing::AllOf(testing::HasSubstr(words), testing::Not(testing::HasSubstr("Options::")));
    };
    EXPECT_THAT(remedy_for(Settings::from({{"host", socket}, {"password_file", file}})),
                names("the setting password_file"));
    EXPECT_THAT(remedy_for(Settings::from({{"nodes", "unix://:wrong@" + socket}})),
                names("password in the URI"));
    EXPECT_THAT(remedy_for(Settings::from({{"host", socket}, {"password", "secret"}, {"db", "99"}})),
                names("the setting db"));
    EXPECT_THAT(remedy_for(Settings::from({{"host", socket + "x"}})),
                testing::Not(testing::HasSubstr("URI")));
    EXPECT_THAT(remedy_for({server.uri(), production_options()}), testing::HasSubstr("Options::credentials"));

    const Variables variables{{{"REDLOCK_NODES", server.uri()}}};
    EXPECT_EQ(remedy_for(Settings::from_environment()), "give the password in REDLOCK_PASSWORD");
    const Variables more{{{"REDLOCK_PASSWORD_FILE", file}}};
    EXPECT_THAT(remedy_for(Settings::from_environment()), names("REDLOCK_PASSWORD_FILE"));
}

TEST_F(GivenSettings, failures_and_findings_name_the_variable_and_keep_a_name) {
    const Variables variables{{{"REDLOCK_QUARANTINE", "0"}}};
    RedisServer server;
    server.query({"CONFIG", "SET", "maxmemory", "1"});
    const StandardError log;
    Redlock locks{Settings::from({{"host", server.socket_path()}})};
    std::string text;
    const std::string sentinel = "redis+sentinel" + dead_tcp_uri().substr(std::strlen("redis")) + "/main";
    const CheckReport report = Redlock{Settings::from({{"nodes", sentinel}})}.check().value();
    for (const Finding& finding : report.findings) text += finding.remedy;
    EXPECT_THAT(text, testing::AllOf(testing::HasSubstr("REDLOCK_QUARANTINE"),
                                     testing::Not(testing::HasSubstr("Options::restart_quarantine"))));
    EXPECT_THAT(locks.try_lock("Options::fence_ttl", 10s).error().message(),
                testing::AllOf(testing::HasSubstr("'Options::fence_ttl'"),
                               testing::HasSubstr("lower REDLOCK_FENCE_TTL")));
}

TEST_F(GivenSettings, a_password_is_tried_once_as_it_is_written) {
    RedisServer server{{.password = "secret"}};
    const auto failure_with = [&](const std::string& given) {
        const Variables variables{
            {{"REDLOCK_NODES", server.uri()}, {"REDLOCK_PASSWORD", given}, {"REDLOCK_QUARANTINE", "0"}}};
        Settings settings = Settings::from_environment();
        settings.options.observer = nullptr;
        Redlock locks{settings};
        const auto lock = locks.try_lock("name", 10s);
        return lock ? "" : lock.error().message();
    };
    for (const char* given : {"'secret'", "\"secret\"", " secret", "secret \n", "secret\n\n", "secret\u3000"})
        EXPECT_THAT(failure_with(given), testing::HasSubstr("quotes or spaces")) << given;
    EXPECT_THAT(failure_with("wrong"),
                testing::AllOf(testing::HasSubstr("WRONGPASS"), testing::Not(testing::HasSubstr("quotes"))));
    server.query({"CONFIG", "SET", "requirepass", "'quoted' "});
    server.query({"ACL", "LOG", "RESET"});
    for (const char* given : {"'quoted' ", "'quoted' \n", "'quoted' \r\n"})
        EXPECT_EQ(failure_with(given), "");
    EXPECT_THAT(server.query({"ACL", "LOG"}).elements, testing::IsEmpty());
}

TEST_F(GivenSettings, a_refusal_describes_the_present_content_of_a_password_file) {
    const RedisServer server{{.password = "secret"}};
    const std::string file = files.file("password");
    std::ofstream{file} << "wrong\na note\n";
    const StandardError log;
    const Settings settings =
        Settings::from({{"host", server.socket_path()}, {"password_file", file}, {"quarantine", "0"}});
    const auto failure = [&] { return Redlock{settings}.try_lock("name", 10s).error().message(); };
    EXPECT_THAT(failure(), testing::HasSubstr("alone on this line"));
    std::ofstream{file} << "'secret'\n";
    EXPECT_THAT(failure(), testing::AllOf(testing::HasSubstr("quotes or spaces"),
                                          testing::Not(testing::HasSubstr("alone"))));
}

TEST_F(GivenSettings, no_remedy_names_an_option_or_a_uri_in_place_of_a_setting) {
    const Settings settings = Settings::from({{"host", "a"}, {"environment", "no"}});
    namespace library = redlock::detail;
    using library::Cause;
    namespace tls = library::tls_fault;
    std::vector<library::Fault> faults{library::not_a_master,
                                       library::a_sentinel,
                                       {Vote::unreachable, "refused"},
                                       {Vote::unreachable, tls::silent_end}};
    for (const std::string_view text :
         {"NOAUTH", "WRONGPASS", "ERR AUTH", "ERR 'auth'", "DENIED protected mode", "ERR DB index",
          "NOPERM select", "ERR SELECT", "OOM ", "READONLY ", "?"})
        faults.push_back({Vote::refused, text});
    for (const std::string_view text : {tls::other_name,
                                        tls::wants_certificate,
                                        tls::refuses_certificate,
                                        tls::unknown_ca,
                                        tls::closed_in_handshake,
                                        tls::plain_server,
                                        tls::plain_client,
                                        tls::own_file,
                                        {}})
        faults.push_back({Vote::refused, text, Cause::tls});
    for (const library::Fault& fault : faults) {
        EXPECT_THAT(library::connection_remedy(fault, "redis://a:6379", *settings.options.wording),
                    testing::AllOf(testing::HasSubstr("setting"),
                                   testing::Not(testing::ContainsRegex("Options::|the URI|REDLOCK_"))))
            << fault.text;
    }
}

TEST(SentinelPassword, comes_from_its_variable_or_file_unless_the_uri_has_one) {
    SentinelSetup setup{{.password = "of-master", .sentinel_password = "hunter1"}};
    const TemporaryDirectory files;
    const std::string file = files.file("password");
    const std::string uri = "redis+sentinel://" + setup.sentinel(0).place() + "/main";
    const auto fault_with = [&](std::map<std::string, std::string> values) {
        values.insert(
            {{"REDLOCK_NODES", uri}, {"REDLOCK_PASSWORD", "of-master"}, {"REDLOCK_QUARANTINE", "0"}});
        const Variables variables{values};
        Settings settings = Settings::from_environment();
        settings.options.observer = nullptr;
        settings.options.connect_timeout = patience;
        return first_remedy(Redlock{settings}.check().value());
    };
    EXPECT_EQ(fault_with({}), "give the sentinels' password in REDLOCK_SENTINEL_PASSWORD");
    EXPECT_EQ(fault_with({{"REDLOCK_SENTINEL_PASSWORD", "hunter1"}}), "");
    EXPECT_EQ(fault_with({{"REDLOCK_SENTINEL_PASSWORD", "hunter1\r\n"}}), "");
    EXPECT_EQ(fault_with({{"REDLOCK_SENTINEL_PASSWORD", "wrong"},
                          {"REDLOCK_NODES", uri + "?sentinel_password=hunter1"}}),
              "");
    EXPECT_THAT(fault_with({{"REDLOCK_SENTINEL_PASSWORD", "hunter1"},
                            {"REDLOCK_NODES", uri + "?sentinel_password=wrong"}}),
                testing::HasSubstr("password in the URI;"));
    const std::string other =
        "redis+sentinel://" + setup.sentinel(1).place() + "/main?sentinel_password=wrong";
    EXPECT_THAT(fault_with({{"REDLOCK_SENTINEL_PASSWORD", "hunter1"}, {"REDLOCK_NODES", other + "," + uri}}),
                testing::HasSubstr("unless the URI has"));
    std::ofstream{file} << "REDLOCK_PASSWORD=other\nREDLOCK_SENTINEL_PASSWORD=\"hunter1\"\r\n";
    EXPECT_EQ(fault_with({{"REDLOCK_SENTINEL_PASSWORD_FILE", file}}), "");
}

TEST(SentinelPassword, follows_its_file_without_a_new_client) {
    SentinelSetup setup{{.sentinel_password = "second"}};
    const TemporaryDirectory files;
    std::ofstream{files.file("password")} << "hunter1\n";
    const StandardError log;
    Redlock locks{Settings::from({{"nodes", "redis+sentinel://" + setup.sentinel(0).place() + "/main"},
                                  {"sentinel_password_file", files.file("password")},
                                  {"quarantine", "0"}})};
    ASSERT_TRUE(eventually(patience, [&] {
        return !got(locks.try_lock("name", 10s)) && !log.lines("the setting sentinel_password_file").empty();
    }));
    std::ofstream{files.file("password")} << "second\n";
    EXPECT_TRUE(got(locks.lock("name", {.wait = patience})));
    EXPECT_THAT(log.lines("hunter1"), testing::IsEmpty());
}

TEST_F(GivenSettings, a_wrong_password_ends_a_wait_only_on_request) {
    const RedisServer server{{.password = "secret"}};
    const auto ignore = [](Level /*level*/, std::string_view /*text*/) {};
    Settings settings = Settings::from({{"host", server.socket_path()}, {"password", "wrong"}}, {}, ignore);
    settings.options.retry = {.base = 1ms, .cap = 1ms, .max_attempts = 3};
    for (const bool is_requested : {false, true}) {
        const Failure failure = Redlock{settings}.lock("name", {.wait = endless}).error();
        EXPECT_EQ(failure, errc::unreachable);
        EXPECT_TRUE(failure.is_login_refused());
        EXPECT_EQ(failure.attempts(), is_requested ? 1U : 3U);
        settings.options.fail_on_wrong_login = true;
    }
}

}  // namespace
}  // namespace redlock::test
