// SPDX-License-Identifier: Apache-2.0
// Passes a Redlock for the node in its argument to a shared library, and catches an error from there.
#include <redlock/redlock.hpp>

#include <chrono>
#include <utility>

#include "../../doors/users.hpp"
#include "errors.hpp"

int main(int argc, char** argv) {
    if (argc != 2) return 2;
    redlock::Redlock locks{argv[1], {.node_timeout = std::chrono::seconds{5}}};
    bool is_caught = false;
    try {
        throw_in_plugin(locks);
    } catch (const redlock::Error& error) {
        is_caught = error.code() == redlock::errc::contended;
    }
    return is_caught && use_in_plugin(locks) && destroy_in_plugin(std::move(locks)) ? 0 : 1;
}
