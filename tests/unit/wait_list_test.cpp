// SPDX-License-Identifier: Apache-2.0
// Tables for the states and the order of local waiters (R47).
#include "redlock/detail/waiting/wait_list.hpp"

#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace redlock::detail::wait_list_test {
namespace {

using namespace std::chrono_literals;

constexpr std::array states{WaiterState::in_line, WaiterState::front,  WaiterState::front_idle,
                            WaiterState::invited, WaiterState::asking, WaiterState::deciding,
                            WaiterState::outside};

// A capital letter is a writer, and a small one a reader. Each waits for a second, and the nth to arrive has
// waited since n.
class Letters {
   public:
    explicit Letters(std::string_view names) { arrive(names); }

    void arrive(std::string_view names) {
        for (const char name : names) {
            const auto spec = make_ref<LockSpec>(std::vector{std::string{name}});
            if (name >= 'a') spec->modes = "1";
            waiters_.try_emplace(name, spec, how_, TimeBudget{{}, 1s, 0s}, ++arrivals_, nullptr);
            wait_list.move_to(at(name), WaiterState::in_line);
        }
    }
    [[nodiscard]] Waiter& at(char name) { return waiters_.at(name); }
    [[nodiscard]] static char name_of(const Waiter* waiter) {
        return waiter != nullptr ? waiter->spec->resources[0][0] : '-';
    }

    // Takes a waiter from the line to any state.
    void bring(char name, WaiterState to) {
        if (to == WaiterState::front_idle || to == WaiterState::deciding)
            wait_list.move_to(at(name), WaiterState::front);
        if (to == WaiterState::asking) wait_list.move_to(at(name), WaiterState::invited);
        if (to != WaiterState::in_line) wait_list.move_to(at(name), to);
    }

    // Returns the names in the order of their grants.
    std::string serve(std::size_t most = 99, std::chrono::milliseconds round_trip = 1ms) {
        std::string served;
        while (served.size() < most && wait_list.successor() != nullptr) {
            Waiter& next = *wait_list.successor();
            served += name_of(&next);
            wait_list.move_to(next, WaiterState::front);
            wait_list.on_granted(next, round_trip);
            wait_list.move_to(next, WaiterState::outside);
        }
        return served;
    }

    WaitList wait_list;

   private:
    LockOptions how_;
    std::int64_t arrivals_ = 0;
    std::map<char, Waiter> waiters_;
};

void expect_move(char name, WaiterState from, WaiterState to) {
    Letters letters{std::string{name}};
    letters.bring(name, from);
    letters.wait_list.move_to(letters.at(name), to);
    EXPECT_EQ(letters.at(name).state(), to);
    EXPECT_EQ(letters.wait_list.size() == 0, to == WaiterState::outside);
    EXPECT_EQ(letters.wait_list.next() != nullptr, to == WaiterState::in_line);
    EXPECT_EQ(letters.wait_list.front() != nullptr,
              to == WaiterState::front || to == WaiterState::front_idle);
    for (std::size_t i = 0; states[i] != WaiterState::outside; ++i)
        EXPECT_EQ(letters.wait_list.count(states[i]), states[i] == to ? 1U : 0U);
}

TEST(WaitList, every_pair_of_states_is_a_move_or_is_forbidden) {
    constexpr std::array<std::string_view, states.size()> moves{
        ".x.x..x",  // from in_line; the columns are in the same order
        "x.x..xx",  // front
        "xx.x..x",  // front_idle
        "....x.x",  // invited
        "x....xx",  // asking
        "x.....x",  // deciding
        "x......",  // outside
    };
    for (std::size_t from = 0; from < states.size(); ++from) {
        for (std::size_t to = 0; to < states.size(); ++to) {
            SCOPED_TRACE(testing::Message{} << from << " to " << to);
            ASSERT_EQ(may_move(states[from], states[to]), moves[from][to] == 'x');
            if (moves[from][to] != 'x') continue;
            for (const char name : {'a', 'A'}) expect_move(name, states[from], states[to]);
        }
    }
}

TEST(WaitList, R47_any_eight_readers_and_writers_are_served_in_strict_order) {
    for (unsigned readers = 0; readers < 256; ++readers) {
        std::string names;
        for (unsigned i = 0; i < 8; ++i) names += ((readers >> i) % 2 == 1 ? "abcdefgh" : "ABCDEFGH")[i];
        EXPECT_EQ(Letters{names}.serve(), names);
    }
}

TEST(WaitList, R47_many_or_hurried_waiters_go_in_phases_that_no_latecomer_joins) {
    const struct {
        const char* waiting;
        const char* late;  // they arrive after the first grant
        std::chrono::milliseconds round_trip;
        const char* served;
    } rows[] = {
        {"aBcDeFgHi", "", 1ms, "acegiBDFH"},
        {"AbCdEfGhI", "", 1ms, "ACEGIbdfh"},
        {"aBcDeFgHi", "jK", 1ms, "acegiBDFHjK"},
        {"AbCdEfGhI", "Jk", 1ms, "ACEGIbdfhJk"},
        {"aBcDeFgHi", "jKlMnO", 1ms, "acegiBDFHKMOjln"},  // the next phase takes all who wait by then
        {"abcdefghi", "Jk", 1ms, "abcdefghikJ"},          // a phase begins only once both kinds wait
        {"aBcDe", "", 62ms, "aBcDe"},
        {"aBcDe", "", 63ms, "aceBD"},  // eight round trips exceed half of the wait
    };
    for (const auto& row : rows) {
        Letters letters{row.waiting};
        const std::string first = letters.serve(1, row.round_trip);
        letters.arrive(row.late);
        EXPECT_EQ(first + letters.serve(99, row.round_trip), row.served);
    }
}

TEST(WaitList, R47_the_members_of_a_phase_are_as_old_as_its_first) {
    Letters letters{"aBcDeFgHi"};
    EXPECT_EQ(letters.wait_list.since_us_of(letters.at('i')), 9);
    EXPECT_TRUE(letters.wait_list.is_behind_writer(&letters.at('i')));
    EXPECT_EQ(letters.serve(2), "ac");
    letters.arrive("j");
    for (const auto& [name, since_us] :
         std::map<char, std::int64_t>{{'e', 1}, {'i', 1}, {'B', 2}, {'H', 8}, {'j', 10}})
        EXPECT_EQ(letters.wait_list.since_us_of(letters.at(name)), since_us) << name;
    EXPECT_FALSE(letters.wait_list.is_behind_writer(&letters.at('i')));
    EXPECT_TRUE(letters.wait_list.is_behind_writer(&letters.at('j')));
}

TEST(WaitList, R47_a_waiter_returns_to_its_old_place) {
    for (const std::string_view returning : {"a", "c", "e", "D", "eca", "aec", "DcB"}) {
        Letters letters{"aBcDe"};
        for (const char name : returning) letters.bring(name, WaiterState::deciding);
        for (const char name : returning) letters.wait_list.move_to(letters.at(name), WaiterState::in_line);
        EXPECT_EQ(letters.serve(), "aBcDe") << returning;
    }
}

TEST(WaitList, R47_only_an_older_waiter_of_the_other_kind_outranks_the_front) {
    const struct {
        const char* waiting;
        std::size_t served;
        char decides, front;
        bool is_outranked;
    } rows[] = {
        {"Ab", 0, 'A', 'b', true},
        {"aB", 0, 'a', 'B', true},
        {"AB", 0, 'A', 'B', false},
        {"ab", 0, 'a', 'b', false},
        {"aB", 0, 'B', 'a', false},
        {"aBcDeFgHi", 1, 'B', 'c', false},  // a phase makes its members older
        {"aBcDeFgHi", 4, 'i', 'B', true},
    };
    for (const auto& row : rows) {
        SCOPED_TRACE(&row - rows);
        Letters letters{row.waiting};
        letters.serve(row.served);
        letters.bring(row.decides, WaiterState::deciding);
        letters.bring(row.front, WaiterState::front_idle);
        EXPECT_FALSE(letters.wait_list.is_front_outranked());
        letters.wait_list.move_to(letters.at(row.decides), WaiterState::in_line);
        EXPECT_EQ(letters.wait_list.is_front_outranked(), row.is_outranked);
    }
}

TEST(WaitList, R56_the_state_of_the_first_decides_who_is_next) {
    const struct {
        const char* waiting;
        WaiterState of_first;
        char successor, idle;
        bool stops_new_readers;
    } rows[] = {
        {"ab", WaiterState::in_line, 'a', 'a', false},    {"ab", WaiterState::front, '-', 'b', false},
        {"ab", WaiterState::front_idle, '-', 'a', false}, {"ab", WaiterState::invited, '-', 'b', false},
        {"ab", WaiterState::asking, 'b', 'b', false},     {"aB", WaiterState::asking, '-', 'B', true},
        {"Ab", WaiterState::front, '-', 'b', true},       {"Ab", WaiterState::deciding, 'b', 'b', false},
    };
    for (const auto& row : rows) {
        SCOPED_TRACE(&row - rows);
        Letters letters{row.waiting};
        letters.bring(row.waiting[0], row.of_first);
        EXPECT_EQ(Letters::name_of(letters.wait_list.successor()), row.successor);
        EXPECT_EQ(Letters::name_of(letters.wait_list.first_idle()), row.idle);
        EXPECT_EQ(letters.wait_list.is_behind_writer(nullptr), row.stops_new_readers);
    }
}

}  // namespace
}  // namespace redlock::detail::wait_list_test
