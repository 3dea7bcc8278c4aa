// SPDX-License-Identifier: Apache-2.0
// Random requests for the resource "a", and random states of its keys. Each part is usual more often than
// not, so that many cases differ from the usual one in only one way.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "integration/fencing_parts.hpp"
#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/reader_commands.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock::test {

class ScriptCases {
   public:
    using Words = std::vector<std::string>;
    static constexpr std::array keys{"a", "{a}:redlock-fence", "{a}:redlock-queue", "{a}:redlock-readers",
                                     "b"};

    explicit ScriptCases(std::uint32_t seed) : random_{seed} {}

    core::Command acquire() {
        draw("nil", 1);
        spec_.fence_suffix = "redlock-fence";
        return core::acquire_command(spec_, token_, ttl_, {fence_ttl_, fences(), usually({1, 2, 1000})});
    }
    core::Command extend() {
        draw("ours", 0);
        return hold(core::hold_command, Kind::extend);
    }
    core::Command release() {
        draw("ours", 0);
        return core::release_command(spec_, token_);
    }
    core::Command read() {
        draw_reader("nil", 1);
        return core::read_command(spec_, token_.str(), usually({ttl_, 0ms}), {fence_ttl_, fences()}, 5);
    }
    core::Command reader_extend() {
        draw_reader("redlock:readers 0 ours", 0);
        return hold(core::reader_hold_command, usually({Kind::extend, Kind::restore}));
    }
    core::Command leave() {
        draw_reader("redlock:readers 0 ours", 0);
        if (usually({false, true})) spec_.modes.clear();
        return core::leave_command(spec_, token_, usually({0ms, ttl_}));
    }

    /// Returns a state for the last request: the type, the value and the ttl of each key.
    Words state() {
        const std::string counter = std::to_string(
            number_ - usually<std::int64_t>({step_, -1, 0, 1, 2, 999, 1000, day_us, day_us + 1}));
        const std::string read = "redlock:readers ";
        const std::string waiter = "redlock:" + std::string(40, 'a') + " 1";
        const Words values{usually<std::string>({holder_, "nil", "ours", "theirs", "", "zset ours",
                                                 read + "0", read + "0 theirs", read + "00 ours",
                                                 read + std::to_string(number_) + " ours",
                                                 read + std::to_string(number_ + 1) + " ours"}),
                           usually<std::string>({usually<std::string>({counter, "nil"}), "0" + counter,
                                                 counter + ".0", counter + " ", "+" + counter, counter + "x",
                                                 counter + '\0', counter + "9999", "", "0", "nan", "zset 1"}),
                           usually<std::string>({"nil", "zset " + waiter, "zset job", "text"}),
                           usually<std::string>({"nil", "zset ours", "text"}),
                           usually<std::string>({holder_, "theirs", counter})};
        Words state;
        for (const std::string& value : values) {
            const bool is_set = value.starts_with("zset ");
            state.emplace_back(is_set ? "zset" : value == "nil" ? "nil" : "string");
            state.push_back(value.substr(is_set ? 5 : 0));
            state.emplace_back(usually({"300000", "3000000", "30000000", "none"}));
        }
        return state;
    }

   private:
    using Kind = core::Command::Kind;
    static constexpr std::int64_t day_us = 86'400'000'000;

    template <class T>
    T usually(std::initializer_list<T> choices) {
        return std::data(choices)[random_() % 5 < 3 ? 0 : random_() % choices.size()];
    }

    /// Usually the resource has the value `holder`, and its counter is `step` below the request's number.
    void draw(std::string holder, std::int64_t step) {
        holder_ = std::move(holder);
        step_ = step;
        spec_.resources = {"a"};
        spec_.fence_suffix = usually({"redlock-fence", ""});
        spec_.queue_suffix = usually({"redlock-queue", ""});
        spec_.modes.clear();
        if (usually({false, false, true})) spec_.resources.emplace_back("b");
        ttl_ = usually({10min, 1min, 100min});
        fence_ttl_ = usually({20min, 2min, 200min});
        const std::int64_t now = LeaseClock::wall_us();
        number_ = usually<std::int64_t>(
            {now, 1, 1000, now + day_us - 60'000'000, now + day_us + 60'000'000, fencing_token_max});
    }

    void draw_reader(std::string holder, std::int64_t step) {
        draw(std::move(holder), step);
        spec_.modes = spec_.resources.size() == 1 ? "1" : usually({"11", "10", "01"});
    }

    [[nodiscard]] core::Numbers fences() const { return core::Numbers(spec_.counter_count(), number_); }

    core::Command hold(decltype(core::hold_command)& build, Kind kind) {
        const bool exactly = usually({false, true});
        const bool raises = spec_.is_fenced() && usually({false, true});
        return build(kind, spec_, token_, ttl_, fence_ttl_, fences(), exactly, raises ? number_ + 1 : 0);
    }

    std::mt19937 random_;
    Token token_ = Token::parse("ours");
    core::LockSpec spec_;
    std::string holder_;
    std::chrono::milliseconds ttl_{0};
    std::chrono::milliseconds fence_ttl_{0};
    std::int64_t number_ = 0;  ///< the proposal or the ceiling
    std::int64_t step_ = 0;
};

}  // namespace redlock::test
