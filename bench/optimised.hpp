// SPDX-License-Identifier: Apache-2.0
// Keeps a program that was compiled without optimisation from measuring. Such a program must still compile,
// because debug builds check that it does.
#pragma once

#include <cstdio>
#include <cstdlib>

namespace redlock::bench {

#ifdef __OPTIMIZE__
inline constexpr bool is_optimised = true;
#else
inline constexpr bool is_optimised = false;
#endif

// Call this first in main().
inline void exit_unless_optimised(const char* program) {
    if (is_optimised) return;
    std::fprintf(stderr,
                 "%s: refusing to measure, because this program was compiled without optimisation.\n"
                 "Its build type is Debug or empty. CMake drops the build type if the compiler changes.\n"
                 "Use bench/run.sh or bench/compare.sh, or run `cmake --preset release` again and rebuild.\n",
                 program);
    std::exit(EXIT_FAILURE);
}

}  // namespace redlock::bench
