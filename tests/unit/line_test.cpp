// SPDX-License-Identifier: Apache-2.0
// Tables for the places and the order of local waiters (R47).
#include "redlock/detail/waiting/line.hpp"

#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace redlock::detail::line_test {
namespace {

using namespace std::chrono_literals;

constexpr std::array places{Place::in_line, Place::front,    Place::resting, Place::invited,
                            Place::asking,  Place::deciding, Place::outside};

// A capital letter is a writer, and a small one a reader. Each waits for a second, and the nth to arrive has
// waited since n.
class Letters {
   public:
    explicit Letters(std::string_view names) { arrive(names); }

    void arrive(std::string_view names) {
        for (const char name : names) {
            const auto claim = make_ref<Claim>(std::vector{std::string{name}});
            if (name >= 'a') claim->modes = "1";
            waiters_.try_emplace(name, claim, how_, TimeBudget{{}, 1s, 0s}, ++arrivals_, nullptr);
            line.move_to(at(name), Place::in_line);
        }
    }
    [[nodiscard]] Waiter& at(char name) { return waiters_.at(name); }
    [[nodiscard]] static char name_of(const Waiter* waiter) {
        return waiter != nullptr ? waiter->claim->resources[0][0] : '-';
    }

    // Takes a waiter from the line to any place.
    void bring(char name, Place to) {
        if (to == Place::resting || to == Place::deciding) line.move_to(at(name), Place::front);
        if (to == Place::asking) line.move_to(at(name), Place::invited);
        if (to != Place::in_line) line.move_to(at(name), to);
    }

    // Returns the names in the order of their grants.
    std::string serve(std::size_t most = 99, std::chrono::milliseconds round_trip = 1ms) {
        std::string served;
        while (served.size() < most && line.successor() != nullptr) {
            Waiter& next = *line.successor();
            served += name_of(&next);
            line.move_to(next, Place::front);
            line.on_granted(next, round_trip);
            line.move_to(next, Place::outside);
        }
        return served;
    }

    Line line;

   private:
    LockOptions how_;
    std::int64_t arrivals_ = 0;
    std::map<char, Waiter> waiters_;
};

void expect_move(char name, Place from, Place to) {
    Letters letters{std::string{name}};
    letters.bring(name, from);
    letters.line.move_to(letters.at(name), to);
    EXPECT_EQ(letters.at(name).place(), to);
    EXPECT_EQ(letters.line.size() == 0, to == Place::outside);
    EXPECT_EQ(letters.line.next() != nullptr, to == Place::in_line);
    EXPECT_EQ(letters.line.front() != nullptr, to == Place::front || to == Place::resting);
    for (std::size_t i = 0; places[i] != Place::outside; ++i)
        EXPECT_EQ(letters.line.count(places[i]), places[i] == to ? 1U : 0U);
}

TEST(Line, every_pair_of_places_is_a_move_or_is_forbidden) {
    constexpr std::array<std::string_view, places.size()> moves{
        ".x.x..x",  // from in_line; the columns are in the same order
        "x.x..xx",  // front
        "xx.x..x",  // resting
        "....x.x",  // invited
        "x....xx",  // asking
        "x.....x",  // deciding
        "x......",  // outside
    };
    for (std::size_t from = 0; from < places.size(); ++from) {
        for (std::size_t to = 0; to < places.size(); ++to) {
            SCOPED_TRACE(testing::Message{} << from << " to " << to);
            ASSERT_EQ(may_move(places[from], places[to]), moves[from][to] == 'x');
            if (moves[from][to] != 'x') continue;
            for (const char name : {'a', 'A'}) expect_move(name, places[from], places[to]);
        }
    }
}

TEST(Line, R47_any_eight_readers_and_writers_are_served_in_strict_order) {
    for (unsigned readers = 0; readers < 256; ++readers) {
        std::string names;
        for (unsigned i = 0; i < 8; ++i) names += ((readers >> i) % 2 == 1 ? "abcdefgh" : "ABCDEFGH")[i];
        EXPECT_EQ(Letters{names}.serve(), names);
    }
}

TEST(Line, R47_many_or_hurried_waiters_go_in_phases_that_no_latecomer_joins) {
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

TEST(Line, R47_the_members_of_a_phase_are_as_old_as_its_first) {
    Letters letters{"aBcDeFgHi"};
    EXPECT_EQ(letters.line.since_us_of(letters.at('i')), 9);
    EXPECT_TRUE(letters.line.is_behind_writer(&letters.at('i')));
    EXPECT_EQ(letters.serve(2), "ac");
    letters.arrive("j");
    for (const auto& [name, since_us] :
         std::map<char, std::int64_t>{{'e', 1}, {'i', 1}, {'B', 2}, {'H', 8}, {'j', 10}})
        EXPECT_EQ(letters.line.since_us_of(letters.at(name)), since_us) << name;
    EXPECT_FALSE(letters.line.is_behind_writer(&letters.at('i')));
    EXPECT_TRUE(letters.line.is_behind_writer(&letters.at('j')));
}

TEST(Line, R47_a_waiter_returns_to_its_old_place) {
    for (const std::string_view returning : {"a", "c", "e", "D", "eca", "aec", "DcB"}) {
        Letters letters{"aBcDe"};
        for (const char name : returning) letters.bring(name, Place::deciding);
        for (const char name : returning) letters.line.move_to(letters.at(name), Place::in_line);
        EXPECT_EQ(letters.serve(), "aBcDe") << returning;
    }
}

TEST(Line, R47_only_an_older_waiter_of_the_other_kind_outranks_the_front) {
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
        letters.bring(row.decides, Place::deciding);
        letters.bring(row.front, Place::resting);
        EXPECT_FALSE(letters.line.is_front_outranked());
        letters.line.move_to(letters.at(row.decides), Place::in_line);
        EXPECT_EQ(letters.line.is_front_outranked(), row.is_outranked);
    }
}

TEST(Line, R56_the_place_of_the_first_decides_who_is_next) {
    const struct {
        const char* waiting;
        Place of_first;
        char successor, idle;
        bool stops_new_readers;
    } rows[] = {
        {"ab", Place::in_line, 'a', 'a', false}, {"ab", Place::front, '-', 'b', false},
        {"ab", Place::resting, '-', 'a', false}, {"ab", Place::invited, '-', 'b', false},
        {"ab", Place::asking, 'b', 'b', false},  {"aB", Place::asking, '-', 'B', true},
        {"Ab", Place::front, '-', 'b', true},    {"Ab", Place::deciding, 'b', 'b', false},
    };
    for (const auto& row : rows) {
        SCOPED_TRACE(&row - rows);
        Letters letters{row.waiting};
        letters.bring(row.waiting[0], row.of_first);
        EXPECT_EQ(Letters::name_of(letters.line.successor()), row.successor);
        EXPECT_EQ(Letters::name_of(letters.line.first_idle()), row.idle);
        EXPECT_EQ(letters.line.is_behind_writer(nullptr), row.stops_new_readers);
    }
}

}  // namespace
}  // namespace redlock::detail::line_test
