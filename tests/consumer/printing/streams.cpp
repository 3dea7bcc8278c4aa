// SPDX-License-Identifier: Apache-2.0
// Prints a Failure and an errc with the program's own functions, in the form that an OWN_ macro selects.
#include <iostream>
#include <sstream>
#include <type_traits>

#include <redlock/result.hpp>

using redlock::errc;
using redlock::Failure;

#if defined(OWN_GLOBAL)
std::ostream& operator<<(std::ostream& out, const Failure&) { return out << "own"; }
std::ostream& operator<<(std::ostream& out, errc) { return out << "own"; }
#elif defined(OWN_IN_REDLOCK)
namespace redlock {
std::ostream& operator<<(std::ostream& out, const Failure&) { return out << "own"; }
std::ostream& operator<<(std::ostream& out, const errc&) { return out << "own"; }
}  // namespace redlock
#elif defined(OWN_FOR_ANY_STREAM)
namespace app {
auto& operator<<(auto& out, const Failure&) { return out << "own"; }
auto& operator<<(auto& out, errc) { return out << "own"; }
}  // namespace app
#elif defined(OWN_FOR_MANY_TYPES)
template <class T>
    requires std::is_enum_v<T> || std::is_same_v<T, Failure>
std::ostream& operator<<(std::ostream& out, const T&) {
    return out << "own";
}
#elif defined(OWN_FOR_A_WRAPPER)
struct Status {
    Status(errc /*code*/) {}  // NOLINT(google-explicit-constructor)
};
std::ostream& operator<<(std::ostream& out, const Failure&) { return out << "own"; }
std::ostream& operator<<(std::ostream& out, const Status&) { return out << "own"; }
#elif defined(OWN_FOR_ERROR_CODES)
std::ostream& operator<<(std::ostream& out, const std::error_code&) { return out << "own"; }
#elif defined(OWN_PRINT_TO)
#include <gtest/gtest.h>
namespace redlock {
void PrintTo(const Failure&, std::ostream* out) { *out << "own"; }
void PrintTo(errc, std::ostream* out) { *out << "own"; }
}  // namespace redlock
#endif

namespace app {

void print(const auto& value) {
#ifdef OWN_PRINT_TO
    std::cout << testing::PrintToString(value) << ' ' << testing::PrintToString(value) << ';';
#else
    std::ostringstream derived;
    derived << value;
    std::cout << value << ' ' << derived.str() << ';';
#endif
}

}  // namespace app

int main() {
    app::print(Failure{errc::lost, "'a'"});
    app::print(errc::lost);
}
