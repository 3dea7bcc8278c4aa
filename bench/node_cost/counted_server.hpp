// SPDX-License-Identifier: Apache-2.0
// A server that runs under callgrind, which counts its instructions.
#pragma once

#include <chrono>
#include <fstream>
#include <functional>
#include <sstream>
#include <stdexcept>
#include <string>

#include "support/redis_server.hpp"

namespace redlock::bench {

class CountedServer {
   public:
    CountedServer() {
        if (test::eventually(timeout, [this] { return answers() || !process_.running(); }) && answers()) {
            write_old_mark();
            return;
        }
        std::ostringstream log;
        log << std::ifstream{directory_.file("log")}.rdbuf();
        throw std::runtime_error{"the server does not start under valgrind:\n" + log.str()};
    }

    [[nodiscard]] std::string socket_path() const { return directory_.file("socket"); }

    [[nodiscard]] std::string load_script(const std::string& text) {
        return client_.query({"SCRIPT", "LOAD", text}).optional_text().value();
    }

    void set_eviction_policy(const std::string& policy) {
        client_.query({"CONFIG", "SET", "maxmemory-policy", policy});
    }

    [[nodiscard]] double instructions_during(const std::function<void()>& work) {
        take_count();
        work();
        return take_count();
    }

   private:
    static constexpr std::chrono::seconds timeout{60};

    // The server's timer and slow log would count for more than usual, because it runs so slowly.
    [[nodiscard]] test::Command command() const {
        return {{test::find_executable("valgrind").value(), "--tool=callgrind", "--vgdb=no",
                 "--dump-before=echoCommand", "--callgrind-out-file=" + directory_.file("dump"),
                 test::server_program(), "--dir", directory_.file("."), "--port", "0", "--unixsocket",
                 socket_path(), "--save", "", "--hz", "1", "--slowlog-log-slower-than", "-1"},
                {},
                directory_.file("log")};
    }

    bool answers() try { return !client_.query({"PING"}).is_error(); } catch (const test::ClientError&) {
        return false;
    }

    // See RedisServer::write_old_mark().
    void write_old_mark() {
        const std::string info = client_.query({"INFO", "server"}).optional_text().value();
        const std::string run_id = info.substr(info.find("run_id:") + 7, 40);
        client_.query({"SET", "redlock-since", "0 " + run_id + " 0 -"});
    }

    // Returns the instructions since the previous call. ECHO makes callgrind write them to its next file.
    double take_count() {
        client_.query({"ECHO", "count"});
        std::ifstream dump{directory_.file("dump.") + std::to_string(++dumps_)};
        for (std::string line; std::getline(dump, line);) {
            if (line.starts_with("summary: ")) return std::stod(line.substr(line.find(' ')));
        }
        throw std::runtime_error{"callgrind wrote no count; the server needs the symbol echoCommand"};
    }

    test::TemporaryDirectory directory_;
    test::ChildProcess process_{command()};
    test::RedisClient client_{test::Address::unix_path(socket_path()), {.timeout = timeout}};
    int dumps_ = 0;
};

}  // namespace redlock::bench
