// SPDX-License-Identifier: Apache-2.0
// Imports the library and includes none of its headers.
#include <chrono>
#include <cstdio>
#include <functional>
#include <sstream>
#include <stdexcept>

import redlock;

int main() {
    using namespace std::chrono_literals;
    redlock::Redlock locks{{"redis://127.0.0.1:1", "redis://127.0.0.1:2", "redis://127.0.0.1:3"}};
    const auto lock = locks.try_lock("orders/42", 10s);
    if (lock || lock.error() != redlock::errc::unreachable) return 1;
    if (redlock::Executor{redlock::AsyncOptions{}.executor}) return 1;
    std::ostringstream text;
    text << lock.error().code();
    if (text.view().compare("unreachable") != 0 || redlock::endless != redlock::forever) return 1;
    try {
        const redlock::Redlock none{"http://127.0.0.1"};
        return 1;
    } catch (const std::invalid_argument& error) {
        std::puts(error.what());
    }
    return 0;
}
