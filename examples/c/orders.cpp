// SPDX-License-Identifier: Apache-2.0
// Locks from C++11.
//
//     c++ -std=c++11 orders.cpp $(pkg-config --cflags --libs redlock-c) -o orders && ./orders [HOST[:PORT]]

// [program]
#include <cstdlib>
#include <iostream>
#include <redlock/cxx11.hpp>

int fail(const char* message) {
    std::cerr << message << '\n';
    return 1;
}

int main(int argc, char** argv) {
    using std::chrono::seconds;
    const char* host = argc > 1 ? argv[1] : "127.0.0.1:6379";
    redlock::cxx11::Client locks{{"host", host}, {"password", std::getenv("REDIS_PASSWORD")}};
    if (!locks) return fail(locks.message());

    // The ttl is 10 s, and the call waits up to 15 s. The end of the scope releases the lock.
    const auto lock = locks.acquire("orders/42", seconds{10}, seconds{15}, REDLOCK_RENEW);
    if (!lock) return fail(lock.message());
    for (int parcel = 0; parcel < 3; ++parcel) {
        if (lock.remaining() < seconds{1}) return fail("the lock ran out");
        std::cout << "ships with the fencing token " << lock.fencing_token() << '\n';
    }
}
// [program end]
