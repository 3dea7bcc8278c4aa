// SPDX-License-Identifier: Apache-2.0
// Reads the files that settings name.
#pragma once

#include <sys/stat.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstddef>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>

#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/settings/input.hpp"
#include "redlock/detail/settings/sources.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

/// People give the secret itself in place of its file. So the value is shown only if it or its folder exists.
[[nodiscard]] inline std::runtime_error unreadable(const Setting& file, int error) {
    const auto is_known = [](const std::string& name) {
        struct stat status{};
        return ::stat(name.c_str(), &status) == 0 || (errno == EACCES && name.starts_with('/'));
    };
    if (is_known(file.text) || is_known(file.text.substr(0, file.text.rfind('/'))))
        return std::runtime_error{file.with_path() + " cannot be read: " + words_for_error(error)};
    return std::runtime_error{file.source + ": " +
                              (error == EACCES ? words_for_error(error) : "no such file")};
}

[[nodiscard]] inline bool is_regular_file(const std::string& path) {
    std::error_code error;
    return std::filesystem::is_regular_file(path, error);
}

[[nodiscard]] inline bool is_utf16(std::string_view bytes) {
    return bytes.starts_with("\xFF\xFE") || bytes.starts_with("\xFE\xFF");
}

[[nodiscard]] inline bool ends_line(std::string_view bytes) {
    if (!is_utf16(bytes)) return bytes.ends_with('\n');
    return bytes.size() % 2 == 0 &&
           bytes.ends_with(std::string_view{bytes[0] == '\xFF' ? "\n\0" : "\0\n", 2});
}

/// Unlike iconv(), std::filesystem converts UTF-16 in a static program too, and needs no library on macOS.
[[nodiscard]] inline std::string from_utf16(const Setting& file, std::string_view bytes) try {
    if (bytes.size() % 2 != 0) throw std::runtime_error{"cut off"};
    std::u16string units(bytes.size() / 2, 0);
    std::memcpy(units.data(), bytes.data(), bytes.size());
    if (units.front() != u'\uFEFF') std::ranges::transform(units, units.begin(), std::byteswap<char16_t>);
    return std::filesystem::path{units}.string();
} catch (const std::runtime_error&) {
    throw std::invalid_argument{file.with_path() + " is not valid UTF-16; save it as UTF-8"};
}

/// With `first_line_only`, the rest of a pipe stays unread.
[[nodiscard]] inline Input read_file(const Setting& file, bool first_line_only = false) {
    const auto close = [](std::FILE* open) { static_cast<void>(std::fclose(open)); };
    const std::unique_ptr<std::FILE, decltype(close)> open{std::fopen(file.text.c_str(), "re"), close};
    if (!open) throw unreadable(file, errno);
    if (first_line_only) static_cast<void>(std::setvbuf(open.get(), nullptr, _IONBF, 0));
    constexpr std::size_t line_max = 65'536;  // more than any password, in any encoding
    std::string bytes;
    while (first_line_only ? bytes.size() < line_max && !ends_line(bytes) : bytes.size() <= input_size_max) {
        const int byte = std::fgetc(open.get());
        if (byte == EOF) break;
        bytes.push_back(static_cast<char>(byte));
    }
    if (std::ferror(open.get()) != 0) throw unreadable(file, errno);
    const bool decodes = is_utf16(bytes) && bytes.size() <= input_size_max;  // Input refuses a larger one
    return {file.with_path(), decodes ? from_utf16(file, bytes) : bytes};
}

}}}  // namespace redlock::detail::settings
