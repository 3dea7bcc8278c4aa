// SPDX-License-Identifier: Apache-2.0
// A client that the Python tests control: it reads one command per line and answers with one line.
// It must compile with the headers of every release.
//
//   client NODES [migrated] [never_polls] [quarantine] [named] [will=DIRECTORY] [no_passing] [no_gaps]
#include <atomic>
#include <chrono>
#include <iostream>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <redlock/fencing.hpp>
#include <redlock/redlock.hpp>

#define HAS_FORMAT_2 (REDLOCK_VERSION_MAJOR > 0 || REDLOCK_VERSION_MINOR >= 2)
#define HAS_FORMAT_3 (REDLOCK_VERSION_MAJOR > 0 || REDLOCK_VERSION_MINOR >= 3)
#if __has_include(<redlock/will.hpp>) && HAS_FORMAT_3  // the headers of 0.4 say 0.3
#include <redlock/will.hpp>
#define HAS_FORMAT_4
#endif

namespace {

using namespace std::chrono_literals;

/// Prints the words in hexadecimal, because a script has several lines.
void print_command(const std::vector<std::string>& words) {
    for (const std::string& word : words) {
        for (const char letter : word) std::cout << std::hex << letter / 16 << letter % 16 << std::dec;
        std::cout << ' ';
    }
}

void run(auto& locks, redlock::Lock& lock, const std::string& command, const std::string& argument) {
    const auto keep = [&](redlock::Result<redlock::Lock> result) {
        lock = std::move(result).value();
        std::cout << lock.fencing_token();
    };
    if (command == "try") keep(locks.try_lock(argument, 10min));
    if (command == "wait") keep(locks.lock(argument, {.ttl = 10min, .wait = 5min}));
    if (command == "adopt") keep(locks.adopt(redlock::Handoff::parse(argument), 10min));
    if (command == "extend") lock.extend(10min).value();
    if (command == "unlock") lock.unlock().value();
    if (command == "detach") std::cout << lock.detach().str();
    if (command == "inspect") std::cout << to_string(locks.inspect(argument).value().state);
    if (command == "counter") std::cout << locks.inspect(argument).value().nodes.at(0).fence;
    if (command == "fenced")
        print_command(redlock::fenced_command("fence", std::stoull(argument), {"SET", "data", argument}));
#if HAS_FORMAT_3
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
#endif
#ifdef HAS_FORMAT_4
    if (command == "try_pair") keep(locks.try_lock({argument, argument + "/second"}, 10min));
    if (command == "execute_wills") std::cout << redlock::execute_wills(locks, argument).value();
#endif
}

/// Threads that keep resources busy between the commands. A call that fails aborts the client.
class Workers {
   public:
    void run(auto& locks, const std::string& command, const std::string& argument) {
        if (command == "repeat_wait") add(locks, argument);
#if HAS_FORMAT_3
        if (command == "repeat_read") add(locks, redlock::shared(argument));
        if (command == "repeat_permit") add(locks, redlock::one_of(argument, 2));
        if (command == "repeat_job") add(locks, redlock::one_of(argument, 2), true);
#endif
        if (command == "grants") std::cout << grants_;
        if (command == "stop") threads_.clear();
    }

   private:
    /// After a job, the thread holds another name for a while. So at times no thread waits for the resources.
    void add(auto& locks, const redlock::Resources& resources, bool is_job = false) {
        threads_.emplace_back([this, &locks, resources, is_job](const std::stop_token& stop) {
            while (true) {
                auto result = locks.lock(resources, {.ttl = 10min, .wait = 5min, .stop = stop});
                if (stop.stop_requested()) return;
                redlock::Lock lock = std::move(result).value();
                ++grants_;
                std::this_thread::sleep_for(is_job ? 40ms : 2ms);
                lock.unlock().value();
                if (!is_job) continue;
                const auto other = locks.try_lock("orders/other", 10min);
                std::this_thread::sleep_for(10ms);
            }
        });
    }

    std::atomic<int> grants_{0};
    std::vector<std::jthread> threads_;
};

}  // namespace

int main(int argc, char** argv) {
    redlock::Options options{.node_timeout = 20s, .connect_timeout = 20s};
    for (int i = 2; i < argc; ++i) {
        const std::string flag = argv[i];
        if (flag == "never_polls") {
            options.retry.cap = 1min;
            // 0.1 has to retry until it has subscribed. Once it is queued, it sleeps for four times the cap.
            if (std::string{REDLOCK_VERSION} != "0.1.0")
                options.retry.decide = [](auto, const auto&) { return 1h; };
        }
        if (flag == "migrated") {
            options.fence_suffix = "fence";
            options.queue_suffix = "queue";
        }
#if HAS_FORMAT_2
        if (flag == "no_passing") options.pass_limit = 0ms;
#endif
#if HAS_FORMAT_3
        if (flag == "no_gaps") options.poll_share = 0;
        if (flag == "quarantine") options.restart_quarantine = 1h;
        if (flag == "named") options.owner = "app1";
#endif
#ifdef HAS_FORMAT_4
        if (flag.starts_with("will=")) options.will = redlock::will_in(flag.substr(flag.find('=') + 1));
#endif
    }
    redlock::Redlock locks{std::string{argv[1]}, options};
    redlock::Lock lock;
    Workers workers;
    for (std::string command, argument;
         std::getline(std::cin, command, ' ') && std::getline(std::cin, argument);) {
        try {
            run(locks, lock, command, argument);
            workers.run(locks, command, argument);
        } catch (const redlock::Error& error) {
            std::cout << error.what();
        }
        std::cout << std::endl;
    }
}
