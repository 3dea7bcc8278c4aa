// SPDX-License-Identifier: Apache-2.0
// Locks as an ACL user that may only use the keys app:*:  prefix redis://app:secret@HOST,...
//
// prefix.acl defines that user. Start each node with --aclfile prefix.acl.

#include <exception>
#include <iostream>

#include <redlock/production.hpp>

int main(int argc, char** argv) try {
    using namespace std::chrono_literals;
    if (argc != 2) return std::cerr << "usage: prefix redis://app:secret@HOST,...\n", 2;

    redlock::Redlock locks{redlock::Settings::from({{"nodes", argv[1]}, {"meta_prefix", "app:redlock-"}})};
    auto inside = locks.lock("app:{orders/42}", {.wait = 1s});  // counter: app:{orders/42}::redlock-fence
    auto outside = locks.try_lock("app:orders/42", 10s);        // counter: {app:orders/42}:redlock-fence

    std::cout << "app:{orders/42}: " << (inside ? "locked" : inside.error().message()) << '\n';
    std::cout << "app:orders/42: " << (outside ? "locked" : outside.error().message()) << '\n';
    return inside ? 0 : 1;
} catch (const std::exception& error) {
    return std::cerr << error.what() << '\n', 1;
}
