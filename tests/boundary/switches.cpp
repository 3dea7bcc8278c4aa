// SPDX-License-Identifier: Apache-2.0
#include "boundary/switches.hpp"

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <limits>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/ref.hpp"
#include "sim/random.hpp"

namespace boundary {

namespace {

using redlock::detail::LockSpec;
using redlock::detail::LockSpecPtr;
using redlock::sim::Random;

constexpr std::uint64_t stream = 9000;

std::map<std::string, bool, std::less<>> has_fired;  // for each edit that is on
std::uint64_t seed = 0;
Random numbers{seed, stream};

}  // namespace

void start(std::uint64_t entropy) {
    seed = entropy;
    numbers = Random{seed, stream};
}

void switch_on(std::string_view name) { has_fired.emplace(name, false); }

bool fires(std::string_view name, std::uint64_t one_in) {
    const auto edit = has_fired.find(name);
    if (edit == has_fired.end() || !numbers.one_in(one_in)) return false;
    if (!std::exchange(edit->second, true)) {
        std::printf("fired %s\n", edit->first.c_str());
        std::fflush(stdout);  // the mistake may crash the program
    }
    return true;
}

std::int64_t below(std::int64_t bound) { return numbers.between(0, bound - 1); }

std::chrono::nanoseconds time_of(std::int64_t key) {
    using std::chrono::nanoseconds;
    Random random{seed, static_cast<std::uint64_t>(key)};
    return random.spread(nanoseconds{std::chrono::microseconds{100}}, nanoseconds{std::chrono::seconds{16}});
}

std::chrono::nanoseconds any_time() { return time_of(below(std::numeric_limits<std::int64_t>::max())); }

LockSpecPtr renamed(const LockSpec& spec) {
    auto other = redlock::detail::make_ref<LockSpec>(spec);
    std::string& name = other->resources.front();
    name = spec.resources.size() > 1 ? "green" : name == "red" ? "blue" : "red";
    return other;
}

LockSpecPtr as_writer(const LockSpec& spec) {
    auto other = redlock::detail::make_ref<LockSpec>(spec);
    other->modes.clear();
    return other;
}

}  // namespace boundary
