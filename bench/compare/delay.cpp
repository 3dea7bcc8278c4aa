// SPDX-License-Identifier: Apache-2.0
// Adds latency between clients and servers, for compare.py:  delay MICROSECONDS redis://HOST:PORT...
// It prints the addresses to use instead, one per line, and exits when its standard input closes. A line
// of input is either "drop", which drops all connections, or a new delay. It answers each with a line.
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
    redlock::test::DelayProxy proxy{servers, std::chrono::microseconds{std::stol(argv[1])},
                                    redlock::test::Family::tcp};
    for (const std::string& uri : proxy.uris()) std::cout << uri << '\n';
    std::cout << std::flush;
    for (std::string line; std::getline(std::cin, line);) {
        if (line == "drop") {
            for (std::size_t node = 0; node < servers.size(); ++node) proxy.cut(node);
        } else {
            proxy.set_delay(std::chrono::microseconds{std::stol(line)});
        }
        std::cout << "done" << std::endl;
    }
}
