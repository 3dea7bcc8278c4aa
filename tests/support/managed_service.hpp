// SPDX-License-Identifier: Apache-2.0
// A real server behind a proxy that has the restrictions of managed services. The error texts are theirs.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "support/fake_node.hpp"
#include "support/redis_client.hpp"
#include "support/redis_cluster.hpp"
#include "support/redis_server.hpp"

namespace redlock::test {

struct Restrictions {
    std::vector<std::string> unknown_commands{};
    std::vector<std::string> not_in_scripts{};  // commands, in lower case
    std::vector<std::string> hidden_fields{};   // of INFO
    bool scripts_need_keys = false;
    std::string before_scripts{};                            // Lua that runs before the text of each EVAL
    std::function<std::string(const Request&)> error_for{};  // if it is empty, the server answers
};

// It confirms a subscription, but delivers no messages.
class ManagedService {
   public:
    // The server must outlive it. If that is a cluster, it announces the proxy from now on.
    ManagedService(RedisServer& server, Restrictions restrictions)
        : restrictions_{std::move(restrictions)},
          for_scripts_{Address::unix_path(server.socket_path()),
                       {.user = "scripts", .password = "any", .timeout = patience}},
          for_others_{Address::unix_path(server.socket_path()), {.timeout = patience}},
          proxy_{scripted_node([this](const Request& request) { return answer(request); }, Family::tcp)} {
        if (server.info("cluster", "cluster_enabled") == "1") announce_port(server, proxy_.port());
        Request user{"ACL", "SETUSER", "scripts", "on", "nopass", "~*", "allchannels", "+@all"};
        for (const std::string& command : restrictions_.not_in_scripts) user.push_back("-" + command);
        server.query(user);
    }

    [[nodiscard]] std::string uri() const { return proxy_.uri(); }
    [[nodiscard]] std::string cluster_uri() const {
        return "redis+cluster://127.0.0.1:" + std::to_string(proxy_.port()) + "/t";
    }

    // NOLINTNEXTLINE(misc-no-recursion): as deep as the reply
    [[nodiscard]] static std::string resp_of(const Reply& reply) {
        switch (reply.kind) {
            case Reply::Kind::nil: return "$-1\r\n";
            case Reply::Kind::status: return "+" + reply.text + "\r\n";
            case Reply::Kind::error: return "-" + reply.text + "\r\n";
            case Reply::Kind::string: return bulk(reply.text);
            case Reply::Kind::integer: return ":" + std::to_string(reply.integer) + "\r\n";
            case Reply::Kind::array: break;
        }
        std::string bytes = "*" + std::to_string(reply.elements.size()) + "\r\n";
        for (const Reply& element : reply.elements) bytes += resp_of(element);
        return bytes;
    }

   private:
    Answer answer(Request request) {
        const std::string& name = request[0];
        if (const std::string error = restrictions_.error_for ? restrictions_.error_for(request) : "";
            !error.empty())
            return "-" + error + "\r\n";
        if (std::ranges::count(restrictions_.unknown_commands, name) > 0)
            return name == "CLUSTER" ? "-ERR command is not allowed\r\n"
                                     : "-ERR unknown command '" + name + "'\r\n";
        if (name == "SUBSCRIBE" || name == "CLIENT") return agreeable_answer(request);
        const bool is_script = name.starts_with("EVAL");
        if (is_script && request[2] == "0" && restrictions_.scripts_need_keys)
            return "-ERR Lua scripts without any input keys are not supported.\r\n";
        if (name == "EVAL") request[1].insert(0, restrictions_.before_scripts);
        Reply reply = (is_script ? for_scripts_ : for_others_).query(request);
        const auto says = [&](const char* words) { return reply.text.find(words) != std::string::npos; };
        if (reply.is_error() && (says("The user executing the script") || says("ACL failure in script")))
            reply.text = "ERR This Redis command is not allowed from script script: on @user_script:1.";
        if (name == "INFO") reply.text = without_hidden_fields(reply.text);
        return resp_of(reply);
    }

    [[nodiscard]] std::string without_hidden_fields(const std::string& info) const {
        std::istringstream lines{info};
        std::string shown;
        for (std::string line; std::getline(lines, line);) {
            if (std::ranges::count(restrictions_.hidden_fields, line.substr(0, line.find(':'))) == 0)
                shown += line + "\n";
        }
        return shown;
    }

    const Restrictions restrictions_;
    RedisClient for_scripts_;  // these two belong to the proxy's thread
    RedisClient for_others_;
    FakeNode proxy_;
};

}  // namespace redlock::test
