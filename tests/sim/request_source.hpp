// SPDX-License-Identifier: Apache-2.0
// Random requests for the comparison of the model with a real server.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/reader_commands.hpp"
#include "redlock/detail/protocol/vacancies.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

using std::chrono::milliseconds;

/// Generates random requests like the library's, with few keys and few tokens so that they collide.
class RequestSource {
   public:
    explicit RequestSource(std::uint64_t seed, bool has_readers = false)
        : random_{seed, 0}, has_readers_{has_readers} {}

    [[nodiscard]] std::string next() {
        using Kind = detail::Command::Kind;
        if (has_readers_ && random_.chance(70)) return random_.one_in(8) ? of_permits() : of_readers();
        const std::uint64_t which = random_.below(15);
        if (which == 14) return peek();
        if (which == 13) return of_others();
        if (which >= 9) return of_waiting(which);
        const bool is_fenced = which == 3 || which == 6 || random_.chance(70);
        const detail::LockSpec spec = draw_spec(is_fenced);
        const Token token = Token::parse(random_.chance(50) ? "ours" : "theirs:" + std::string(40, 'a'));
        const milliseconds ttl = draw_ttl();
        const milliseconds fence_ttl = milliseconds{1000} + draw_ttl();
        const std::vector<std::int64_t> fences = draw_fences(spec);
        switch (which) {
            case 0:
            case 1: {
                const detail::FenceRequest fence{fence_ttl, fences, random_.between(1, 3)};
                return bytes(detail::acquire_command(spec, token, ttl, fence));
            }
            case 2:
                if (is_fenced && spec.resources.size() == 1 && random_.chance(60))
                    return bytes(detail::will_command(random_.chance(70) ? with_queues(spec) : spec, token,
                                                      fences[0]));
                return bytes(detail::release_command(with_queues(spec), token));
            case 3: return bytes(detail::commit_command(spec, token, fence_ttl, fences, random_.chance(50)));
            case 4: {
                const std::int64_t raise = draw_raise(spec);
                return bytes(detail::hold_command(Kind::extend, spec, token, ttl, fence_ttl, fences,
                                                  random_.one_in(4), raise));
            }
            case 5: return bytes(detail::hold_command(Kind::restore, spec, token, ttl, fence_ttl, fences));
            case 6: return bytes(detail::adopt_command(spec, token, fence_ttl, fences));
            default: return random_.one_in(4) ? bytes(detail::probe_command(spec)) : plain(ttl);
        }
    }

    [[nodiscard]] static std::string request(std::initializer_list<std::string_view> words) {
        detail::RequestWriter writer;
        for (const std::string_view word : words) writer.arg(word);
        return std::string{writer.finish()};
    }

    /// The number of requests generated on behalf of other applications.
    [[nodiscard]] std::size_t foreign_count() const noexcept { return foreign_count_; }

    /// Stops generating plain commands on the queues, which a user without that permission could not run.
    void leave_queues_alone() noexcept { plain_keys_ = 4; }

    /// The channels that waiters may name. The last one never has a subscriber.
    static constexpr std::array<const char*, 3> channels{"redlock:1111111111222222222233333333334444444444",
                                                         "redlock:aaaaaaaaaabbbbbbbbbbccccccccccdddddddddd",
                                                         "redlock:0000000000000000000000000000000000000000"};

   private:
    /// Uses few waiters, so that they return, leave and get notified, and few timestamps, so that some are
    /// equal.
    [[nodiscard]] std::string of_waiting(std::uint64_t which) {
        detail::LockSpec spec = with_queues(draw_spec(random_.chance(70)));
        if (has_readers_ && random_.chance(50)) spec.modes = draw_modes(spec);
        const std::string waiter = draw_waiter();
        const std::int64_t since = draw_since();
        if (which == 12) return bytes(detail::delist_command(spec, waiter));
        const std::vector<std::int64_t> counters = draw_fences(spec);
        std::vector<detail::Yielded> yielded;
        for (std::size_t i = 0; i < spec.resources.size(); ++i) {
            if (random_.chance(40)) yielded.push_back({i, counters.empty() ? 0 : counters[i]});
        }
        return bytes(detail::enlist_command(spec, waiter, since, draw_ttl(), yielded));
    }

    /// The waiter yields none, one or both of the permits, in any order.
    [[nodiscard]] std::string permit_enlist(detail::LockSpec& pool, const std::string& waiter,
                                            std::int64_t since) {
        if (random_.chance(70)) pool.fence_suffix = "redlock-fence";
        const std::vector<std::int64_t> first = draw_fences(pool);
        const std::vector<std::int64_t> second = draw_fences(pool);
        std::vector<detail::Yielded> yielded{{0, first.empty() ? 0 : first[0]},
                                             {1, second.empty() ? 0 : second[0]}};
        if (random_.chance(50)) std::swap(yielded[0], yielded[1]);
        while (!yielded.empty() && random_.chance(50)) yielded.pop_back();
        return bytes(detail::permit_enlist_command(pool, waiter, since, draw_ttl(), yielded));
    }

    [[nodiscard]] std::string on_counter(const std::string& key) {
        if (random_.one_in(5)) return request({"DEL", key});
        return request({"SET", key, random_.one_in(5) ? "1e20" : std::to_string(random_.between(1, 12))});
    }

    [[nodiscard]] std::string draw_waiter() {
        const std::string channel = channels[random_.below(channels.size())];
        const std::string zeros(has_readers_ ? random_.below(3) : 0, '0');
        const std::int64_t serial = random_.between(1, 3);
        const auto permits = static_cast<std::size_t>(serial - 1);  // so some state the size of a pool
        return channel + " " + zeros +
               std::to_string(detail::waiter_number(serial, std::chrono::milliseconds{serial - 1}, permits));
    }

    [[nodiscard]] std::int64_t draw_since() { return 1'750'000'000'000'000 + random_.between(0, 3); }

    [[nodiscard]] std::string draw_modes(const detail::LockSpec& spec) {
        std::string modes(spec.resources.size(), '1');
        if (random_.one_in(4)) modes[random_.below(modes.size())] = '0';
        return modes;
    }

    [[nodiscard]] std::string of_readers() {
        using Kind = detail::Command::Kind;
        const std::uint64_t which = random_.below(16);
        detail::LockSpec spec = with_queues(draw_spec(which < 2 || random_.chance(80)));
        spec.modes = draw_modes(spec);
        const std::array<std::string, 3> tokens{"ours", "theirs:" + std::string(40, 'a'), "third"};
        const Token token = Token::parse(tokens[random_.below(tokens.size())]);
        const milliseconds ttl = draw_ttl();
        const milliseconds fence_ttl = milliseconds{1000} + draw_ttl();
        const std::vector<std::int64_t> fences = draw_fences(spec);
        const detail::FenceRequest fence{fence_ttl, fences};
        const std::string resource = spec.resources.front();
        switch (which) {
            case 0: return bytes(detail::reader_adopt_command(spec, token, fence_ttl, fences));
            case 1:
                return bytes(
                    detail::reader_commit_command(spec, token, fence_ttl, fences, random_.chance(50)));
            case 2:
            case 3: {
                const std::int64_t raise = which == 2 ? draw_raise(spec) : 0;
                return bytes(detail::reader_hold_command(which == 2 ? Kind::extend : Kind::restore, spec,
                                                         token, ttl, fence_ttl, fences, random_.chance(50),
                                                         raise));
            }
            case 4:
                if (random_.chance(70)) spec.modes.clear();
                return bytes(detail::share_command(spec, token, fence_ttl, random_.between(1, 12), fences));
            case 5: return bytes(detail::read_command(spec, "0", {}, {{}, fences}, draw_since()));
            case 6:
                if (random_.chance(50)) spec.modes.clear();
                return bytes(detail::leave_command(spec, token, ttl));
            case 7:
            case 8:
            case 9: return bytes(detail::leave_command(spec, token));
            case 10: return of_waiting(random_.chance(70) ? 11 : 12);
            case 11: return on_set(detail::fence_key(resource, detail::readers_suffix));
            case 12:
                return request(
                    {"DEL", detail::fence_key(resource)});  // so that counters stay near the values
            default: return bytes(detail::read_command(spec, token.str(), ttl, fence, draw_since()));
        }
    }

    [[nodiscard]] std::string on_set(const std::string& key) {
        if (random_.one_in(12)) return request({"SET", key, "foreign", "PX", "50000"});
        return request({random_.one_in(6) ? "DEL" : random_.chance(50) ? "ZCARD" : "PTTL", key});
    }

    [[nodiscard]] std::string of_permits() {
        detail::LockSpec pool = with_queues({{"red"}});
        pool.permits = 2;
        const std::string permit = detail::permit_name("red", random_.below(2));
        const std::string waiter = draw_waiter();
        const std::int64_t since = draw_since();
        switch (random_.below(7)) {
            case 0: return request({"SET", permit, "x", "PX", std::to_string(draw_ttl().count())});
            case 1: return random_.chance(50) ? request({"DEL", permit}) : request({"PERSIST", permit});
            case 2: return bytes(detail::vacancies_command(pool));
            case 3:
            case 4: return permit_enlist(pool, waiter, since);
            case 5: return on_counter(detail::fence_key(permit));
            default:
                if (random_.one_in(3))
                    return bytes(detail::pass_notice_command(pool, waiter, since, random_.below(3)));
                return bytes(detail::permit_delist_command(pool, waiter, random_.chance(70)));
        }
    }

    [[nodiscard]] std::string peek() {
        const std::string resource = random_.chance(50) ? "red" : "blue";
        return bytes(detail::peek_command({{resource}, "redlock-fence"}));
    }

    [[nodiscard]] static detail::LockSpec with_queues(detail::LockSpec spec) {
        spec.queue_suffix = "redlock-queue";
        return spec;
    }

    /// Encodes a command, sometimes with the script's text instead of its SHA.
    [[nodiscard]] std::string bytes(const detail::Command& command) {
        const bool has_text = command.script() != nullptr && random_.chance(30);
        return has_text ? command.with_script_text() : std::string{command.bytes()};
    }

    [[nodiscard]] std::string plain(milliseconds ttl) {
        const std::array<const char*, 6> names{"GET", "PTTL", "EXISTS", "DEL", "PEXPIRE", "ZCARD"};
        const std::string name = names[random_.below(names.size())];
        detail::RequestWriter writer;
        writer.arg(name).arg(keys[random_.below(plain_keys_)]);
        if (name == "PEXPIRE") writer.arg(random_.one_in(5) ? milliseconds{0} : ttl);
        return std::string{writer.finish()};
    }

    /// Generates a command that another application might run on our keys. Deletes are as frequent as writes,
    /// so that the application does not end up owning every key.
    [[nodiscard]] std::string of_others() {
        ++foreign_count_;
        const std::string_view key = keys[random_.below(plain_keys_)];
        const std::array<const char*, 12> values{"5",
                                                 "nan",
                                                 "1e20",
                                                 "9007199254740990",
                                                 "9007199254740991",
                                                 "-5",
                                                 "0x10",
                                                 "007",
                                                 "9007199254740992",
                                                 " 12",
                                                 "12.5",
                                                 "99999999999999999999999"};
        const std::array<const char*, 6> members{"job-1",
                                                 "redlock:1111111111222222222233333333334444444444 1",
                                                 "redlock:1111111111222222222233333333334444444444 x",
                                                 "redlock:1111111111222222222233333333334444444444 1 2",
                                                 "redlock:111111111122222222223333333333444444444 1",
                                                 "redlock:11111111112222222222333333333344444444444 1"};
        const std::string score = std::to_string(1'750'000'000'000'000 + random_.between(-1, 4));
        switch (random_.below(8)) {
            case 0: return request({"SET", key, values[random_.below(values.size())]});
            case 1: return request({"SET", key, values[random_.below(values.size())], "PX", "50000"});
            case 2: return request({"ZADD", key, score, members[random_.below(members.size())]});
            case 3: return request({"PERSIST", key});
            case 4: return request({"PEXPIRE", key, "50000"});
            case 5: return request({"HSET", key, "field", "x"});
            default: return request({"DEL", key});
        }
    }

    [[nodiscard]] std::vector<std::int64_t> draw_fences(const detail::LockSpec& spec) {
        std::vector<std::int64_t> fences(spec.counter_count());
        for (std::int64_t& fence : fences) fence = random_.between(1, 12);
        return fences;
    }

    [[nodiscard]] std::int64_t draw_raise(const detail::LockSpec& spec) {
        return spec.is_fenced() && random_.chance(50) ? random_.between(6, 14) : 0;
    }

    /// Some keys expire while the test runs.
    [[nodiscard]] milliseconds draw_ttl() { return random_.spread(milliseconds{1}, milliseconds{100'000}); }

    [[nodiscard]] detail::LockSpec draw_spec(bool is_fenced) {
        detail::LockSpec spec;
        const std::uint64_t which = random_.below(3);
        if (which != 0) spec.resources.emplace_back("red");
        if (which != 1) spec.resources.emplace_back("blue");
        if (is_fenced) spec.fence_suffix = "redlock-fence";
        return spec;
    }

    static constexpr std::array<const char*, 6> keys{"red",
                                                     "blue",
                                                     "{red}:redlock-fence",
                                                     "{blue}:redlock-fence",
                                                     "{red}:redlock-queue",
                                                     "{blue}:redlock-queue"};

    Random random_;
    bool has_readers_;
    std::size_t plain_keys_ = keys.size();
    std::size_t foreign_count_ = 0;
};

}  // namespace redlock::sim
