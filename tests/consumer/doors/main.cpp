// SPDX-License-Identifier: Apache-2.0
// Constructs a Redlock for the node in its argument, and calls nothing on it.
#include <redlock/redlock.hpp>

#include <utility>

#include "users.hpp"

int main(int argc, char** argv) {
    if (argc != 2) return 2;
    redlock::Redlock locks{argv[1], {.node_timeout = std::chrono::seconds{5}}};
    return use_in_face(locks) && use_in_plugin(locks) && destroy_in_plugin(std::move(locks)) ? 0 : 1;
}
