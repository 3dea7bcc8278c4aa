// SPDX-License-Identifier: Apache-2.0
// Uses exceptions, streams and a locale of its own C++ runtime, while the library uses those of another.
// Usage: own_runtime nodes URIS
#include <redlock/cxx11.hpp>

#include <chrono>
#include <locale>
#include <sstream>
#include <stdexcept>
#include <string>

namespace {

struct Thousands : std::numpunct<char> {
    char do_thousands_sep() const override { return '_'; }
    std::string do_grouping() const override { return "\3"; }
};

}  // namespace

int main(int argc, char** argv) {
    if (argc != 3) return 2;
    std::locale::global(std::locale{std::locale::classic(), new Thousands});

    // The library throws and catches this error inside.
    const redlock::cxx11::Client wrong{{"nodes", "http://127.0.0.1"}};
    if (wrong.code() != REDLOCK_INVALID_ARGUMENT) return 3;

    redlock::cxx11::Client locks{{argv[1], argv[2]}};
    try {
        const auto lock = locks.acquire("own", std::chrono::seconds{60}, std::chrono::seconds{10});
        if (!lock) return 4;
        std::ostringstream text;
        text << 1000;
        throw std::runtime_error{text.str()};
    } catch (const std::runtime_error& error) {
        if (error.what() != std::string{"1_000"}) return 5;
    }
    const auto again = locks.acquire("own", std::chrono::seconds{60}, std::chrono::seconds{10});
    return again ? 0 : 6;
}
