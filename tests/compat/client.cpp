// SPDX-License-Identifier: Apache-2.0
// A client that the Python tests control: it reads one command per line and answers with one line.
// It must compile with the headers of the last release too.
//
//   client NODES [never_polls] [quarantine=SECONDS] [named] [will=DIRECTORY]
#include <chrono>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include <redlock/fencing.hpp>
#include <redlock/redlock.hpp>
#include <redlock/will.hpp>

namespace {

using namespace std::chrono_literals;

/// Prints the words in hexadecimal, because a script has several lines.
void print_command(const std::vector<std::string>& words) {
    for (const std::string& word : words) {
        for (const char letter : word) std::cout << std::hex << letter / 16 << letter % 16 << std::dec;
        std::cout << ' ';
    }
}

void run(redlock::Redlock& locks, redlock::Lock& lock, const std::string& command,
         const std::string& argument) {
    const auto keep = [&](redlock::Result<redlock::Lock> result) {
        lock = std::move(result).value();
        std::cout << lock.fencing_token();
    };
    if (command == "try") keep(locks.try_lock(argument, 10min));
    if (command == "wait") keep(locks.lock(argument, {.ttl = 10min, .wait = 5min}));
    if (command == "adopt") keep(locks.adopt(redlock::Handoff::parse(argument), {.ttl = 10min}));
    if (command == "extend") lock.extend(10min).value();
    if (command == "unlock") lock.unlock().value();
    if (command == "detach") std::cout << lock.detach().str();
    if (command == "inspect") std::cout << to_string(locks.inspect(argument).value().state);
    if (command == "counter") std::cout << locks.inspect(argument).value().nodes.at(0).fence;
    if (command == "fenced")
        print_command(redlock::fenced_command("fence", std::stoull(argument), {"SET", "data", argument}));
    if (command == "try_read") keep(locks.try_lock(redlock::shared(argument), 10min));
    if (command == "read") keep(locks.lock(redlock::shared(argument), {.ttl = 10min, .wait = 5min}));
    if (command == "share") lock.share().value();
    if (command == "readers") std::cout << locks.inspect(argument).value().readers;
    if (command == "try_permit") keep(locks.try_lock(redlock::one_of(argument, 2), 10min));
    if (command == "permit") keep(locks.lock(redlock::one_of(argument, 2), {.ttl = 10min, .wait = 5min}));
    if (command == "one_of_3") keep(locks.lock(redlock::one_of(argument, 3), {.ttl = 10min, .wait = 5min}));
    if (command == "resource") std::cout << lock.resource();
    if (command == "fenced_read")
        print_command(redlock::fenced_read_command("fence", std::stoull(argument), {"EXISTS", "data"}));
    if (command == "nodes") {
        for (const redlock::NodeStatus& node : locks.nodes()) std::cout << to_string(node.state) << ' ';
    }
    if (command == "other_lists") {
        const redlock::CheckReport report = locks.check().value();
        for (const redlock::Finding& finding : report.findings) {
            if (finding.code == redlock::Finding::Code::other_list)
                std::cout << to_string(finding.severity) << ": " << finding.what << ' ';
        }
    }
    if (command == "try_pair") keep(locks.try_lock({argument, argument + "/second"}, 10min));
    if (command == "execute_wills") std::cout << redlock::execute_wills(locks, argument).value();
}

}  // namespace

int main(int argc, char** argv) {
    // The tests move the clocks by up to a day.
    redlock::Options options{.node_timeout = 20s, .fence_ttl = 72h, .connect_timeout = 20s};
    for (int i = 2; i < argc; ++i) {
        const std::string flag = argv[i];
        if (flag == "never_polls") {
            options.retry.cap = 1min;
            options.retry.decide = [](auto, const auto&) { return 1h; };
        }
        if (flag.starts_with("quarantine="))
            options.restart_quarantine = std::chrono::seconds{std::stoi(flag.substr(flag.find('=') + 1))};
        if (flag == "named") options.owner = "app1";
        if (flag.starts_with("will=")) options.will = redlock::will_in(flag.substr(flag.find('=') + 1));
    }
    redlock::Redlock locks{std::string{argv[1]}, options};
    redlock::Lock lock;
    for (std::string command, argument;
         std::getline(std::cin, command, ' ') && std::getline(std::cin, argument);) {
        try {
            run(locks, lock, command, argument);
        } catch (const redlock::Error& error) {
            std::cout << error.what();
        }
        std::cout << std::endl;
    }
}
