// SPDX-License-Identifier: Apache-2.0
// A user of the default options that clients.py controls. All times are in milliseconds.
//
//   redlock_network_client NODES FILE_OF_HOLDS
//
// It reads one command per line, and prints "CALL ok" or "CALL MESSAGE" for each call. At the end of its
// input, it leaves its locks to the destructors and exits.
//
//   connect COUNT                waits until that many nodes are up
//   try_lock NAME KIND           KIND is writer, reader or permit
//   lock NAME KIND
//   extend NAME
//   unlock NAME
//
// These also end with the input:
//
//   cycle COUNT INTERVAL         takes, extends and releases that many free locks
//   contend NAME                 takes the lock again and again, and prints only successes
//   lead NAME TTL                stands for election, and prints "elected ok" and "deposed ok"
#include <poll.h>
#include <unistd.h>

#include <chrono>
#include <fstream>
#include <iostream>
#include <map>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "network/hold.hpp"
#include "redlock/leader.hpp"
#include "redlock/redlock.hpp"

namespace redlock::network {
namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

constexpr milliseconds long_ttl = 60s;  // no case can mistake an expiry for a release

bool input_ends_within(milliseconds time) {
    pollfd input{.fd = STDIN_FILENO, .events = 0, .revents = 0};
    return ::poll(&input, 1, time > 0ms ? static_cast<int>(time.count()) : 0) > 0;
}

template <class T = void>
void report(const char* call, const Result<T>& result = {}) {
    std::cout << call << ' ' << (result ? "ok" : result.error().message()) << std::endl;
}

Resources resources_of(const std::string& name, const std::string& kind) {
    if (kind == "writer") return name;
    if (kind == "reader") return shared(name);
    if (kind == "permit") return one_of(name, 1);
    throw std::invalid_argument{"unknown kind: " + kind};
}

class Client {
   public:
    Client(const std::string& nodes, std::ostream& records) : locks_{nodes}, records_{records} {}

    void obey(const std::string& line) {
        std::string command;
        std::string first;
        std::string second;
        std::istringstream{line} >> command >> first >> second;
        if (command == "connect") return connect(std::stoi(first));
        if (command == "try_lock") return try_lock(first, second);
        if (command == "lock") return lock(first, second);
        if (command == "extend") return extend(first);
        if (command == "unlock") return unlock(first);
        if (command == "cycle") return cycle(std::stoi(first), milliseconds{std::stoi(second)});
        if (command == "contend") return contend(first);
        if (command == "lead") return lead(first, milliseconds{std::stoi(second)});
        throw std::invalid_argument{"unknown command: " + line};
    }

   private:
    struct Held {
        Lock lock;
        std::optional<Hold> hold;
    };

    void connect(int count) {
        do {
            int up = 0;
            for (const NodeStatus& node : locks_.nodes()) up += node.state == NodeStatus::State::up ? 1 : 0;
            if (up >= count) return report("connect");
        } while (!input_ends_within(10ms));
    }

    void try_lock(const std::string& name, const std::string& kind) {
        report("try_lock", keep(name, locks_.try_lock(resources_of(name, kind), long_ttl)));
    }

    void lock(const std::string& name, const std::string& kind) {
        report("lock", keep(name, locks_.lock(resources_of(name, kind), {.ttl = long_ttl, .wait = 5s})));
    }

    Result<void> keep(const std::string& name, Result<Lock> result) {
        if (!result) return std::move(result).error();
        Held& held = held_[name];
        held.lock = *std::move(result);
        held.hold.emplace(held.lock, records_);
        return {};
    }

    void extend(const std::string& name) {
        Held& held = held_.at(name);
        const auto result = held.lock.extend(long_ttl);
        held.hold->note_validity();
        report("extend", result);
    }

    void unlock(const std::string& name) {
        Held& held = held_.at(name);
        held.hold.reset();
        report("unlock", held.lock.unlock());
        held_.erase(name);
    }

    void cycle(int count, milliseconds interval) {
        for (int i = 0; i < count; ++i) {
            const auto next = std::chrono::steady_clock::now() + interval;
            const std::string name = std::to_string(::getpid()) + "/" + std::to_string(i);
            try_lock(name, "writer");
            if (held_.contains(name)) {
                extend(name);
                unlock(name);
            }
            if (input_ends_within(std::chrono::ceil<milliseconds>(next - std::chrono::steady_clock::now())))
                return;
        }
    }

    void contend(const std::string& name) {
        while (!input_ends_within(70ms)) {
            const auto result = locks_.try_lock(name, 2s);
            if (!result) continue;
            const Hold hold{*result, records_};
            report("contend");
            std::this_thread::sleep_for(100ms);  // longer than a rival's pause, so each hold is challenged
        }
    }

    void lead(const std::string& name, milliseconds ttl) {
        const auto work = [this](const Lock& office, const std::stop_token& lost) {
            Hold hold{office, records_};
            report("elected");
            while (!lost.stop_requested()) {
                std::this_thread::sleep_for(10ms);
                hold.note_validity();
            }
            if (!input_ends_within(0ms)) report("deposed");
        };
        LeaderElection election{locks_, name, work, {.ttl = ttl}};
        const std::jthread candidate{[&](const std::stop_token& stop) { election.run(stop); }};
        while (!input_ends_within(1s)) continue;
    }

    Redlock locks_;
    std::ostream& records_;
    std::map<std::string, Held> held_;
};

void run(const std::vector<std::string>& arguments) {
    std::ofstream records{arguments.at(1), std::ios::app};
    records.exceptions(std::ios::failbit | std::ios::badbit);
    Client client{arguments.at(0), records};
    for (std::string line; std::getline(std::cin, line);) client.obey(line);
}

}  // namespace
}  // namespace redlock::network

int main(int argc, char** argv) { redlock::network::run({argv + 1, argv + argc}); }
