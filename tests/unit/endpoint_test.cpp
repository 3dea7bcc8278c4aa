// SPDX-License-Identifier: Apache-2.0
// Tests node URIs: valid ones, malformed ones, and the parts that must never be shown.
#include <gtest/gtest.h>

#include <ctime>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/endpoint.hpp"

namespace redlock {
namespace {

std::string complaint_about(const std::string& uri) {
    try {
        const Endpoint endpoint{uri};
    } catch (const std::invalid_argument& error) {
        return error.what();
    }
    return {};
}

TEST(Endpoint, tcp_with_everything_left_out) {
    const Endpoint node{"redis://example.com"};
    EXPECT_EQ(node.scheme(), Endpoint::Scheme::tcp);
    EXPECT_EQ(node.host(), "example.com");
    EXPECT_EQ(node.port(), 6379);
    EXPECT_EQ(node.db(), 0U);
    EXPECT_TRUE(node.user().empty());
    EXPECT_TRUE(node.password().empty());
    EXPECT_EQ(node.display(), "redis://example.com:6379");
}

TEST(Endpoint, a_tls_uri_has_the_same_parts_as_a_tcp_uri) {
    const Endpoint node{"rediss://alice:s%40cr%3At@Redis-1.Example.com:6380/15"};
    EXPECT_EQ(node.scheme(), Endpoint::Scheme::tls);
    EXPECT_TRUE(node.uses_tls());
    EXPECT_EQ(node.user(), "alice");
    EXPECT_EQ(node.password(), "s@cr:t");
    EXPECT_EQ(node.host(), "redis-1.example.com");
    EXPECT_EQ(node.port(), 6380);
    EXPECT_EQ(node.db(), 15U);
    EXPECT_EQ(node.display(), "rediss://redis-1.example.com:6380/15");
    EXPECT_EQ(Endpoint{"rediss://[::1]"}.display(), "rediss://[::1]:6379");
}

TEST(Endpoint, tcp_with_everything_there) {
    const Endpoint node{std::string{"redis://alice:s%40crét%2F@Redis-1.Example.com:6380/15"}};
    EXPECT_EQ(node.user(), "alice");
    EXPECT_EQ(node.password(), "s@crét/");
    EXPECT_EQ(node.host(), "redis-1.example.com");
    EXPECT_EQ(node.port(), 6380);
    EXPECT_EQ(node.db(), 15U);
    EXPECT_EQ(node.display(), "redis://redis-1.example.com:6380/15");
}

TEST(Endpoint, a_password_without_a_user_is_for_the_default_user) {
    const Endpoint node{"redis://:secret@h"};
    EXPECT_TRUE(node.user().empty());
    EXPECT_EQ(node.password(), "secret");
}

TEST(Endpoint, a_password_may_contain_separators) {
    EXPECT_EQ(Endpoint{"redis://u:a@b@h"}.password(), "a@b");
    EXPECT_EQ(Endpoint{"redis://u:a/b@h/3"}.password(), "a/b");
    EXPECT_EQ(Endpoint{"redis://u:a/b@h/3"}.db(), 3U);
    EXPECT_EQ(Endpoint{"redis://u:a:b@h:1"}.password(), "a:b");
    EXPECT_EQ(Endpoint{"redis://u:%25%3f%23@h"}.password(), "%?#");
}

TEST(Endpoint, ipv4_and_ipv6) {
    EXPECT_EQ(Endpoint{"redis://127.0.0.1:7000"}.host(), "127.0.0.1");
    const Endpoint node{"redis://u:p@[2001:db8::1]:7000/2"};
    EXPECT_EQ(node.host(), "2001:db8::1");
    EXPECT_EQ(node.port(), 7000);
    EXPECT_EQ(node.display(), "redis://[2001:db8::1]:7000/2");
    EXPECT_EQ(Endpoint{"redis://[::1]"}.port(), 6379);
}

TEST(Endpoint, unix_sockets) {
    const Endpoint node{"unix:///run/redis/a%20b.sock?db=7"};
    EXPECT_EQ(node.scheme(), Endpoint::Scheme::unix_socket);
    EXPECT_EQ(node.path(), "/run/redis/a b.sock");
    EXPECT_EQ(node.db(), 7U);
    EXPECT_EQ(node.display(), "unix:///run/redis/a b.sock?db=7");
    const Endpoint guarded{"unix://alice:pw@/run/redis.sock"};
    EXPECT_EQ(guarded.user(), "alice");
    EXPECT_EQ(guarded.password(), "pw");
    EXPECT_EQ(guarded.path(), "/run/redis.sock");
    EXPECT_EQ(Endpoint{"unix:///tmp/x@y.sock"}.path(), "/tmp/x@y.sock");
}

#ifdef __linux__
constexpr std::size_t longest_path = 107;
#else
constexpr std::size_t longest_path = 103;
#endif

TEST(Endpoint, edges_of_ports_and_databases_and_paths) {
    EXPECT_EQ(Endpoint{"redis://h:1"}.port(), 1);
    EXPECT_EQ(Endpoint{"redis://h:65535"}.port(), 65535);
    EXPECT_EQ(Endpoint{"redis://h/"}.db(), 0U);
    EXPECT_EQ(Endpoint{"unix:///" + std::string(longest_path - 1, 'a')}.path().size(), longest_path);
}

TEST(Endpoint, a_scheme_may_be_in_any_case_and_name_valkey) {
    EXPECT_EQ(Endpoint{"REDIS://:Secret@h"}.password(), "Secret");
    EXPECT_EQ(Endpoint{"Unix:///Run/a"}.display(), "unix:///Run/a");
    EXPECT_EQ(Endpoint{"valkey://h/2"}.display(), "redis://h:6379/2");
    EXPECT_TRUE(Endpoint{"VALKEYS://h"}.uses_tls());
    const Endpoints nodes = "REDISS+Sentinel://a:1,b:2/Main, valkey+sentinel://c:3,d:4/m";
    ASSERT_EQ(nodes.list().size(), 2U);
    EXPECT_EQ(nodes.list()[0].display(), "rediss+sentinel://a:1,b:2/Main");
    EXPECT_EQ(nodes.list()[1].display(), "redis+sentinel://c:3,d:4/m");
    EXPECT_TRUE(Endpoint{"valkey://h"}.same_server("redis://h"));
}

TEST(Endpoint, tcp_is_redis_as_kubernetes_and_redis_plus_plus_write_it) {
    EXPECT_EQ(Endpoint{"tcp://10.0.0.1:6380"}.display(), "redis://10.0.0.1:6380");
    EXPECT_EQ(Endpoint{"TCP://[::1]/2"}.display(), "redis://[::1]:6379/2");
    for (const Endpoint node : {"tls://h:6380", "TLS://:secret@h:6380", "redis+tls://h:6380"})
        EXPECT_TRUE(node.uses_tls() && node.display() == "rediss://h:6380") << node.display();
    EXPECT_TRUE(Endpoint{"tcp://h"}.same_server("redis://h"));
    EXPECT_EQ(Endpoint{"tcp://alice:secret@h"}.user(), "alice");
    for (const Endpoint node : {"tcp://secret@h", "tcp://:secret@h"}) {
        EXPECT_EQ(node.user(), "");
        EXPECT_EQ(node.password(), "secret");
    }
    EXPECT_EQ(complaint_about("tcp://secret@h:x").find("secret"), std::string::npos);
}

TEST(Endpoint, every_malformed_uri_is_named_and_explained) {
    const std::vector<std::pair<std::string, std::string>> bad = {
        {"", "begin with"},
        {"localhost", "begin with"},
        {"localhost:6379", "begin with"},
        {"http://localhost", "begin with"},
        {"redis:/localhost", "begin with"},
        {"redis//localhost", "begin with"},
        {" redis://localhost", "begin with"},
        {"redis://", "host is missing"},
        {"redis://:6379", "host is missing"},
        {"redis:///3", "host is missing"},
        {"redis://u:p@", "host is missing"},
        {"10.0.0.1:6379", "it must begin with redis://"},
        {"admin:hunter2", "as in redis://host:6379 or unix:///run/redis.sock ("},
        {"admin:123456", "as in redis://host:6379 or unix:///run/redis.sock ("},
        {"redis-sentinel://s1/orders", "begin with redis+sentinel://"},
        {"sentinel://s1/orders", "begin with redis+sentinel://"},
        {"redis://:pa#ss@h", "write '#' as %23"},
        {"redis://:pa?ss@h", "'?' as %3F"},
        {"redis+sentinel://:pa#ss@s1/orders", "write '#' as %23"},
        {"redis+sentinel://:pa?ss@s1/orders", "'?' as %3F"},
        {"redis+sentinel://s1/orders#1", "%23"},
        {"redis+sentinel://a:1;b:2/orders", "commas"},
        {"redis+sentinel://a;b/orders", "commas"},
        {"redis+sentinel://[::1]:1;[::2]:1/orders", "commas"},
        {"redis+sentinel://[::1];[::2]/orders", "commas"},
        {"redis://a:1;b:2", "commas"},
        {"redis://h:1:2", "port"},
        {"redis://h:", "port"},
        {"redis://h:0", "port"},
        {"redis://h:65536", "port"},
        {"redis://h:-1", "port"},
        {"redis://h:+1", "port"},
        {"redis://h:6379x", "port"},
        {"redis://h: 6379", "a space"},
        {"redis://us er:p@h", "%20"},
        {"redis://u:pa ss@h", "%20"},
        {"redis://u:p\t@h", "control character"},
        {"redis://u:p\x7F@h", "control character"},
        {"redis://h;", "a host name may contain"},
        {"redis://a;b", "a host name may contain"},
        {"redis://a|b", "a host name may contain"},
        {"redis://a\\b", "a host name may contain"},
        {"redis://a%20b", "a host name may contain"},
        {"unix:///a b", "%20"},
        {"redis://h:99999999999999999999", "port"},
        {"redis://h/x", "db"},
        {"redis://h/-1", "db"},
        {"redis://h/1/2", "db"},
        {"redis://h/1000001", "db"},
        {"redis://h?db=1", "'?'"},
        {"redis://h#1", "'#'"},
        {"redis://a b", "a space"},
        {"redis://h\r\n", "a space"},
        {"redis://::1", "[]"},
        {"redis://fe80::1:6379", "[]"},
        {"redis://[::1", "]"},
        {"redis://[::1]6379", "']'"},
        {"redis://[localhost]", "IPv6"},
        {"redis://u@h", "password"},
        {"redis://u:@h", "password"},
        {"redis://@h", "password"},
        {"redis://u:%@h", "hex"},
        {"redis://u:%4@h", "hex"},
        {"redis://u:%zz@h", "hex"},
        {"redis://u:%00@h", "%00"},
        {"rediss://h?db=1", "'?'"},
        {"rediss://", "host"},
        {"unix://", "absolute"},
        {"unix://relative.sock", "absolute"},
        {"unix://u:p@relative.sock", "absolute"},
        {"unix:///a?x=1", "db=n"},
        {"unix:///a?db=", "db"},
        {"unix:///a?db=x", "db"},
        {"unix:///%4", "hex"},
        {"unix:///" + std::string(longest_path, 'a'), longest_path == 107 ? "107" : "103"},
    };
    for (const auto& [uri, reason] : bad) {
        const std::string complaint = complaint_about(uri);
        const std::string scheme = uri.find("://") != std::string::npos ? uri.substr(0, uri.find(':')) : "";
        EXPECT_NE(complaint.find(scheme == " redis" ? "bad URI '***" : "bad URI '" + scheme),
                  std::string::npos)
            << uri << ": " << complaint;
        EXPECT_NE(complaint.find(reason), std::string::npos) << uri << ": " << complaint;
    }
    EXPECT_NE(complaint_about(std::string{"redis://a\0b", 11}), "");
}

// R31 applies whatever the password looks like and whatever is wrong with the URI.
TEST(Endpoint, display_escapes_line_breaks) {
    const Endpoint node{"unix:///tmp/a%0Ab%C2%85c\u2028d"};
    EXPECT_EQ(node.path(),
              "/tmp/a\nb\xC2\x85"
              "c\u2028d");
    EXPECT_EQ(node.display(), R"(unix:///tmp/a\x0ab\xc2\x85c\xe2\x80\xa8d)");
}

TEST(Endpoint, a_password_is_in_no_message_and_in_no_display) {
    for (const char* uri :
         {"redis://alice:hunter2@", "redis://alice:hunter2@h:x", "redis://:hunter2@h/x", "redis://:hunter2@",
          "redis://alice:hunter2%@h", "redis://alice:hun@hunter2@h:0", "unix://alice:hunter2@x",
          "unix://alice:hunter2@/a?db=x", "redis://alice:hunter2?@h", "rediss://alice:hunter2@h:x",
          "http://alice:hunter2@h", "alice:hunter2@h", "redis://alice:hunter2@[::1", "redis:/:hunter2@h",
          // without the '@'
          "redis://:hunter2", "redis://alice:hunter2", "redis://alice:hunter2/0", "redis://:/hunter2",
          "redis://:x/hunter2", "redis://[:hunter2]", "redis://[a:hunter2", "redis://[::1]hunter2",
          "redis://127.0.0.1:hunter2", "redis://localhost:6379:hunter2", "redis://localhost/hunter2",
          "unix://:hunter2/path", "unix://hunter2/path", "alice:hunter2", "hunter2", ":hunter2",
          "tls://alice:hunter2@h:x", "tls://alice:hunter2", "sentinel://:hunter2@s1/orders",
          "redis-sentinel://alice:hunter2@s1,s2/orders",
          "redis-sentinel://s1/orders?sentinel_password=hunter2", "redis+sentinel://:hunter2#@s1/orders",
          "redis+sentinel://:hunter2?@s1/orders", "redis://:hunter2#@h",
          "redis+sentinel://:hunter2;b:2/orders", "redis+sentinel://a:1;hunter2/orders",
          "127.0.0.1:alice:hunter2", "10.0.0.1:hunter2@h", "hunter2://h", "redis:alice:hunter2",
          "rediss://alice:hunter2", "http://alice:hunter2",
          // in a query, with every character that a password may hold
          "redis://h?password=hunter2", "redis://h:1/0?user=alice&password=hunter2",
          "redis://h?password=hun@hunter2", "redis://h#hunter2", "unix:///a?password=hunter2",
          "unix:///a?password=x@/hunter2", "unix:///a?db=hunter2"}) {
        const std::string complaint = complaint_about(uri);
        EXPECT_FALSE(complaint.empty()) << uri;
        EXPECT_EQ(complaint.find("hunter2"), std::string::npos) << complaint;
    }
    for (const char* uri : {"redis://alice:12345678", "redis://:hun/12345678", "redis://h/12345678"}) {
        EXPECT_EQ(complaint_about(uri).find("12345678"), std::string::npos) << complaint_about(uri);
    }
    EXPECT_EQ(complaint_about("redis://:hun/ter2").find("ter2"), std::string::npos);
    EXPECT_EQ(complaint_about("10.0.0.1:hun@h").find("10.0.0.1"), std::string::npos);
    EXPECT_EQ(Endpoint{"redis://alice:hunter2@h"}.display(), "redis://h:6379");
    EXPECT_EQ(Endpoint{"unix://alice:hunter2@/a"}.display(), "unix:///a");
}

TEST(Endpoint, an_error_shows_the_host_if_it_cannot_be_a_secret) {
    const std::vector<std::pair<std::string, std::string>> bad = {
        {"redis://alice:hunter2@redis-1.example:x", "'redis://***@redis-1.example'"},
        {"redis://redis-1.example/x", "'redis://redis-1.example'"},
        {"redis://redis-1.example?db=1", "'redis://redis-1.example'"},
        {"redis://redis-1.example:x", "'redis://***'"},
        {"redis://localhost:x", "'redis://localhost'"},
        {"redis://10.0.0.1:x", "'redis://10.0.0.1'"},
        {"redis://[2001:db8::1]:x", "'redis://[2001:db8::1]'"},
        {"REDIS://h/x", "'REDIS://h'"},
        {"tls://h/x", "'tls://h'"},
        {"valkeys+cluster://h", "'valkeys+cluster://h'"},
        {"valkey-hunter2://h", "'***://***'"},
        {"redis-sentinel://s1/orders", "'redis-sentinel://s1'"},
        {"unix:///run/a.sock?x", "'unix:///run/a.sock'"},
        {"unix://alice:pw@/run/a.sock?x", "'unix://***'"},
        {"alice:hunter2@h", "'***@h'"},
        {"localhost:6379", "'localhost'"},
        {"redis-1.example:6379", "'***'"},
    };
    for (const auto& [uri, shown] : bad) {
        EXPECT_NE(complaint_about(uri).find("bad URI " + shown + ": "), std::string::npos)
            << complaint_about(uri);
    }
}

// A comma in a password splits it, and either half is as secret as the whole.
TEST(Endpoint, a_password_with_a_comma_is_not_leaked_from_a_list) {
    const auto complaint_about_list = [](const auto& list) -> std::string {
        try {
            const Endpoints endpoints(list);
        } catch (const std::invalid_argument& error) {
            return error.what();
        }
        return {};
    };
    for (const char* list :
         {"redis://alice:hun,ter2@h", "redis://alice:1,ter2@h", "redis://alice:1,ter2,hun@h",
          "redis://alice:1,ter2", "redis://alice:1,ter2:hun", "redis://alice:1,ter2://hun@h",
          "redis://alice:1,:ter2/0@h", "redis://:hun,ter2@h", "redis://alice:hun,ter2@h,redis://b"}) {
        const std::string complaint = complaint_about_list(list);
        EXPECT_NE(complaint, "") << list;
        EXPECT_EQ(complaint.find("hun"), std::string::npos) << complaint;
        EXPECT_EQ(complaint.find("ter2"), std::string::npos) << complaint;
    }
    const std::string complaint = complaint_about_list("redis://alice:1,ter2@h,redis://b");
    EXPECT_NE(complaint.find("write a comma as %2C"), std::string::npos) << complaint;
    EXPECT_TRUE(complaint_about_list("redis://a,redis://b:x").starts_with("redlock: node 2: bad URI"));
    EXPECT_NE(complaint_about_list(std::vector{"redis://a", "redis://b:x"}).find("node 2 of 2: "),
              std::string::npos);
    try {
        const Endpoints endpoints{"redis://a", "redis://b", "redis://:x"};
        ADD_FAILURE();
    } catch (const std::invalid_argument& error) {
        EXPECT_NE(std::string{error.what()}.find("node 3 of 3: "), std::string::npos) << error.what();
    }
    EXPECT_EQ((Endpoints{Endpoint{"redis://a"}, "redis://b"}.list().size()), 2U);
    EXPECT_EQ(Endpoints{"redis://alice:1%2Cter2@h"}.list().front().password(), "1,ter2");
}

// If the last URI has a login, everything before it could be mistaken for credentials, and two nodes for one.
TEST(Endpoint, a_list_with_other_separators_is_refused_and_the_error_suggests_commas) {
    for (const char* separator : {"|", "+", "&", ""}) {
        for (const std::string first : {"redis://a", "redis://u:hunter2@a", "redis://a:1", "redis://a/1",
                                        "unix:///a", "unix://u:hunter2@/a", "redis://[::1]"}) {
            for (const char* second :
                 {"redis://b", "redis://u:hunter2@b", "unix:///b", "unix://u:hunter2@/b"}) {
                const std::string list = first + separator + second;
                std::string complaint;
                try {
                    const Endpoints endpoints{list};
                } catch (const std::invalid_argument& error) {
                    complaint = error.what();
                }
                EXPECT_NE(complaint.find("with commas"), std::string::npos) << list << ": " << complaint;
                EXPECT_EQ(complaint.find("hunter2"), std::string::npos) << complaint;
            }
        }
    }
    EXPECT_EQ(Endpoints{"redis://u:a;b%20c%3A//d@h"}.list().front().password(), "a;b c://d");
}

TEST(Endpoint, one_server_is_recognised_whatever_the_login_and_the_db) {
    const Endpoint node{"redis://h:6379"};
    EXPECT_TRUE(node.same_server(Endpoint{"redis://u:p@H/3"}));
    EXPECT_FALSE(node.same_server(Endpoint{"redis://h:6380"}));
    EXPECT_FALSE(node.same_server(Endpoint{"redis://h2"}));
    EXPECT_TRUE(node.same_server(Endpoint{"rediss://h"}));
    EXPECT_TRUE(Endpoint{"unix:///a"}.same_server(Endpoint{"unix:///a?db=1"}));
    EXPECT_FALSE(Endpoint{"unix:///a"}.same_server(Endpoint{"unix:///b"}));
}

TEST(Endpoints, reject_a_null_pointer_in_every_form) {
    char* const unset = nullptr;
    const std::vector<const char*> range{"redis://a", unset};
    EXPECT_THROW(Endpoint{unset}, std::invalid_argument);
    EXPECT_THROW(static_cast<void>(Endpoints(unset)), std::invalid_argument);
    EXPECT_THROW(Endpoints{unset}, std::invalid_argument);
    EXPECT_THROW((Endpoints{"redis://a", unset}), std::invalid_argument);
    EXPECT_THROW(Endpoints{range}, std::invalid_argument);
}

TEST(Endpoints, ignore_line_ends_around_a_uri) {
    for (const std::string end : {"\n", "\r\n", "\r", " \t\n\n"}) {
        const std::string first = "redis://a," + end;
        const std::string last = "redis+sentinel://b,c/master" + end;
        const std::vector<std::string> lines{"redis://a" + end, last};
        for (const Endpoints& nodes :
             {Endpoints(first + last), Endpoints(lines), Endpoints{lines[0], last}}) {
            ASSERT_EQ(nodes.list().size(), 2U);
            EXPECT_EQ(nodes.list()[0].host(), "a");
            EXPECT_EQ(nodes.list()[1].master_name(), "master");
        }
        EXPECT_THROW(static_cast<void>(Endpoints(end)), std::invalid_argument);
        EXPECT_THROW(static_cast<void>(Endpoints(first + ",")), std::invalid_argument);
    }
}

std::string shown(const Endpoints& nodes) {
    std::string text;
    for (const Endpoint& node : nodes.list()) text += node.display() + " ";
    return text;
}

TEST(Endpoints, read_every_form_that_the_settings_read) {
    for (const char* list :
         {"redis://a:1,redis://b:2", "redis://a:1 redis://b:2", "redis://:x;y@a:1;redis://:z@b:2", "a:1,b:2",
          "a:1 b:2", "a:1;b:2", "\uFEFF# nodes\r\na:1\r\nb:2\r\n", R"(["a:1", "b:2"])",
          "nodes:\n  - a:1\n  - b:2", "A=1\nREDLOCK_NODES='a:1,b:2'"}) {
        EXPECT_EQ(shown(list), "redis://a:1 redis://b:2 ") << list;
        EXPECT_EQ(shown(Endpoints{list}), "redis://a:1 redis://b:2 ") << "in braces: " << list;
    }
    EXPECT_THROW(shown("rediss://a:1,b:2"), std::invalid_argument) << "the second would lack TLS";
    EXPECT_EQ(shown({"a:1", "b:2"}), "redis://a:1 redis://b:2 ");
    EXPECT_EQ(shown(std::vector<std::string>{"a:1", "b:2"}), "redis://a:1 redis://b:2 ");
    EXPECT_THROW(shown({"rediss://a:1", "b:2"}), std::invalid_argument);
}

TEST(Endpoints, keep_the_punctuation_of_a_password) {
    EXPECT_EQ(Endpoints{"redis://:a,b@h"}.list().front().password(), "a,b");
    EXPECT_EQ(Endpoints("redis://:'a;\"[$]}@h").list().front().password(), "'a;\"[$]}");
    for (const std::string rest : {"", "\n", ",redis://b", " ,redis://b"}) {
        const Endpoints nodes = "redis+sentinel://a/m?sentinel_password=x;" + rest;
        EXPECT_EQ(nodes.list().front().sentinel_password(), "x;");
    }
}

// With a pass over the rest for each token, each of these takes from seconds to hours.
TEST(Endpoints, read_a_megabyte_in_linear_time) {
    constexpr std::size_t size = 1'000'000;
    const auto numbered = [](const std::string& before, std::size_t count, const std::string& after) {
        std::string text;
        for (std::size_t i = 0; i < count; ++i) text.append(before).append(std::to_string(i)).append(after);
        return text;
    };
    const auto time_of = [](const std::string& list) {
        const std::clock_t began = std::clock();
        try {
            EXPECT_FALSE(Endpoints(list).list().empty());
        } catch (const std::invalid_argument& error) {
            EXPECT_FALSE(std::string_view{error.what()}.contains("1 MiB"));
        }
        return std::clock() - began;
    };
    const std::clock_t limit = 50 * time_of("a:1" + std::string(size, ' '));
    for (const std::string& list :
         {numbered("h", 1000, ":1,") + std::string(size, ' '),
          numbered("h", 999, ":1;") + std::string(size, 'x'),
          numbered("redis://h", 999, ";") + std::string(size, 'x'),
          "{redis+cluster://a/" + std::string(size, '}'),
          "redis+sentinel://" + numbered("h", 130'000, ",") + "h/m", numbered("[] # redis://", 50'000, "\n"),
          numbered("A", 100'000, "=\"\n")}) {
        EXPECT_LT(time_of(list), limit) << list.substr(0, 40);
    }
}

}  // namespace
}  // namespace redlock
