// SPDX-License-Identifier: Apache-2.0
// Puts nodes 30 ms away:  far_nodes unix://PATH...
// It prints the addresses to use instead in one line, and exits when its standard input closes.
#include <chrono>
#include <iostream>
#include <string>

#include "support/delay_proxy.hpp"

int main(int argc, char** argv) {
    const redlock::test::DelayProxy proxy{{argv + 1, argv + argc}, std::chrono::milliseconds{15}};
    for (const std::string& uri : proxy.uris()) std::cout << uri << ' ';
    std::cout << std::endl;
    std::cin.get();
}
