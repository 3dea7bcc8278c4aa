#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Proves the fencing algorithm by induction, for any number of clients and unbounded integers.

The exploration of fencing.hpp is exhaustive, but covers only a few acquisitions and small numbers. This proof
covers all of them with the usual argument. It states an invariant Inv about one state, and shows that

    1. Inv holds at the start;
    2. if Inv holds before a step, it also holds after the step;
    3. Inv implies the claims `unique`, `ordered` and `not_overtaken`.

An SMT solver checks each part by looking for a counterexample, with N fixed and everything else arbitrary.

The transition system, and why it allows everything the real one does
---------------------------------------------------------------------
The proof focuses on two acquisitions, A and B. Each claim is about two acquisitions, so if no pair can break
a claim, nothing can. The step `others` stands for all other acquisitions: on a node whose key belongs to
neither A nor B, they may raise the counter to any value or leave it alone. That is more than they can really
do, because each of their scripts needs the key to be absent (acquire, put-back) or their own (commit, extend),
and none lowers the counter. A node's owner is therefore A, B or neither, and "neither" includes an absent key.
So A may be granted a node that a third acquisition still holds, which is again more than can really happen.

An adopter holds the lock with the token of another acquisition, which completed earlier. A and B therefore
form one of five pairs (PAIRS). If a token is shared, its other holders may raise the counter to any value and
set the key on any node that has this token or no key (`others of the token`). That is more than their scripts
can do: a late acquire, an adopt, a commit, an extend or a put-back.

An acquire may take a block of numbers, so that the lease can be passed on within a process. The value v gives
it the block (v - b, v], where b is at least 1 and is fixed for the acquisition. An adopter takes one number.

A key may vanish at any moment (`vanish`), through expiry, eviction, deletion or release. No step removes a
message, so a sent message may run at any later moment, any number of times, in any order, or never. The granted
value is any number from counter + b up, which covers every proposal, every clock and the cap on proposals.
M is arbitrary: the proof does not need it to be the largest granted value, which only makes the commits likely
to succeed. A put-back may come at any time after completion. Nodes do not lose data.

What Inv says
-------------
Evidence is what a client may count on one node: the value that the node granted it, and M once the node has
accepted its commit. A client gets such evidence only if it owned the node while the counter had exactly that
value.

    sane      the bookkeeping: no evidence before the beginning, no commit before M is chosen, and so on
    counter   no evidence is above the node's counter, because counters never decrease
    unique    on each node, the blocks of A's evidence and of B's are disjoint
    owner     while A owns a node and has not completed, the node's counter exceeds all of B's evidence by A's whole
              block. The owner check in commit preserves this, which is why `unique` survives a commit. It is not
              claimed for adopters: they are protected by requiring the counter to be below M, not by the owner check
    quorum    an acquisition that completed with T has evidence of T on a quorum
    order     if A completed before B began, B's whole block is above A's token on every node on which A has
              evidence of that token
    extend    if a larger token had completed before A's extend round began, then no node that has evidence of
              that token says yes to A

Any two quorums share a node, and the claims follow on that node: `unique` from the parts quorum and unique,
`ordered` from quorum and order, `not_overtaken` from quorum and extend.

The script also checks that the proof can fail: each broken variant must break a named line of Inv in a named
step, or break the claims. The exit status is 0 if all results are as expected, 1 if any is not, and 77 if z3 is
not installed.
"""

import sys

from induction import check_all, parse_arguments, step, z3

NEITHER, A, B = 0, 1, 2
THIRD, FOURTH = 3, 4  # acquisitions that are not in focus
# Whose token A and B hold: their own if they acquire, the other's or a third acquisition's if they adopt.
PAIRS = {
    "both acquire": {A: A, B: B},
    "B adopts from A": {A: A, B: A},
    "B adopts from a third": {A: A, B: THIRD},
    "both adopt from a third": {A: THIRD, B: THIRD},
    "they adopt from others": {A: THIRD, B: FOURTH},
}
IDLE, ACQUIRING, COMMITTING, DONE = range(4)


class State:
    """The variables of one state. A node has a counter and an owner; an acquisition has the rest."""

    def __init__(self, nodes, suffix=""):
        def ints(name):
            return [z3.Int(f"{name}{n}{suffix}") for n in range(nodes)]

        def bools(name):
            return [z3.Bool(f"{name}{n}{suffix}") for n in range(nodes)]

        self.nodes = nodes
        self.counter = ints("counter")
        self.owner = ints("owner")
        self.phase, self.M, self.T, self.after, self.late = {}, {}, {}, {}, {}
        self.granted, self.committed, self.yes = {}, {}, {}
        for x, name in ((A, "A"), (B, "B")):
            self.phase[x] = z3.Int(f"phase{name}{suffix}")
            self.M[x] = z3.Int(f"M{name}{suffix}")
            self.T[x] = z3.Int(f"T{name}{suffix}")
            self.after[x] = z3.Bool(f"after{name}{suffix}")  # began after the other one completed
            self.late[x] = z3.Bool(f"late{name}{suffix}")  # extends although a larger token completed before
            self.granted[x] = ints(f"granted{name}")  # 0: nothing
            self.committed[x] = bools(f"committed{name}")
            self.yes[x] = bools(f"yes{name}")

    def variables(self):
        result = self.counter + self.owner
        for x in (A, B):
            result += [self.phase[x], self.M[x], self.T[x], self.after[x], self.late[x]]
            result += self.granted[x] + self.committed[x] + self.yes[x]
        return result

    def evidence(self, x, n):
        """Returns what x may count on node n, as pairs of (whether the evidence exists, its value)."""
        return [(self.granted[x][n] > 0, self.granted[x][n]), (self.committed[x][n], self.M[x])]

    def has(self, x, n, value):
        return z3.Or([z3.And(is_there, v == value) for is_there, v in self.evidence(x, n)])

    def done(self, x):
        return self.phase[x] == DONE


def other(x):
    return B if x == A else A


class System:
    """The algorithm for N nodes and a pair of acquisitions. `broken` leaves out one of its checks."""

    pairs = PAIRS
    state = State

    def __init__(self, nodes, quorum=None, broken="", pair="both acquire"):
        self.nodes = nodes
        self.token = self.pairs[pair]
        self.quorum = quorum or nodes // 2 + 1
        self.broken = broken
        self.s = self.state(nodes)
        self.t = self.state(nodes, "'")
        # The block size of each acquisition, which never changes.
        self.block = {x: 1 if self.adopts(x) else z3.Int(f"block{'AB'[x - 1]}") for x in (A, B)}

    def is_above(self, x, value, number):
        """States that x's block ending at `value` lies entirely above `number`."""
        return value - self.block[x] >= number

    def unless(self, broken, check):
        return [] if self.broken == broken else [check]

    def adopts(self, x):
        return self.token[x] != x

    def count(self, bools):
        return z3.AtLeast(*bools, self.quorum)

    def initial(self):
        s = self.s
        parts = [c == 0 for c in s.counter] + [o == NEITHER for o in s.owner]
        parts += [self.block[x] >= 1 for x in (A, B) if not self.adopts(x)]
        for x in (A, B):
            parts += [s.phase[x] == IDLE, z3.Not(s.after[x]), z3.Not(s.late[x])]
            parts += [g == 0 for g in s.granted[x]]
            parts += [z3.Not(b) for b in s.committed[x] + s.yes[x]]
        return z3.And(parts)

    def steps(self):
        for n in range(self.nodes):
            yield from self.steps_of_the_rest(n)
            for x in (A, B):
                yield from self.scripts(x, n)
        for x in (A, B):
            yield from self.decisions(x)

    def steps_of_the_rest(self, n):
        s, t = self.s, self.t
        yield "vanish", step(s, t, [], [(s.owner[n], NEITHER)])
        raised = z3.Int("raised")
        yield "others", step(s, t, [s.owner[n] == NEITHER, raised >= s.counter[n]], [(s.counter[n], raised)])
        for token in {self.token[x] for x in (A, B) if self.adopts(x)}:
            completed = [s.done(A)] if token == A else []
            yield "others of the token", step(
                s, t, completed + [z3.Or(s.owner[n] == NEITHER, s.owner[n] == token), raised >= s.counter[n]],
                [(s.counter[n], raised), (s.owner[n], token)])

    def scripts(self, x, n):
        """Yields one atomic step for each script that node n runs for x."""
        s, t = self.s, self.t
        f, reply_used = z3.Int("f"), z3.Bool("reply_used")
        undecided = z3.Or(s.phase[x] == ACQUIRING, s.phase[x] == COMMITTING)
        token, adopts = self.token[x], self.adopts(x)
        has_room = f > s.counter[n] if self.broken == "acquire by counter + 1" else self.is_above(x, f, s.counter[n])
        yield "adopt" if adopts else "acquire", step(
            s, t, [s.phase[x] != IDLE, s.owner[n] == (token if adopts else NEITHER), has_room],
            [(s.counter[n], f), (s.owner[n], token),
             (s.granted[x][n], z3.If(z3.And(undecided, reply_used), f, s.granted[x][n]))])

        above = adopts and self.broken != "adoption commits what others may have"
        yield "commit", step(
            s, t,
            [s.phase[x] >= COMMITTING]
            + self.unless("commit without the owner check", s.owner[n] == token)
            + self.unless("commit without counter <= M",
                          s.counter[n] < s.M[x] if above else s.counter[n] <= s.M[x]),
            [(s.counter[n], s.M[x]),
             (s.committed[x][n], z3.Or(s.committed[x][n], s.phase[x] == COMMITTING))])

        yield "extend", step(
            s, t,
            [s.done(x), s.owner[n] == token]
            + self.unless("extend without counter <= T", s.counter[n] <= s.T[x]),
            [(s.counter[n], z3.If(s.counter[n] <= s.T[x], s.T[x], s.counter[n])), (s.yes[x][n], True)])

        yield "put-back", step(
            s, t,
            [s.done(x), s.owner[n] == NEITHER]
            + self.unless("put-back without counter <= T", s.counter[n] <= s.T[x]),
            [(s.counter[n], s.T[x]), (s.owner[n], token)])

    def decisions(self, x):
        """Yields the steps of client x."""
        s, t, nodes = self.s, self.t, range(self.nodes)
        y, v = other(x), z3.Int("v")
        has_token = [s.done(y)] if self.token[x] == y else []
        yield "begin", step(
            s, t, [s.phase[x] == IDLE] + has_token, [(s.phase[x], ACQUIRING), (s.after[x], s.done(y))])

        yield "agree", step(
            s, t,
            [s.phase[x] == ACQUIRING, v > 0]
            + self.unless("no second round", self.count([s.granted[x][n] == v for n in nodes])),
            [(s.phase[x], DONE), (s.T[x], v), (s.M[x], v)])

        yield "choose", step(s, t, [s.phase[x] == ACQUIRING, v > 0], [(s.phase[x], COMMITTING), (s.M[x], v)])

        yield "complete", step(
            s, t, [s.phase[x] == COMMITTING, self.count([s.has(x, n, s.M[x]) for n in nodes])],
            [(s.phase[x], DONE), (s.T[x], s.M[x])])

        yield "begin to extend", step(
            s, t, [s.done(x)],
            [(s.late[x], z3.And(s.done(y), s.T[y] > s.T[x]))] + [(s.yes[x][n], False) for n in nodes])

    def invariant(self, s):
        """Returns the lines of Inv, by name."""
        lines = {name: [] for name in ("sane", "counter", "unique", "owner", "quorum", "order", "extend")}
        for n in range(self.nodes):
            lines["sane"] += [
                s.counter[n] >= 0, z3.Or([s.owner[n] == o for o in {NEITHER, *self.token.values()}])]
            for ours, v in s.evidence(A, n):
                for theirs, w in s.evidence(B, n):
                    lines["unique"].append(z3.Implies(
                        z3.And(ours, theirs), z3.Or(self.is_above(A, v, w), self.is_above(B, w, v))))
        for x in (A, B):
            self.add_lines_of(s, x, lines)
        return {name: z3.And(parts) for name, parts in lines.items()}

    def add_lines_of(self, s, x, lines):
        y, nodes = other(x), range(self.nodes)
        lines["sane"] += [
            self.block[x] >= 1 if not self.adopts(x) else z3.BoolVal(True), s.phase[x] >= IDLE, s.phase[x] <= DONE,
            z3.Implies(s.phase[x] >= COMMITTING, s.M[x] > 0),
            z3.Implies(s.done(x), s.T[x] == s.M[x]),
            z3.Implies(s.after[x], z3.And(s.done(y), s.phase[x] != IDLE)),
            z3.Implies(s.late[x], z3.And(s.done(x), s.done(y), s.T[y] > s.T[x]))]
        lines["quorum"].append(z3.Implies(s.done(x), self.count([s.has(x, n, s.T[x]) for n in nodes])))
        for n in nodes:
            lines["sane"] += [
                s.granted[x][n] >= 0,
                z3.Implies(s.phase[x] == IDLE, z3.And(s.granted[x][n] == 0, s.owner[n] != x)),
                z3.Implies(z3.And(s.phase[x] != IDLE, self.token[x] == y), s.done(y)),
                z3.Implies(s.committed[x][n], s.phase[x] >= COMMITTING)]
            for is_there, value in s.evidence(x, n):
                lines["counter"].append(z3.Implies(is_there, value <= s.counter[n]))
                if not self.adopts(y):
                    lines["owner"].append(z3.Implies(
                        z3.And(s.owner[n] == y, z3.Not(s.done(y)), is_there),
                        self.is_above(y, s.counter[n], value)))
                lines["order"].append(z3.Implies(
                    z3.And(s.after[x], s.has(y, n, s.T[y]), is_there), self.is_above(x, value, s.T[y])))
            lines["extend"].append(z3.Implies(
                z3.And(s.late[x], s.yes[x][n]), z3.Not(s.has(y, n, s.T[y]))))

    def claims(self):
        s, nodes = self.s, range(self.nodes)
        ordered, extends = [], []
        for x in (A, B):
            ordered.append(z3.Implies(z3.And(s.after[x], s.done(x)), self.is_above(x, s.T[x], s.T[other(x)])))
            extends.append(z3.Implies(s.late[x], z3.Not(self.count([s.yes[x][n] for n in nodes]))))
        return {
            "unique": z3.Implies(z3.And(s.done(A), s.done(B)),
                                 z3.Or(self.is_above(A, s.T[A], s.T[B]), self.is_above(B, s.T[B], s.T[A]))),
            "ordered": z3.And(ordered),
            "not_overtaken": z3.And(extends),
        }


BROKEN = [  # what is left out, the pair, N, quorum, what has to fail
    ("commit without the owner check", "both acquire", 3, None, "commit: unique"),
    ("commit without counter <= M", "both acquire", 3, None, "commit: counter"),
    ("acquire by counter + 1", "both acquire", 3, None, "acquire: unique"),
    ("no second round", "both acquire", 3, None, "agree: quorum"),
    ("extend without counter <= T", "both acquire", 3, None, "extend: extend"),
    ("put-back without counter <= T", "both acquire", 3, None, "put-back: counter"),
    ("quorum of 2 of 4", "both acquire", 4, 2, "claim unique"),
    ("adoption commits what others may have", "both adopt from a third", 3, None, "commit: unique"),
    ("extend without counter <= T", "B adopts from A", 3, None, "extend: extend"),
]


def main():
    sizes, markdown = parse_arguments("Proves the fencing algorithm by induction, with z3.")
    cases = [("the algorithm", pair, nodes, None, None) for pair in PAIRS for nodes in sizes] + BROKEN
    return check_all(System, cases, markdown)


if __name__ == "__main__":
    sys.exit(main())
