// SPDX-License-Identifier: Apache-2.0
// A single-threaded TCP server on Asio; run any number of instances:  accounts URI,URI,... PORT
//
// Each line is a request, "ACCOUNT AMOUNT". The server books it while it holds the account's lock, so no two
// instances book on one account at a time. Thousands of connections can wait meanwhile.
// Try it:  printf 'alice 5\nbob 7\n' | nc localhost PORT

#include <asio/awaitable.hpp>
#include <asio/buffer.hpp>
#include <asio/co_spawn.hpp>
#include <asio/detached.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/read_until.hpp>
#include <asio/signal_set.hpp>
#include <asio/use_awaitable.hpp>
#include <asio/write.hpp>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <exception>
#include <iostream>
#include <map>
#include <sstream>
#include <string>
#include <system_error>
#include <utility>

#include <redlock/asio.hpp>
#include <redlock/production.hpp>

namespace {

using asio::use_awaitable;
using asio::ip::tcp;
using namespace std::chrono_literals;

/// Stands in for the database that the instances share.
std::map<std::string, long> balances;

asio::awaitable<std::string> book(redlock::asio::Redlock& locks, std::string account, long amount) {
    auto lock = co_await locks.async_lock("account/" + account, {.ttl = 10s, .wait = 5s}, use_awaitable);
    if (!lock) co_return "busy: " + lock.error().message();
    if (!lock->owns_lock()) co_return "busy: the lock has expired";  // test this again after each co_await
    balances[account] += amount;  // pass lock->fencing_token() if the database checks it
    co_return account + " has " + std::to_string(balances[account]);
}

asio::awaitable<void> serve(redlock::asio::Redlock& locks, tcp::socket client) {
    std::string buffer;
    try {
        for (;;) {
            const std::size_t size = co_await asio::async_read_until(
                client, asio::dynamic_buffer(buffer, 1000), '\n', use_awaitable);
            std::istringstream line{buffer.substr(0, size)};
            buffer.erase(0, size);
            std::string account;
            long amount = 0;
            std::string answer = "expected: ACCOUNT AMOUNT";
            if (line >> account >> amount) answer = co_await book(locks, std::move(account), amount);
            answer += '\n';
            co_await asio::async_write(client, asio::buffer(answer), use_awaitable);
        }
    } catch (const std::system_error&) {  // the client closed the connection
    }
}

asio::awaitable<void> listen(redlock::asio::Redlock& locks, std::uint16_t port) {
    tcp::acceptor acceptor{co_await asio::this_coro::executor, {tcp::v4(), port}};
    std::cout << "listening on port " << acceptor.local_endpoint().port() << std::endl;
    for (;;) {
        tcp::socket client = co_await acceptor.async_accept(use_awaitable);
        asio::co_spawn(acceptor.get_executor(), serve(locks, std::move(client)), asio::detached);
    }
}

}  // namespace

int main(int argc, char** argv) {
    if (argc != 3) {
        std::cerr << "usage: accounts URI,URI,... PORT\n";
        return 2;
    }
    try {
        asio::io_context context{1};
        const auto settings = redlock::Settings::from({{"nodes", argv[1]}});
        redlock::asio::Redlock locks{context, settings};
        asio::signal_set signals{context, SIGINT, SIGTERM};
        signals.async_wait([&](std::error_code, int) { context.stop(); });
        asio::co_spawn(context, listen(locks, static_cast<std::uint16_t>(std::stoi(argv[2]))),
                       [](const std::exception_ptr& error) {
                           if (error) std::rethrow_exception(error);
                       });
        context.run();
        return 0;
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
