// SPDX-License-Identifier: Apache-2.0
// Stalls threads at random, as a busy machine does. Load it with LD_PRELOAD into a test, and so into its
// servers. If the test relies on an order that it does not wait for, it then fails within dozens of runs.
//
// A thread may stall when it starts, sends, polls or unlocks a mutex.

#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <new>
#include <random>
#include <thread>

namespace {

unsigned below(unsigned limit) {
    thread_local std::minstd_rand random{
        static_cast<unsigned>(std::chrono::steady_clock::now().time_since_epoch().count() + ::gettid())};
    return static_cast<unsigned>(random() % limit);
}

void stall() {
    constexpr std::array longest_us{1000U, 4000U, 15000U};
    const int error = errno;
    std::this_thread::sleep_for(std::chrono::microseconds{below(longest_us.at(below(longest_us.size())))});
    errno = error;
}

// Stalls come in bursts, so that one thread falls far behind the others. After 150 they become rare, so
// that a test with many requests still ends.
void maybe_stall() {
    constexpr std::array percents{0U, 0U, 0U, 10U, 30U, 80U};
    thread_local unsigned percent = percents.at(below(percents.size()));
    thread_local unsigned stalls = 0;
    if (below(16) == 0) percent = percents.at(below(percents.size()));
    if (below(100) >= percent || (stalls >= 150 && below(100) != 0)) return;
    ++stalls;
    stall();
}

// Returns the C library's function of that name.
template <auto Function>
auto* real(const char* name) {
    static auto* const found = reinterpret_cast<decltype(Function)>(::dlsym(RTLD_NEXT, name));
    return found;
}

template <class Function, class... Arguments>
auto between_stalls(Function* function, Arguments... arguments) {
    maybe_stall();
    const auto result = function(arguments...);
    maybe_stall();
    return result;
}

struct ThreadStart {
    void* (*function)(void*);
    void* argument;
};

void* start_late(void* owned) {
    const ThreadStart start = *static_cast<ThreadStart*>(owned);
    delete static_cast<ThreadStart*>(owned);
    if (below(3) == 0) stall();
    return start.function(start.argument);
}

}  // namespace

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): the C library's names are reserved
extern "C" {

ssize_t send(int socket, const void* bytes, size_t size, int flags) {
    return between_stalls(real<send>("send"), socket, bytes, size, flags);
}

int poll(pollfd* watched, nfds_t count, int timeout) {
    return between_stalls(real<poll>("poll"), watched, count, timeout);
}

int ppoll(pollfd* watched, nfds_t count, const timespec* timeout, const sigset_t* signals) {
    return between_stalls(real<ppoll>("ppoll"), watched, count, timeout, signals);
}

int epoll_wait(int poller, epoll_event* events, int most, int timeout) {
    return between_stalls(real<epoll_wait>("epoll_wait"), poller, events, most, timeout);
}

int pthread_mutex_unlock(pthread_mutex_t* mutex) noexcept {
    const int result = real<pthread_mutex_unlock>("pthread_mutex_unlock")(mutex);
    if (below(12) == 0) maybe_stall();
    return result;
}

int pthread_create(pthread_t* thread, const pthread_attr_t* attributes, void* (*function)(void*),
                   void* argument) noexcept {
    auto* const start = new (std::nothrow) ThreadStart{function, argument};
    if (start == nullptr) return EAGAIN;
    const int result = real<pthread_create>("pthread_create")(thread, attributes, start_late, start);
    if (result != 0) delete start;
    if (below(3) == 0) stall();
    return result;
}

}  // extern "C"
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
