// SPDX-License-Identifier: Apache-2.0
// Formats a Failure and an errc with fmt or std::format.
#include <cstdio>

#ifdef STD_FORMAT
#include <redlock/format.hpp>
namespace library = std;
#else
#define FMT_HEADER_ONLY
#include <redlock/fmt.hpp>
namespace library = fmt;
#endif

int main() {
    const redlock::Failure failure{redlock::errc::lost, "'{a}'"};
    std::puts(library::format("{}|{:>5}", failure, failure.code()).c_str());
}
