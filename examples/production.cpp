// SPDX-License-Identifier: Apache-2.0
// The README's program for production, the short form of service.cpp. It holds a lock until its input ends:
//
//   REDLOCK_NODES=URI,URI,... production

// [production]
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <iostream>
#include <redlock/production.hpp>
#include <thread>

std::stop_token stop_on_signals() {  // call it before any thread starts
    sigset_t signals{};
    sigemptyset(&signals);
    for (const int number : {SIGTERM, SIGINT}) sigaddset(&signals, number);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    std::stop_source stop;
    std::thread{[=]() mutable {
        if (int number = 0; sigwait(&signals, &number) == 0) stop.request_stop();
    }}.detach();
    return stop.get_token();
}

int main() try {
    using namespace std::chrono_literals;
    const auto stop = stop_on_signals();
    redlock::Redlock locks{redlock::Settings::from_environment()};  // share it among threads

    using redlock::forever;
    const redlock::LockOptions how{
        .wait = forever, .renew = true, .renew_limit = forever, .stop = stop, .wait_unreachable = 30s};
    const auto lock = locks.lock("orders/42", how);  // released when main() returns
    if (stop.stop_requested()) return 0;
    const auto expiring = lock.value().expiring(2s);  // fires if it is lost, or will be in 2 s
    std::cout << "holds the lock" << std::endl;

    pollfd input{STDIN_FILENO, POLLIN, 0};
    for (char byte = 0; !stop.stop_requested();) {  // your work goes here
        if (expiring.stop_requested()) return 1;
        if (poll(&input, 1, 100) < 1) continue;
        if (read(input.fd, &byte, 1) < 1) break;
        if (byte == '\n') std::cout << ", fencing token " << lock->fencing_token();
        std::cout << byte << std::flush;
    }
} catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
}
// [production end]
