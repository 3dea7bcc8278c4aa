// SPDX-License-Identifier: Apache-2.0
// Processes that contend for one name. Unlike contention.cpp, this compiles with the headers of a release.
#pragma once

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <new>
#include <redlock/redlock.hpp>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "../latency.hpp"
#include "../length.hpp"
#include "support/eventually.hpp"
#include "support/posix.hpp"

namespace redlock::bench {

struct Rates {
    double grants_per_s = 0;
    double changes_per_s = 0;  // grants that went to another process than the one before
};

struct Contenders {
    std::size_t processes = 0;
    std::size_t threads = 0;  // per process
    Resources resources;
    std::chrono::milliseconds hold{0};
    bool fencing = true;
    // If set, only the first process is busy. The others unlock at once, and then rest for this long.
    std::chrono::milliseconds rivals_rest{0};
};

// All processes share it.
struct Scoreboard {
    std::atomic<std::size_t> connected{0};
    std::atomic<bool> is_over{false};
    std::atomic<pid_t> holder{0};
    std::atomic<std::uint32_t> grants{0};
    std::atomic<std::uint32_t> changes{0};
};

// A call that fails aborts the process.
inline void contend(const Contenders& who, const std::vector<std::string>& uris, Scoreboard& board) noexcept {
    Redlock locks{uris, {.fencing = who.fencing}};
    static_cast<void>(locks.inspect("connect"));
    const bool is_brief = board.connected++ > 0 && who.rivals_rest.count() > 0;
    const auto take_turns = [&, self = ::getpid()] {
        while (!board.is_over) {
            Lock lock = locks.lock(who.resources, {.wait = forever}).value();
            ++board.grants;
            if (board.holder.exchange(self) != self) ++board.changes;
            if (!is_brief) std::this_thread::sleep_for(who.hold);
            lock.unlock();
            if (is_brief) std::this_thread::sleep_for(who.rivals_rest);
        }
    };
    std::vector<std::jthread> threads(who.threads);
    for (auto& thread : threads) thread = std::jthread{take_turns};
}

inline Rates watch(const Scoreboard& board) {
    std::this_thread::sleep_for(window() / 3);  // warms up
    const auto start = SteadyClock::now();
    const std::uint32_t grants = board.grants;
    const std::uint32_t changes = board.changes;
    std::this_thread::sleep_for(window());
    const double seconds = std::chrono::duration<double>{SteadyClock::now() - start}.count();
    return {(board.grants - grants) / seconds, (board.changes - changes) / seconds};
}

inline Rates race_processes(const Contenders& who, const std::vector<std::string>& uris) {
    void* memory =
        ::mmap(nullptr, sizeof(Scoreboard), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) test::throw_errno("mmap");
    Scoreboard& board = *new (memory) Scoreboard;
    std::vector<pid_t> children(who.processes);
    for (pid_t& child : children) {
        child = ::fork();
        if (child < 0) test::throw_errno("fork");
        if (child > 0) continue;
        ::prctl(PR_SET_PDEATHSIG, SIGKILL);
        contend(who, uris, board);
        ::_exit(0);
    }
    if (!test::eventually(std::chrono::seconds{30}, [&] { return board.connected == who.processes; })) {
        throw std::runtime_error("a contender did not start");
    }
    const Rates rates = watch(board);
    board.is_over = true;
    for (const pid_t child : children) {
        int status = 0;
        if (::waitpid(child, &status, 0) != child || status != 0)
            throw std::runtime_error("a contender failed");
    }
    ::munmap(memory, sizeof(Scoreboard));
    return rates;
}

}  // namespace redlock::bench
