// SPDX-License-Identifier: Apache-2.0
// Tests how the library responds to bad input. bad_inputs.md is generated from this table, and a test
// checks that it is current. To regenerate it, set REDLOCK_UPDATE_DOCS=1. Each row is one line here.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <limits>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/fencing.hpp"
#include "redlock/mutex.hpp"
#include "redlock/redlock.hpp"
#include "support/places.hpp"

namespace redlock {
namespace {

using namespace std::chrono_literals;

struct Row {
    std::string given;
    std::function<std::string()> outcome;
};

struct Section {
    std::string title;
    std::vector<Row> rows;
};

// Describes the exception that `what` throws, or returns its result.
std::string outcome_of(const std::function<std::string()>& what) {
    try {
        return what();
    } catch (const std::exception& error) {
        return error.what();
    }
}

// ---- rows ----------------------------------------------------------------------------------------------

Row uri(std::string text) {
    return {text, [=] { return "node " + Endpoint{text}.display(); }};
}
Row nodes(std::string text) {
    return {text, [=] { return std::to_string(Endpoints(text).list().size()) + " nodes"; }};
}
Row options(std::string given, std::function<void(Options&)> change,
            std::string nodes = "unix:///nonexistent") {
    return {std::move(given), [change = std::move(change), nodes = std::move(nodes)]() -> std::string {
                Options options;
                change(options);
                const Redlock locks{nodes, options};
                return "accepted";
            }};
}
template <class T>
std::string text_of(const Result<T>& result) {
    return result ? "success" : result.error().message();
}
// Makes a call on nodes that do not exist. A call that is rejected never contacts them.
Row call(std::string given, std::function<std::string(Redlock&)> what) {
    return {std::move(given), [what = std::move(what)] {
                Redlock locks{"unix:///nonexistent", {.node_timeout = 10ms}};
                return what(locks);
            }};
}
Row lock(std::string given, LockOptions how) {
    return call(std::move(given),
                [how = std::move(how)](Redlock& locks) { return text_of(locks.lock("a", how)); });
}
Row names(std::string given, std::vector<std::string> list) {
    return call(std::move(given),
                [list = std::move(list)](Redlock& locks) { return text_of(locks.try_lock(list, 10s)); });
}
Row token(std::string text) {
    return {text, [=]() -> std::string { return static_cast<void>(Token::parse(text)), "accepted"; }};
}
Row handoff(std::string text) {
    return {text, [=]() -> std::string { return static_cast<void>(Handoff::parse(text)), "accepted"; }};
}

// ---- the table -----------------------------------------------------------------------------------------

Section uris() {
    return {"A node's URI",
            {uri(""),
             uri("localhost"),
             uri("10.0.0.1:6379"),
             uri("http://a"),
             uri("redis-sentinel://s1/orders"),
             uri("redis://:hun#ter2@a"),
             uri("rediss://a?db=1"),
             uri("redis://"),
             uri("redis://:6379"),
             uri("redis://a:"),
             uri("redis://a:0"),
             uri("redis://a:65536"),
             uri("redis://a:port"),
             uri("redis://a:-1"),
             uri("redis://a:6379/x"),
             uri("redis://a/-1"),
             uri("redis://a/1000001"),
             uri("redis://a?db=1"),
             uri("redis://a#1"),
             uri("redis://a b"),
             uri("redis://a\nb"),
             uri("redis://a;redis://b"),
             uri("redis://user@a"),
             uri("redis://user:@a"),
             uri("redis://:@a"),
             uri("redis://:hunter2@"),
             uri("redis://:hunter2"),
             uri("redis://:hun%ter2@a"),
             uri("redis://:hun%00ter2@a"),
             uri("redis://[::1"),
             uri("redis://[a]"),
             uri("redis://[::1]6379"),
             uri("redis://::1"),
             uri("redis://a!"),
             uri("unix://"),
             uri("unix://run/redis.sock"),
             uri("unix:///run/redis.sock?db=x"),
             uri("unix:///run/redis.sock?name=x"),
             uri("unix://:hunter2@run"),
             uri("unix:///" + std::string(120, 'x')),
             uri("redis+sentinel://s1,s2"),
             uri("redis+sentinel:///orders"),
             uri("redis+sentinel://s1,/orders"),
             uri("redis+sentinel://s1:26379;s2:26379/orders"),
             uri("redis+sentinel://s1:0/orders"),
             uri("redis+sentinel://s1/orders/x"),
             uri("redis+sentinel://s1/orders?password=hunter2"),
             uri("redis+sentinel://s1/orders?sentinel_user=ann"),
             uri("rediss+sentinel://s1,s2"),
             uri("redis+cluster://h1,h2"),
             uri("redis+cluster://h1/locks/1"),
             uri("redis+cluster://h1/a{locks}")}};
}

Section lists() {
    return {
        "The list of nodes",
        {nodes(""), nodes(","), nodes("redis://a,,"), nodes("redis://a,,redis://b"), nodes("redis://a,b"),
         nodes("redis://a|redis://b"), nodes("redis://a,redis://a:6379"), nodes("redis://a/1,redis://a/2"),
         nodes("redis://a,redis://A."), nodes("redis://:hun,ter2@a,redis://b"),
         nodes("redis://a:6380,rediss://a:6380"), nodes("redis+sentinel://s1,redis://b"),
         nodes("redis+sentinel://s1,s2/orders,redis+sentinel://s2,s3/orders"),
         nodes("redis+cluster://h1,h2/locks,redis+cluster://h2,h3/locks"),
         nodes("redis+cluster://h1/locks,redis+cluster://h2/other")}};
}

Section all_options() {
    constexpr double nan = std::numeric_limits<double>::quiet_NaN();
    const auto no_credentials = [](const Endpoint&) { return Credentials{}; };
    return {
        "Options",
        {options(
             "the node rediss://a, and no tls", [](Options&) {}, "rediss://a"),
         options("node_timeout = 0ms", [](Options& o) { o.node_timeout = 0ms; }),
         options("node_timeout = 61s", [](Options& o) { o.node_timeout = 61s; }),
         options("drift_factor = -0.1", [](Options& o) { o.drift_factor = -0.1; }),
         options("drift_factor = 0.6", [](Options& o) { o.drift_factor = 0.6; }),
         options("drift_factor = NaN", [](Options& o) { o.drift_factor = nan; }),
         options("drift_floor = -1ms", [](Options& o) { o.drift_floor = -1ms; }),
         options("fence_ttl = 999ms", [](Options& o) { o.fence_ttl = 999ms; }),
         options("fence_suffix = \"\"", [](Options& o) { o.fence_suffix = ""; }),
         options("fence_suffix = \"{a}\"", [](Options& o) { o.fence_suffix = "{a}"; }),
         options("queue_suffix = \"redlock-fence\"", [](Options& o) { o.queue_suffix = "redlock-fence"; }),
         options("restart_quarantine = -1ms", [](Options& o) { o.restart_quarantine = -1ms; }),
         options("drift_floor = 4s", [](Options& o) { o.drift_floor = 4s; }),
         options("restart_quarantine = 10s, ask_nodes = false",
                 [](Options& o) { o.restart_quarantine = 10s, o.ask_nodes = false; }),
         options("retry.base = 0ms", [](Options& o) { o.retry.base = 0ms; }),
         options("retry.cap = 10ms", [](Options& o) { o.retry.cap = 10ms; }),
         options("retry.multiplier = 0.5", [](Options& o) { o.retry.multiplier = 0.5; }),
         options("connect_timeout = 0ms", [](Options& o) { o.connect_timeout = 0ms; }),
         options("reconnect_min = 0ms", [](Options& o) { o.reconnect_min = 0ms; }),
         options("reconnect_max = 1ms", [](Options& o) { o.reconnect_max = 1ms; }),
         options("backlog = 15", [](Options& o) { o.backlog = 15; }),
         options("client_name = \"my app\"", [](Options& o) { o.client_name = "my app"; }),
         {"credentials, and a password in a URI", [=]() -> std::string {
              Options given;
              given.credentials = no_credentials;
              const Redlock locks{"redis://:hunter2@a", given};
              return "accepted";
          }}}};
}

Section lock_options() {
    return {
        "LockOptions and ttls",
        {lock("ttl = 0ms", {.ttl = 0ms}), lock("ttl = -1s", {.ttl = -1s}), lock("ttl = 2ms", {.ttl = 2ms}),
         lock("ttl = 8761h", {.ttl = 8761h}), lock("wait = -1ms", {.wait = -1ms}),
         lock("wait = 87601h", {.wait = 87601h}), lock("wait_unreachable = -1ms", {.wait_unreachable = -1ms}),
         lock("ttl = 10s, renew = true, renew_limit = 9s", {.ttl = 10s, .renew = true, .renew_limit = 9s}),
         lock("renew_limit = -1ms", {.renew_limit = -1ms}),
         call("a Mutex with ttl = 0ms", [](Redlock& locks) -> std::string {
             const Mutex mutex{locks, "a", {.ttl = 0ms}};
             return "accepted";
         })}};
}

Section resources() {
    return {"Resource names",
            {names("\"\"", {""}), names("no name", {}), names("\"a\", \"\"", {"a", ""}),
             names("\"a\", \"b\", \"a\"", {"a", "b", "a"}), names("65,537 bytes", {std::string(65'537, 'x')}),
             names("1,025 names", std::vector<std::string>(1'025, "a")),
             call("inspect(\"\")", [](Redlock& locks) { return text_of(locks.inspect("")); })}};
}

Section handoffs() {
    return {
        "Tokens and handoffs",
        {token(""), token("with spaces"), token(std::string(129, 'x')), handoff(""), handoff("redlock1"),
         handoff("redlock1  0"), handoff("redlock2 token 1 0 1:a"), handoff("redlock1 token x 0 1:a"),
         handoff("redlock1 token 1 0 2:a"), handoff("redlock1 token 1 01 1:a"),
         handoff("redlock1 token 1 0 1:a "), handoff("redlock1 token 1 9007199254740992 1:a"),
         call("adopt(Handoff{}, ttl)", [](Redlock& locks) { return text_of(locks.adopt(Handoff{}, 10s)); }),
         call("adopt(\"a\", Token{}, ttl)",
              [](Redlock& locks) { return text_of(locks.adopt("a", Token{}, 10s)); }),
         call("adopt with one fencing token for two resources", [](Redlock& locks) {
             return text_of(locks.adopt(Handoff{{"a", "b"}, Token::parse("x"), {7}, 1s}, 10s));
         })}};
}

// ---- the document --------------------------------------------------------------------------------------

std::string in_code(std::string_view text) {
    std::string code;
    for (const char c : text.substr(0, 60)) {
        if (c == '\n') {
            code += "\\n";
        } else if (c == '|') {
            code += "\\|";
        } else {
            code += c;
        }
    }
    if (code.empty()) return "(empty)";
    return "`" + code + (text.size() > 60 ? "…`" : "`");
}

std::string document() {
    std::string text =
        "# Errors for bad input\n\n"
        "Constructors and `parse` functions throw `std::invalid_argument` with the text shown. Calls return "
        "it in a `Failure`\n"
        "with `errc::invalid_argument`, without contacting any node. No message repeats a password.\n"
        "`tests/unit/bad_inputs_test.cpp` generates this page, and fails if it is out of date.\n";
    for (const Section& section : {uris(), lists(), all_options(), lock_options(), resources(), handoffs()}) {
        text += "\n## " + section.title + "\n\n| input | error |\n|---|---|\n";
        for (const Row& row : section.rows) {
            std::string outcome = outcome_of(row.outcome);
            for (auto at = outcome.find('|'); at != std::string::npos; at = outcome.find('|', at + 2)) {
                outcome.insert(at, "\\");
            }
            text += "| " + in_code(row.given) + " | " + outcome + " |\n";
        }
    }
    return text;
}

// Returns the line that contains this byte.
std::string line_at(const std::string& text, std::size_t at) {
    const std::size_t begin = at == 0 ? 0 : text.rfind('\n', at - 1) + 1;
    return text.substr(begin, text.find('\n', at) - begin);
}

std::filesystem::path path_of_document() { return test::project_folder() / "tests/unit/bad_inputs.md"; }

TEST(BadInputs, match_the_generated_document) {
#ifndef __linux__
    GTEST_SKIP() << "the document has the limits of Linux";
#endif
    const std::string text = document();
    if (std::getenv("REDLOCK_UPDATE_DOCS") != nullptr) std::ofstream{path_of_document()} << text;
    std::ifstream file{path_of_document()};
    const std::string written{std::istreambuf_iterator<char>{file}, {}};
    const auto difference = std::mismatch(written.begin(), written.end(), text.begin(), text.end());
    const auto same = static_cast<std::size_t>(difference.first - written.begin());
    EXPECT_EQ(line_at(written, same), line_at(text, same))
        << "Run this test with REDLOCK_UPDATE_DOCS=1: it writes tests/unit/bad_inputs.md. Then read the "
           "difference.";
    EXPECT_TRUE(written == text);
}

TEST(BadInputs, get_an_error_that_says_why_and_no_password) {
    for (const Section& section : {uris(), lists(), all_options(), lock_options(), resources(), handoffs()}) {
        for (const Row& row : section.rows) {
            const std::string outcome = outcome_of(row.outcome);
            const bool is_error =
                outcome.starts_with("redlock: ") || outcome.starts_with("invalid_argument: ");
            EXPECT_TRUE(is_error) << row.given << ": " << outcome;
            EXPECT_GT(outcome.size(), 20U) << row.given;
            EXPECT_EQ(outcome.find("hun"), std::string::npos) << outcome;
        }
    }
}

}  // namespace
}  // namespace redlock
