#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Proves the claims `unique`, `ordered` and `not_overtaken` for a writer and a reader, among any number of others.

Read prove.py first. This proof keeps its writer A, its clients' decisions, its claims and its invariant, and makes
B a reader. A node's owner may now also be READING, and a reading has a floor: the counter when it began.

The proof for two writers stays valid. For them, readers are among the `others`, because a reader raises a counter
only on a node that neither writer owns, and never lowers one.

Why the transition system allows everything the real one does
-------------------------------------------------------------
- It does not record who is inside a reading, so B's scripts run on any reading. That covers an adoption by the token
  alone, whatever M the adopter commits. It also covers other holders of B's token, and a put-back with a fresh one.
- share() changes a node as `vanish` followed by `first read` does. B may therefore be a writer that shares, A included.
- Other readers may begin a reading with any counter from the floor up, and may raise the counter of a reading at will.
- The claims are about one resource. A lock's other resources can only make a node refuse.

Inv has one more line:

    reading   while a node is read, its floor is not above its counter, and no evidence of A is above the floor

A reader's evidence is always above the floor, which preserves `unique` and `order`. A reader's extend needs
floor <= T, which preserves `extend`. The exit statuses are those of prove.py.
"""

import sys

import prove
from induction import check_all, parse_arguments, step, z3
from prove import A, ACQUIRING, B, COMMITTING, IDLE, NEITHER

READING = 5
PAIR = "A writes, B reads"


def larger(a, b):
    return z3.If(a >= b, a, b)


class State(prove.State):
    def __init__(self, nodes, suffix=""):
        super().__init__(nodes, suffix)
        self.floor = [z3.Int(f"floor{n}{suffix}") for n in range(nodes)]

    def variables(self):
        return super().variables() + self.floor


class System(prove.System):
    """Like an adopter, B has a token that is not its own alone, and takes one number."""

    pairs = {PAIR: {A: A, B: READING}}
    state = State

    def begins_reading(self, n):
        return [(self.s.owner[n], READING), (self.s.floor[n], self.s.counter[n])]

    def steps_of_the_rest(self, n):
        s, t = self.s, self.t
        raised = z3.Int("raised")
        absent, grows, raises = s.owner[n] == NEITHER, raised >= s.counter[n], [(s.counter[n], raised)]
        yield "vanish", step(s, t, [], [(s.owner[n], NEITHER)])
        yield "others write", step(s, t, [absent, grows], raises)
        yield "others begin to read", step(s, t, [absent, grows], raises + self.begins_reading(n))
        yield "others read", step(s, t, [s.owner[n] == READING, grows], raises)

    def scripts(self, x, n):
        return super().scripts(x, n) if x == A else self.scripts_of_the_reader(n)

    def scripts_of_the_reader(self, n):
        """Yields one atomic step for each case of each script that node n runs for B."""
        s, t = self.s, self.t
        counter, floor = s.counter[n], s.floor[n]
        absent, is_read = s.owner[n] == NEITHER, s.owner[n] == READING
        f, reply_used = z3.Int("f"), z3.Bool("reply_used")
        undecided = z3.Or(s.phase[B] == ACQUIRING, s.phase[B] == COMMITTING)
        grants = [(counter, f), (s.granted[B][n], z3.If(z3.And(undecided, reply_used), f, s.granted[B][n]))]

        counts_up = f >= counter if self.broken == "the first reader does not count up" else f > counter
        yield "first read", step(s, t, [s.phase[B] != IDLE, absent, counts_up], grants + self.begins_reading(n))

        yield "read", step(
            s, t, [s.phase[B] != IDLE, is_read, z3.If(counter > floor, f == counter, f > floor)], grants)

        yield "reader's commit", step(
            s, t,
            [s.phase[B] >= COMMITTING, floor <= s.M[B] if self.broken == "commit with floor <= M" else floor < s.M[B]]
            + self.unless("commit on a node that is not read", is_read),
            [(counter, larger(counter, s.M[B])),
             (s.committed[B][n], z3.Or(s.committed[B][n], s.phase[B] == COMMITTING))])

        # A put-back into a reading does the same, without the yes.
        yield "reader's extend", step(
            s, t, [s.done(B), is_read] + self.unless("extend without floor <= T", floor <= s.T[B]),
            [(counter, larger(counter, s.T[B])), (s.yes[B][n], z3.Or(s.yes[B][n], reply_used))])

        yield "reader's put-back", step(
            s, t, [s.done(B), absent] + self.unless("reader's put-back without counter <= T", counter <= s.T[B]),
            [(counter, s.T[B])] + self.begins_reading(n))

    def invariant(self, s):
        reading = []
        for n in range(self.nodes):
            below_floor = [z3.Implies(is_there, value <= s.floor[n]) for is_there, value in s.evidence(A, n)]
            reading.append(z3.Implies(
                s.owner[n] == READING, z3.And(s.floor[n] >= 0, s.floor[n] <= s.counter[n], *below_floor)))
        return {**super().invariant(s), "reading": z3.And(reading)}


BROKEN = [  # what is left out, the pair, N, quorum, what has to fail
    ("the first reader does not count up", PAIR, 3, None, "first read: unique"),
    ("commit on a node that is not read", PAIR, 3, None, "reader's commit: unique"),
    ("commit with floor <= M", PAIR, 3, None, "reader's commit: unique"),
    ("extend without floor <= T", PAIR, 3, None, "reader's extend: extend"),
    ("reader's put-back without counter <= T", PAIR, 3, None, "reader's put-back: counter"),
]


def main():
    sizes, markdown = parse_arguments("Proves the claims about readers' fencing tokens by induction, with z3.")
    return check_all(System, [("the algorithm", PAIR, nodes, None, None) for nodes in sizes] + BROKEN, markdown)


if __name__ == "__main__":
    sys.exit(main())
