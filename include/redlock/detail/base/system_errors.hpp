// SPDX-License-Identifier: Apache-2.0
// Words the errors of the operating system, with the limit that causes them.
#pragma once

#include <cerrno>
#include <exception>
#include <new>
#include <string>
#include <string_view>
#include <system_error>

#include "redlock/detail/base/format.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns a remark on the limit that the error stands for, or an empty text.
[[nodiscard]] inline const char* limit_behind(int error) noexcept {
    switch (error) {
        case EMFILE: return " (see ulimit -n)";
        case ENFILE: return " (see the system's limit on open files)";
        case ENOMEM: return " (see ulimit -v and the free memory)";
        case EFBIG: return " (see ulimit -f)";
        default: return "";
    }
}

/// Put the subject before it.
[[nodiscard]] inline std::string words_for_error(int error) {
    return joined({std::generic_category().message(error), limit_behind(error)});
}

/// Returns what() as a part of another message. A std::bad_alloc would give only the name of its type.
[[nodiscard]] inline std::string_view words_for(const std::exception& error) noexcept {
    constexpr std::string_view prefix = "redlock: ";
    const std::string_view text = error.what();
    if (text == std::bad_alloc{}.what()) return "out of memory";  // works without RTTI
    return text.substr(text.starts_with(prefix) ? prefix.size() : 0);
}

/// `what` says what could not be done, and to what.
[[noreturn]] inline void throw_system_error(int error, std::string_view what) {
    throw std::system_error{error, std::generic_category(), joined({what, limit_behind(error)})};
}

/// For a thread or a process. EAGAIN stands for all of these limits, and its text names none.
[[noreturn]] inline void throw_cannot_start(int error, std::string_view what) {
    constexpr const char* limits =
        " (see ulimit -u, ulimit -v and the task limit of the container or service)";
    throw_system_error(error, joined({"redlock: cannot start ", what, error == EAGAIN ? limits : ""}));
}

}}}  // namespace redlock::detail
