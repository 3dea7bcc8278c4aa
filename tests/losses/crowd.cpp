// SPDX-License-Identifier: Apache-2.0
// Holds many renewed locks with the default options. Arguments: the URI, and their number. It prints how many
// it owns once it has taken them, and again for each line of input.
#include <algorithm>
#include <cstddef>
#include <exception>
#include <iostream>
#include <redlock/redlock.hpp>
#include <span>
#include <string>
#include <vector>

int main(int argc, char** argv) try {
    const std::span arguments{argv, static_cast<std::size_t>(argc)};
    if (arguments.size() != 3) {
        std::cerr << "usage: crowd URI COUNT\n";
        return 2;
    }
    redlock::Redlock locks{arguments[1]};
    std::vector<redlock::Lock> held(std::stoul(arguments[2]));
    for (std::size_t i = 0; i < held.size(); ++i)
        held[i] = locks.lock("name" + std::to_string(i), {.wait = redlock::endless, .renew = true}).value();
    std::string line;
    while (std::cout << std::ranges::count_if(held, &redlock::Lock::owns_lock) << '\n' << std::flush) {
        if (!std::getline(std::cin, line)) break;
    }
} catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
}
