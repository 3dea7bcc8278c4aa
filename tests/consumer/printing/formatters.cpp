// SPDX-License-Identifier: Apache-2.0
// Formats a Failure and an errc with fmt or std::format. An OWN_ macro adds the program's own formatters.
#include <cstdio>
#include <string_view>
#include <type_traits>

#ifdef STD_FORMAT
#include <redlock/format.hpp>
namespace library = std;
#else
#define FMT_HEADER_ONLY
#include <redlock/fmt.hpp>
namespace library = fmt;
#endif

struct Own : library::formatter<std::string_view> {
    auto format(const auto& /*value*/, auto& context) const {
        return library::formatter<std::string_view>::format(std::string_view{"own"}, context);
    }
};

#if defined(OWN_FULL)
template <>
struct library::formatter<redlock::Failure> : Own {};
template <>
struct library::formatter<redlock::errc> : Own {};
#elif defined(OWN_PARTIAL)
template <class Char>
struct library::formatter<redlock::Failure, Char> : Own {};
template <class Enum>
    requires std::is_enum_v<Enum>
struct library::formatter<Enum, char> : Own {};
#endif

int main() {
    const redlock::Failure failure{redlock::errc::lost, "'{a}'"};
    std::puts(library::format("{}|{:>5}", failure, failure.code()).c_str());
}
