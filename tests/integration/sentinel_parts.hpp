// SPDX-License-Identifier: Apache-2.0
// Fake sentinels. The test decides which master they name and how they misbehave.
#pragma once

#include <chrono>
#include <cstdint>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "support/fake_node.hpp"

namespace redlock::test {

// Knows one master, "main".
class FakeSentinel {
   public:
    struct Says {
        std::string host = "127.0.0.1";
        std::uint16_t port = 0;  // 0: it knows no master
        std::uint64_t epoch = 0;
        std::uint64_t since_ms = 3'600'000;
        std::uint16_t port_in_details = 0;  // differs during a failover; 0: same as `port`
        std::string password{};
        bool is_silent = false;
        bool permits_details = true;
        std::string run_id{};  // the master's run id
    };

    explicit FakeSentinel(Says says)
        : says_{std::move(says)},
          node_{scripted_node([this](const Request& request) { return answer(request); }, Family::tcp)} {}

    void say(Says says) {
        const std::lock_guard lock{mutex_};
        says_ = std::move(says);
    }
    FakeNode& node() { return node_; }
    // host:port
    [[nodiscard]] std::string place() const { return node_.uri().substr(std::string{"redis://"}.size()); }
    // Returns how often the sentinel was asked.
    [[nodiscard]] std::size_t count() const { return node_.count("SENTINEL") / 2; }

   private:
    Answer answer(const Request& request) {
        const std::lock_guard lock{mutex_};
        if (says_.is_silent) return Answer{};
        if (request[0] == "AUTH") {
            is_in_ = request.back() == says_.password;
            return Answer{is_in_ ? "+OK\r\n" : "-WRONGPASS invalid password " + request.back() + "\r\n"};
        }
        if (!says_.password.empty() && !is_in_) return Answer{"-NOAUTH Authentication required.\r\n"};
        const bool is_known = says_.port != 0 && request.size() == 3 && request[2] == "main";
        const std::string port = std::to_string(says_.port);
        if (request[1] == "GET-MASTER-ADDR-BY-NAME") {
            return Answer{is_known ? "*2\r\n" + bulk(says_.host) + bulk(port) : std::string{"*-1\r\n"}};
        }
        if (!says_.permits_details) return Answer{"-NOPERM this user has no permissions\r\n"};
        if (!is_known) return Answer{"-ERR No such master with that name\r\n"};
        const std::uint16_t details = says_.port_in_details == 0 ? says_.port : says_.port_in_details;
        std::vector<std::string> fields{"name",
                                        "main",
                                        "ip",
                                        says_.host,
                                        "port",
                                        std::to_string(details),
                                        "flags",
                                        "master",
                                        "role-reported",
                                        "master",
                                        "role-reported-time",
                                        std::to_string(says_.since_ms),
                                        "config-epoch",
                                        std::to_string(says_.epoch)};
        if (!says_.run_id.empty()) fields.insert(fields.end(), {"runid", says_.run_id});
        std::string reply = "*" + std::to_string(fields.size()) + "\r\n";
        for (const std::string& field : fields) reply += bulk(field);
        return Answer{reply};
    }

    std::mutex mutex_;  // guards what follows
    Says says_;
    bool is_in_ = false;
    FakeNode node_;
};

// Returns the URI of a node with these sentinels, each given as host:port.
[[nodiscard]] inline std::string sentinel_uri(const std::vector<std::string>& places,
                                              const std::string& query = {},
                                              const std::string& credentials = {}) {
    std::string uri = "redis+sentinel://" + credentials;
    for (const std::string& place : places) uri += (&place == &places.front() ? "" : ",") + place;
    return uri + "/main" + query;
}

}  // namespace redlock::test
