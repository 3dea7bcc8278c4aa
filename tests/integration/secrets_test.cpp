// SPDX-License-Identifier: Apache-2.0
// R31: whatever goes wrong, no text from the library contains a password, user, token or key. These tests
// provoke all kinds of failures with recognisable secrets, collect all texts, and search them for any eight
// consecutive characters of a secret.
#include <exception>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "integration/connection_parts.hpp"
#include "integration/waiting_parts.hpp"
#include "redlock/hiredis/fenced.hpp"
#include "redlock/inspect.hpp"
#include "redlock/mutex.hpp"

namespace redlock::test {
namespace {

const std::string password = "Xq7-vaulted-Lm3-Zk9w";
const std::string username = "Uj4-private-Wm2q";
const std::string secret_name = "Rn8-thing-Hk3-Py6k";

// Collects every text that the library produces.
class Said {
   public:
    void add(const std::string& text) { text_ += text + '\n'; }
    void add(const NodeReport& report) {
        add(report.endpoint);
        add(report.detail);
        add(std::string{to_string(report.vote)});
    }
    void add(const Failure& failure) {
        // A message starts with what the failure is about. The rest must not repeat that.
        const std::string message = failure.message();
        add(message.substr(std::min(message.find('['), message.size())));
        for (const NodeReport& report : failure.nodes()) add(report);
        add(std::error_code{failure}.message());
        const Error error{failure};
        const std::string what = error.what();
        add(what.substr(std::min(what.find('['), what.size())));
    }
    template <class T>
    void add(const Result<T>& result) {
        if (!result) add(result.error());
    }
    void add(const Inspection& inspection) {
        add(inspection.holder);
        for (const auto& node : inspection.nodes) {
            add(node.report);
            add(node.holder);
        }
    }
    // Adds the text of the exception that `call` throws.
    template <class Call>
    void add_thrown(Call&& call) {
        try {
            call();
        } catch (const std::exception& error) {
            add(std::string{error.what()});
        }
    }

    [[nodiscard]] const std::string& text() const noexcept { return text_; }

    // Expects no part of a secret that is too long to be a coincidence.
    void expect_none_of(const std::vector<std::string>& secrets) const {
        constexpr std::size_t telling = 8;
        std::unordered_map<std::string_view, std::string_view> secret_of;
        for (const std::string_view secret : secrets) {
            ASSERT_GE(secret.size(), telling);
            for (std::size_t at = 0; at + telling <= secret.size(); ++at) {
                secret_of.emplace(secret.substr(at, telling), secret);
            }
        }
        for (std::size_t at = 0; at + telling <= text_.size(); ++at) {
            const auto found = secret_of.find(std::string_view{text_}.substr(at, telling));
            if (found == secret_of.end()) continue;
            FAIL() << found->second << " in: " << text_.substr(text_.rfind('\n', at) + 1, 300);
        }
    }

   private:
    std::string text_;
};

TEST(Secrets, R31_in_any_part_of_a_bad_URI_are_not_revealed) {
    Said said;
    const std::vector<std::string> heads{"",        "redis://", "unix://", "rediss://", "redis+sentinel://",
                                         "http://", "REDIS://", "redis:/", "//"};
    const std::vector<std::string> middles{password + "@",
                                           ":" + password + "@",
                                           username + ":" + password + "@",
                                           username + ":" + password,
                                           ":" + password,
                                           username + ":" + password + "@@",
                                           username + ":" + password + "/@",
                                           username + ":%zz" + password + "@",
                                           username + ":" + password + "%00@",
                                           username + ":" + password + " @",
                                           username + ":" + password + "\n@",
                                           "redis://" + username + ":" + password + "@"};
    const std::vector<std::string> tails{"",
                                         "a",
                                         "a:port",
                                         "a:99999999",
                                         "a/db",
                                         "[::1",
                                         "/run/redis.sock?x=1",
                                         "a?" + password,
                                         "a#" + password,
                                         "a,redis://:" + password + "@b:x",
                                         "a/" + password,
                                         "a:" + password,
                                         "/run/redis.sock?db=" + password};
    std::size_t refused = 0;
    for (const std::string& head : heads) {
        for (const std::string& middle : middles) {
            for (const std::string& tail : tails) {
                // In this position the text is a master's name, which is shown like a host name.
                if (head == "redis+sentinel://" && tail == "a/" + password) continue;
                const std::string uri = head + middle + tail;
                try {
                    said.add(Endpoint{uri}.display());
                } catch (const std::invalid_argument& error) {
                    said.add(std::string{error.what()});
                    ++refused;
                }
                said.add_thrown([&] { static_cast<void>(Endpoints(uri)); });
                said.add_thrown([&] { static_cast<void>(Endpoints{"redis://b", uri}); });
                said.add_thrown([&] { const Redlock locks{uri, {.node_timeout = 0ms}}; });
            }
        }
    }
    EXPECT_GT(refused, 1000U);
    said.expect_none_of({password, username});
}

// Replies like a server that echoes the whole request in each of its errors.
Answer echo_of(const Request& request, const std::string& code) {
    std::string text = "-" + code + " unknown '" + request[0] + "'";
    for (std::size_t i = 1; i < request.size(); ++i) {
        if (request[i].size() < 200)
            text += " '" + request[i] + "' \"" + request[i] + "\" " + request[i].substr(0, 12) + "...";
    }
    return {text + "\r\n"};
}

void use(Said& said, Redlock& locks) {
    said.add(locks.try_lock(secret_name, 10s));
    said.add(locks.try_lock({secret_name, "other-" + secret_name}, 10s));
    said.add(locks.lock(secret_name, {.ttl = 10s, .wait = 5ms}));
    said.add(locks.adopt(secret_name, Token::parse("Tk5-Ew8c-Bv3a-Ix7"), 10s));
    if (const auto inspection = locks.inspect(secret_name)) {
        said.add(*inspection);
    } else {
        said.add(inspection.error());
    }
    Mutex mutex{locks, secret_name, {.ttl = 10s, .wait = 5ms}};
    try {
        mutex.lock();
    } catch (const Error& error) {
        said.add(error.failure());
    }
    if (!mutex.try_lock()) said.add(mutex.last_failure().value_or(Failure{errc::unknown}));
}

TEST(Secrets, R31_that_a_server_echoes_in_its_errors_are_not_revealed) {
    Said said;
    std::vector<std::string> tokens;
    const std::string named = "NOPERM ACL failure: User " + username + " has no permissions";  // Redis 8
    for (const std::string code :
         {"ERR", "NOPERM", "WRONGPASS", "BUSY", "READONLY", "NOAUTH", "OOM", "proxy:", named.c_str()}) {
        for (const std::string command :
             {"AUTH", "INFO", "CLIENT", "SELECT", "SCRIPT", "EVALSHA", "EVAL", "SET", "SUBSCRIBE"}) {
            for (const bool by_callable : {false, true}) {
                const FakeNode node = scripted_node([&](const Request& request) {
                    const bool is_probe = request.size() > 2 && request[2] == "0";
                    return says(request, command) && !is_probe ? echo_of(request, code)
                                                               : agreeable_answer(request);
                });
                Options options = brisk();
                options.node_timeout = options.connect_timeout = 100ms;
                options.owner.clear();
                std::string uri = node.uri() + "?db=1";
                if (by_callable) {
                    options.credentials = [](const Endpoint&) { return Credentials{username, password}; };
                } else {
                    uri.insert(uri.find("://") + 3, username + ":" + password + "@");
                }
                for (const bool fencing : {true, false}) {
                    options.fencing = fencing;
                    Redlock locks{{uri}, options};
                    use(said, locks);
                }
                for (const Request& request : node.requests()) {
                    for (const std::string& word : request) {
                        const bool is_hex = word.find_first_not_of("0123456789abcdef") == std::string::npos;
                        if (request[0] == "SET" && word.size() == 40 && is_hex) tokens.push_back(word);
                    }
                }
            }
        }
    }
    EXPECT_GT(tokens.size(), 20U);
    EXPECT_NE(said.text().find("***"), std::string::npos)
        << "the server echoed the secrets, so they must appear masked";
    said.expect_none_of({password, username, secret_name, "Tk5-Ew8c-Bv3a-Ix7"});
    said.expect_none_of(tokens);
}

TEST(Secrets, R31_of_users_and_keys_on_a_real_server_are_not_revealed) {
    Cluster cluster{1, {.password = password}};
    if (cluster[0].major_version() < 6) GTEST_SKIP() << "Redis 5 has no users";
    const auto uri = [&](const std::string& login) {
        return "unix://" + login + "@" + cluster[0].socket_path();
    };
    cluster[0].query({"ACL", "SETUSER", username, "on", ">" + password, "~other:*", "+@all"});
    Said said;
    const std::string wrong = "Qa5-Yb7-Kd2-Mf9z";
    for (const std::string& login : {":" + wrong, username + ":" + wrong, username + "x:" + password,
                                     username + ":" + password, ":" + password}) {
        Options options = brisk();
        Redlock locks{{uri(login)}, options};
        use(said, locks);
    }
    for (const std::string right : {"-eval", "-evalsha", "-set", "-info", "-client", "-script", "-@all"}) {
        cluster[0].query(
            {"ACL", "SETUSER", username, "reset", "on", ">" + password, "~*", "&*", "+@all", right});
        Redlock locks{{uri(username + ":" + password)}, brisk()};
        use(said, locks);
    }
    for (const int kind : {1, 2, 3}) {
        Options options = brisk();
        options.credentials = [=](const Endpoint&) -> Credentials {
            if (kind == 1) return {username, wrong};
            if (kind == 2) return {username, password + std::string{1, '\0'}};
            return {username + std::string(70'000, 'x'), password};
        };
        Redlock locks{cluster.uris(), options};
        use(said, locks);
    }
    EXPECT_NE(said.text().find("WRONGPASS"), std::string::npos);
    EXPECT_NE(said.text().find("NOPERM"), std::string::npos);
    said.expect_none_of({password, username, secret_name, wrong});
}

TEST(Secrets, R31_of_held_handed_over_and_lost_locks_are_not_revealed) {
    Cluster cluster{3};
    Redlock locks = connect_to(cluster);
    Said said;
    auto lock = locks.try_lock(secret_name, 60s);
    ASSERT_TRUE(lock) << lock.error().message();
    std::vector<std::string> secrets{lock->token().str()};
    for (const NodeReport& report : lock->nodes()) said.add(report);
    said.add(locks.try_lock(secret_name, 60s));
    if (const auto inspection = locks.inspect(secret_name)) said.add(*inspection);
    const Handoff handoff = lock->detach();
    for (std::size_t size = 0; size < handoff.str().size(); ++size) {
        said.add_thrown([&] { static_cast<void>(Handoff::parse(handoff.str().substr(0, size))); });
        said.add_thrown([&] { static_cast<void>(Handoff::parse(handoff.str().substr(size) + " ")); });
    }
    said.add_thrown([&] { static_cast<void>(Token::parse(handoff.token.str() + " ")); });
    for (RedisServer& node : cluster) node.query({"SET", secret_name, "Sv1-Jr5t-Qe7u-Nb2", "PX", "60000"});
    said.add(locks.adopt(handoff, 10s));
    if (const auto inspection = locks.inspect(secret_name)) said.add(*inspection);
    for (RedisServer& node : cluster)
        node.query({"LPUSH", "{" + secret_name + "}:redlock-queue", "Ga3-Vy6r-Hd8e-Tz1"});
    said.add(locks.lock(secret_name, {.ttl = 10s, .wait = 100ms}));
    secrets.insert(secrets.end(), {secret_name, "Sv1-Jr5t-Qe7u-Nb2", "Ga3-Vy6r-Hd8e-Tz1"});
    said.expect_none_of(secrets);
}

// A fenced write, through the user's own connection.
TEST(Secrets, R31_of_fenced_writes_are_not_revealed) {
    RedisServer server;
    Said said;
    const std::string value = "Vl2-Oc9d-Cx4s-Fa6";
    const std::unique_ptr<redisContext, CloseContext> connection{
        redisConnectUnix(server.socket_path().c_str())};
    ASSERT_TRUE(connection);
    const auto add = [&](const std::vector<std::string>& command) {
        const auto reply = hiredis::fenced(*connection, "fence-" + secret_name, 7, command);
        if (!reply) {
            const std::string message = reply.error().message();
            said.add(message);
        }
    };
    add({"NOSUCH", secret_name, value});
    add({"LPUSH", secret_name, value});
    add({"SET", secret_name, value, value});
    server.query({"CONFIG", "SET", "maxmemory", "1"});
    add({"SET", secret_name, value});
    EXPECT_FALSE(said.text().empty());
    said.expect_none_of({value, secret_name});
}

}  // namespace
}  // namespace redlock::test
