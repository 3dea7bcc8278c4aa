# SPDX-License-Identifier: Apache-2.0
"""Judges a run by what the workers have printed and by the log of its faults. It knows nothing of the library.

All times are seconds on the machine's monotonic clock.
"""

import collections
from dataclasses import dataclass

SLACK = 0.02


@dataclass
class Grant:
    """One line of a worker."""

    worker: int
    tokens: dict  # the fencing token of each name
    reads: bool
    ttl: float
    is_renewed: bool
    begin: float  # the holder has relied on the lock from `begin` to `end`
    end: float
    planned_end: float
    longest_stall: float
    loss: str  # what the holder was told; empty if it has kept the lock

    @staticmethod
    def parse(worker, line):
        held, mode, ttl, is_renewed, *times, loss = line.split(" ", 8)
        tokens = {name: int(token) for name, token in (each.split("=") for each in held.split(","))}
        return Grant(worker, tokens, mode == "reads", float(ttl), is_renewed == "1", *map(float, times),
                     "" if loss == "kept" else loss)


@dataclass
class Fault:
    """An outage of the nodes or, with `worker`, a time in which that worker was cut off."""

    kind: str
    begin: float
    end: float
    worker: int | None = None
    data_from: tuple | None = None  # older data has come back, which was current between these two times
    former_master_until: float = 0  # until then, clients may still lock on the master that it has replaced


def by_name(grants):
    names = collections.defaultdict(list)
    for grant in sorted(grants, key=lambda each: each.begin):
        for name in grant.tokens:
            names[name].append(grant)
    return names.items()


def overlaps(grants):
    """Yields the pairs that have relied on one name at once, unless both only read."""
    for _, in_order in by_name(grants):
        holders = []
        for grant in in_order:
            holders = [other for other in holders if other.end > grant.begin]
            yield from ((other, grant) for other in holders if not (other.reads and grant.reads))
            holders.append(grant)


def is_by_former_master(earlier, later, faults):
    """Returns true for a known limit: `earlier` has moved to a new master, its key has expired on the former one,
    and a client that has not moved yet has got `later` there."""
    return earlier.is_renewed and any(
        earlier.begin < fault.end and fault.begin + earlier.ttl / 2 < later.begin < fault.former_master_until
        for fault in faults)


def fallen_tokens(grants):
    """Yields (earlier, later) if a token is not above that of each earlier grant, unless both only read."""
    for name, in_order in by_name(grants):
        highest = highest_writer = None
        for grant in in_order:
            def is_above(other):
                return other is None or grant.tokens[name] > other.tokens[name]

            if not is_above(earlier := highest_writer if grant.reads else highest):
                yield earlier, grant
            if is_above(highest):
                highest = grant
            if not grant.reads and is_above(highest_writer):
                highest_writer = grant


def tested_holders(grants, faults, quarantine):
    """Yields each holder that should have kept its lock through a fault, with the faults that it met.

    Its worker was never cut off meanwhile. Each outage took at most half of the time for which one yes lasts, which
    is the ttl or the quarantine. It meant to hold the lock for at least that time after a fault, so it needed a yes.
    """
    for grant in grants:
        lasts = min(grant.ttl, quarantine)
        if grant.planned_end - grant.begin < lasts:
            continue
        met = [fault for fault in faults
               if fault.worker in (None, grant.worker) and fault.begin < grant.end and fault.end > grant.begin]
        is_possible = all(fault.worker is None and fault.end - fault.begin <= lasts / 2 for fault in met)
        if is_possible and any(fault.begin + lasts < grant.planned_end for fault in met):
            yield grant, met


def was_displaced(grant, met, grants):
    """Returns true if a fault has brought back the key of an earlier rival, which a reclaim must not overwrite."""
    def had_key(rival, first, last):
        # Its key is a little older than its span, and its release may have been late or lost.
        return rival.begin - SLACK < last and first < rival.end + SLACK + (rival.ttl if rival.loss else 0)

    rivals = [other for other in grants if other.begin < grant.begin and other.tokens.keys() & grant.tokens.keys()
              and not (other.reads and grant.reads)]
    return any(had_key(rival, *fault.data_from) for fault in met if fault.data_from for rival in rivals)
