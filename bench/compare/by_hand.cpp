// SPDX-License-Identifier: Apache-2.0
// The lock that people write by hand, for compare.py: SET NX PX and a release script over hiredis, with a
// connection per thread. The first argument is the pause between two attempts, in milliseconds.
#include <hiredis/hiredis.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <memory>
#include <random>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "../optimised.hpp"
#include "worker.hpp"

namespace {

using Pause = std::chrono::duration<double, std::milli>;

struct Held {
    std::string resource;
    std::string token;
};

class Connection {
   public:
    Connection(const std::string& host, int port, Pause pause)
        : context_{redisConnect(host.c_str(), port), redisFree}, pause_{pause} {
        if (!context_ || context_->err != 0) throw std::runtime_error{"cannot connect"};
        constexpr std::string_view release =
            "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0";
        release_sha_ = ask("SCRIPT", "LOAD", release)->str;
    }

    Held lock(const std::string& resource) {
        Held held{resource, std::to_string(random_()) + std::to_string(random_())};
        for (;;) {
            const int type = ask("SET", resource, held.token, "NX", "PX", "10000")->type;
            if (type == REDIS_REPLY_STATUS) return held;
            if (type != REDIS_REPLY_NIL) throw std::runtime_error{"not locked"};
            std::this_thread::sleep_for(pause_);
        }
    }

    void unlock(const Held& held) {
        if (ask("EVALSHA", release_sha_, "1", held.resource, held.token)->integer != 1)
            throw std::runtime_error{"not unlocked"};
    }

   private:
    using Reply = std::unique_ptr<redisReply, decltype(&freeReplyObject)>;

    /// Uses redisCommandArgv(), which is faster than a format string.
    template <class... Words>
    Reply ask(const Words&... words) {
        std::array texts{std::string_view{words}.data()...};
        const std::array sizes{std::string_view{words}.size()...};
        void* const reply = redisCommandArgv(context_.get(), sizeof...(words), texts.data(), sizes.data());
        if (reply == nullptr) throw std::runtime_error{context_->errstr};
        return {static_cast<redisReply*>(reply), freeReplyObject};
    }

    std::unique_ptr<redisContext, decltype(&redisFree)> context_;
    Pause pause_;
    std::string release_sha_;
    std::mt19937_64 random_{std::random_device{}()};
};

class Client {
   public:
    Client(const std::string& uri, int callers, Pause pause) {
        const std::size_t host = uri.find("://") + 3;
        const std::size_t port = uri.find(':', host);
        for (int i = 0; i < callers; ++i)
            connections_.emplace_back(uri.substr(host, port - host), std::stoi(uri.substr(port + 1)), pause);
    }

    Held lock(const std::string& resource) { return connections_.front().lock(resource); }
    void unlock(const Held& held) { connections_.front().unlock(held); }

    void cycle_together(int /*callers*/, redlock::bench::Order& order) {
        std::vector<std::jthread> threads;
        for (Connection& own : connections_) threads.emplace_back([&] { redlock::bench::cycle(own, order); });
    }

   private:
    std::vector<Connection> connections_;
};

}  // namespace

int main(int argc, char** argv) {
    redlock::bench::exit_unless_optimised("redlock_compare_by_hand");
    if (argc != 4) return 2;
    const int callers = std::stoi(argv[2]);
    Client client{argv[3], callers, Pause{std::stod(argv[1])}};
    const std::string version = std::to_string(HIREDIS_MAJOR) + '.' + std::to_string(HIREDIS_MINOR) + '.' +
                                std::to_string(HIREDIS_PATCH);
    redlock::bench::run_worker(client, version, callers);
}
