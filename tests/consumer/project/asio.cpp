// SPDX-License-Identifier: Apache-2.0
// Tries to lock on a closed port from an Asio event loop, standalone or Boost.
#ifdef CONSUMER_HAS_BOOST
#include <redlock/boost_asio.hpp>

#include <boost/asio/io_context.hpp>
#else
#include <redlock/asio.hpp>

#include <asio/io_context.hpp>
#endif

#include <chrono>
#include <iostream>

int main() {
    using namespace std::chrono_literals;

    redlock::asio::net::io_context context;
    redlock::asio::Redlock locks{context, "redis://127.0.0.1:1"};
    bool is_unreachable = false;
    locks.async_try_lock("orders/42", 10s, [&](const redlock::Result<redlock::Lock>& lock) {
        is_unreachable = lock.error().code() == redlock::errc::unreachable;
        std::cout << lock.error().message() << '\n';
    });
    context.run();
    return is_unreachable ? 0 : 1;
}
