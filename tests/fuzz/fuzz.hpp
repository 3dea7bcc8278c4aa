// SPDX-License-Identifier: Apache-2.0
// Code shared by the fuzz targets. Each target is one file that defines try_input(), which aborts if a
// property does not hold. libFuzzer calls it with generated inputs, and replay.cpp with the corpus.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>

namespace redlock::test {

/// Defined by the target.
void try_input(std::string_view input);

/// Aborts if the property does not hold, so that libFuzzer keeps the input. `shown` is the offending text.
inline void must(bool holds, const char* property, std::string_view shown = {}) {
    if (holds) return;
    std::fprintf(stderr, "NOT SO: %s: ", property);
    std::fwrite(shown.data(), 1, shown.size(), stderr);
    std::abort();
}

/// Replaces every `byte` in the input with `text`. A fuzzer would never guess a secret on its own.
[[nodiscard]] inline std::string with_text_for(char byte, std::string_view text, std::string_view input) {
    std::string whole;
    for (const char letter : input) {
        if (letter == byte) {
            whole.append(text);
        } else {
            whole.push_back(letter);
        }
    }
    return whole;
}

}  // namespace redlock::test

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it by this name
extern "C" [[gnu::used]] inline int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
    redlock::test::try_input({reinterpret_cast<const char*>(bytes), size});
    return 0;
}
