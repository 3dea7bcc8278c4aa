// SPDX-License-Identifier: Apache-2.0
#include "reports/screen.hpp"

#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <format>
#include <iostream>
#include <limits>
#include <string>
#include <string_view>

namespace command {
namespace {

// The alternate screen, without a cursor and without line wrap; and back.
constexpr std::string_view enter_codes = "\x1b[?1049h\x1b[?25l\x1b[?7l";
constexpr std::string_view leave_codes = "\x1b[?7h\x1b[?25h\x1b[?1049l";

std::atomic<bool> has_entered{false};
std::atomic<bool> was_suspended{false};

void leave() {
    if (!has_entered.exchange(false)) return;
    [[maybe_unused]] const auto written = ::write(STDOUT_FILENO, leave_codes.data(), leave_codes.size());
}

void set_handler(int number, void (*handler)(int)) {
    struct sigaction action{};
    action.sa_handler = handler;
    action.sa_flags = SA_RESTART;
    ::sigaction(number, &action, nullptr);
}

void on_signal(int number) {
    if (number == SIGWINCH || number == SIGCONT) return;  // these only interrupt the wait in show()
    const int saved_errno = errno;
    leave();
    set_handler(number, SIG_DFL);
    sigset_t own{};
    ::sigemptyset(&own);
    ::sigaddset(&own, number);
    ::pthread_sigmask(SIG_UNBLOCK, &own, nullptr);
    static_cast<void>(::raise(number));
    if (number != SIGTSTP) ::_exit(128 + number);  // the first process of a container survives raise()
    was_suspended = true;
    set_handler(number, on_signal);
    errno = saved_errno;
}

winsize terminal_size() {
    winsize size{};
    const bool is_known =
        ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 && size.ws_col > 0;
    return is_known ? size : winsize{24, 80, 0, 0};
}

void draw(const Screen::Layout& layout) {
    if (was_suspended && ::tcgetpgrp(STDOUT_FILENO) != ::getpgrp())
        return;  // after `bg` the shell has the screen
    const winsize size = terminal_size();
    Lines lines = layout(size.ws_col, size.ws_row);
    lines.resize(size.ws_row);
    std::string codes{has_entered.exchange(true) ? "" : enter_codes};
    for (std::size_t row = 0; row < lines.size(); ++row) {
        const std::string line = clipped(lines[row], size.ws_col);
        codes += std::format("\x1b[{}H{}", row + 1, line);
        if (width_of(line) < size.ws_col)
            codes.append("\x1b[K");  // in a full line it would erase the last cell
    }
    std::cout << codes + "\x1b[H" << std::flush;
}

}  // namespace

Screen::Screen() {
    ::sigemptyset(&handled_);
    for (const int number : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP, SIGCONT, SIGWINCH}) {
        struct sigaction before{};
        ::sigaction(number, nullptr, &before);
        if (before.sa_handler == SIG_IGN) continue;
        ::sigaddset(&handled_, number);
        set_handler(number, on_signal);
    }
}

Screen::~Screen() { leave(); }

bool Screen::is_available() {
    const char* type = std::getenv("TERM");
    return ::isatty(STDOUT_FILENO) == 1 && (type == nullptr || std::string_view{type} != "dumb");
}

// Signals arrive only during the wait here, so none of them splits a frame or is missed.
void Screen::show(const Layout& layout, std::chrono::milliseconds time) const {
    using namespace std::chrono_literals;
    const auto until = std::chrono::steady_clock::now() + time;
    sigset_t before{};
    ::pthread_sigmask(SIG_BLOCK, &handled_, &before);
    for (bool is_interrupted = true; is_interrupted;) {
        draw(layout);
        const auto left = std::max(until - std::chrono::steady_clock::now(), 0ns);
        const timespec timeout{left / 1s, left % 1s / 1ns};
        is_interrupted = ::ppoll(nullptr, 0, &timeout, &before) < 0 && errno == EINTR;
    }
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

void Screen::print(const Layout& layout) {
    leave();
    for (const std::string& line : layout(terminal_size().ws_col, std::numeric_limits<int>::max()))
        std::cout << line << '\n';
}

}  // namespace command
