// SPDX-License-Identifier: Apache-2.0
// Adds latency between clients and servers, for compare.py:  delay MICROSECONDS redis://HOST:PORT...
// It prints the addresses to use instead, one per line, and exits when its standard input closes.
#include <chrono>
#include <iostream>
#include <string>
#include <vector>

#include "../optimised.hpp"
#include "support/delay_proxy.hpp"

int main(int argc, char** argv) {
    redlock::bench::exit_unless_optimised("redlock_compare_delay");
    if (argc < 3) return 2;
    const std::vector<std::string> servers{argv + 2, argv + argc};
    const redlock::test::DelayProxy proxy{servers, std::chrono::microseconds{std::stol(argv[1])},
                                          redlock::test::Family::tcp};
    for (const std::string& uri : proxy.uris()) std::cout << uri << '\n';
    std::cout << std::flush;
    while (std::cin.get() != EOF) {
    }
}
