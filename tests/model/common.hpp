// SPDX-License-Identifier: Apache-2.0
// The vocabulary that all models share: the claims, the variants and the names of clients and nodes.
#pragma once

#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <string>

namespace model {

constexpr int nodes_max = 5;
constexpr int nobody = -1;

// The claim that a step breaks. README.md states the claims.
enum class Broken {
    nothing,
    same_token,
    order,
    extended_too_late,
    reader_refused,
    writer_between,
    not_exclusive,
    too_many_permits,
    unprotected,
    freed_too_early,
    not_freed,
    late_write,
    robbed,
};

// What a variant must show. Whether `unique` or `ordered` breaks first depends on the search, so they count
// as one.
enum class Expect {
    holds,
    tokens_wrong,
    extended_too_late,
    reader_refused,
    writer_between,
    not_exclusive,
    too_many_permits,
    unprotected,
    freed_too_early,
    not_freed,
    late_write,
    robbed,
};

struct Verdict {
    Expect expect;
    const char* words;
};

[[nodiscard]] inline Verdict verdict_of(Broken broken) {
    switch (broken) {
        case Broken::nothing: break;
        case Broken::same_token:
            return {Expect::tokens_wrong, "unique broken: two acquisitions share a token"};
        case Broken::order: return {Expect::tokens_wrong, "ordered broken: the later token is not larger"};
        case Broken::extended_too_late:
            return {Expect::extended_too_late, "not_overtaken broken: extended past a larger token"};
        case Broken::reader_refused:
            return {Expect::reader_refused,
                    "reader_extends broken: a reader that lost nothing cannot extend"};
        case Broken::writer_between:
            return {Expect::writer_between,
                    "atomic_share broken: a writer came between the two tokens of share()"};
        case Broken::not_exclusive: return {Expect::not_exclusive, "exclusion broken: a writer is not alone"};
        case Broken::too_many_permits:
            return {Expect::too_many_permits, "few_permits broken: a permit too many"};
        case Broken::unprotected:
            return {Expect::unprotected, "on_quorum broken: a valid holder has no quorum"};
        case Broken::freed_too_early:
            return {Expect::freed_too_early, "will_spares broken: freed a lock that must stay"};
        case Broken::not_freed: return {Expect::not_freed, "will_frees broken: a quorum still has the token"};
        case Broken::late_write:
            return {Expect::late_write, "no_late_write broken: a dead holder's write is admitted"};
        case Broken::robbed: return {Expect::robbed, "gets_back broken: a holder is robbed in the pause"};
    }
    return {Expect::holds, "no violation"};
}

[[nodiscard]] inline const char* in_words(Expect expect) {
    switch (expect) {
        case Expect::holds: break;
        case Expect::tokens_wrong: return "unique or ordered broken";
        case Expect::extended_too_late: return "not_overtaken broken";
        case Expect::reader_refused: return "reader_extends broken";
        case Expect::writer_between: return "atomic_share broken";
        case Expect::not_exclusive: return "exclusion broken";
        case Expect::too_many_permits: return "few_permits broken";
        case Expect::unprotected: return "on_quorum broken";
        case Expect::freed_too_early: return "will_spares broken";
        case Expect::not_freed: return "will_frees broken";
        case Expect::late_write: return "no_late_write broken";
        case Expect::robbed: return "gets_back broken";
    }
    return "no violation";
}

template <class Model>
struct Variant {
    std::string name;
    Expect expect = Expect::holds;
    Model model;
    bool takes_long = false;
};

// A kind of step that an exploration must take, and its name for the report.
template <class Kind>
struct Due {
    Kind kind{};
    const char* name = "";
};

[[noreturn]] inline void die(const char* why) {
    std::fprintf(stderr, "model: %s\n", why);
    std::exit(2);
}

[[nodiscard]] constexpr std::size_t index(int i) { return static_cast<std::size_t>(i); }

// Sets of nodes, clients or resources are bit masks.
[[nodiscard]] constexpr int only(int i) { return 1 << i; }
[[nodiscard]] constexpr bool has(int set, int i) { return (set & only(i)) != 0; }

[[nodiscard]] inline std::string name_of(int who) {
    return who == nobody ? "nobody" : std::string(1, static_cast<char>('A' + who));
}

[[nodiscard]] inline std::string name_of_node(int node) { return "node " + std::to_string(node + 1); }

// Names a set of resources, such as "x and y".
[[nodiscard]] inline std::string names_of_resources(int set) {
    std::string names;
    for (int r = 0; (set >> r) != 0; ++r) {
        if (!has(set, r)) continue;
        names += names.empty() ? "" : " and ";
        names += static_cast<char>('x' + r);
    }
    return names;
}

// Describes a lock, such as "write x, read y".
[[nodiscard]] inline std::string modes_in_words(int writes, int reads) {
    return (writes == 0 ? "" : "write " + names_of_resources(writes)) +
           (writes != 0 && reads != 0 ? ", " : "") + (reads == 0 ? "" : "read " + names_of_resources(reads));
}

}  // namespace model
