# SPDX-License-Identifier: Apache-2.0
"""Finds values that a working benchmark cannot produce, for report.py.

A counter that is stuck at zero meets every upper limit, and a set-up that does nothing looks fast. So every
counter must be finite and above zero, unless RANGES says otherwise.
"""

import math
import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

ROUND_TRIP_US = 1600  # to the delayed nodes
WHOLE = 1.001  # a share of 100 %, with room for rounding
ABOVE_ZERO = math.ulp(0.0)

# The numbers that Google Benchmark adds to each repetition.
NOT_COUNTERS = frozenset(
    "family_index per_family_instance_index repetitions repetition_index threads iterations real_time cpu_time "
    "error_occurred".split()
)


class Range(NamedTuple):
    pattern: str  # matches the whole of "<benchmark> <counter>"
    least: float
    most: float
    reason: str


# The first match applies.
RANGES = (
    Range(r".* \w+_sets", 3 / 5, math.inf, "a lock needs a SET on three of five nodes"),
    Range(r".* skewed_second_trips", ABOVE_ZERO, WHOLE, "counters that differ force second round trips"),
    Range(r".* \w*(second_trips|won|share)", 0, WHOLE, "a share is between 0 and 1"),
    Range(r".* polls_\w+_handovers_per_s", 0, math.inf, "a rate is not negative"),
    # The poller's release notifies nobody, so the threads may sleep through a short window.
    Range(r"passing/poller (gaps|no_gaps|no_passing)_per_s", 0, math.inf, "a rate is not negative"),
    Range(r"contention/processes/.* \w+_per_s", ABOVE_ZERO, 1000, "locks are taken, and each is held for 1 ms"),
    Range(r"contention/handover round_trip_us", ROUND_TRIP_US, math.inf, "a lock needs a round trip"),
    Range(r"(lock_unlock|tls)/delayed/.* \w+_us", 2 * ROUND_TRIP_US, math.inf, "a cycle needs two round trips"),
    Range(r"readers/uncontended/delayed \w+_us", 2 * ROUND_TRIP_US, math.inf, "a cycle needs two round trips"),
    Range(r"readers/threads/delayed alone_per_s", ABOVE_ZERO, 1e6 / (2 * ROUND_TRIP_US), "each read asks the nodes"),
    Range(r"readers/mixed/.* writes_only_per_s", ABOVE_ZERO, 5000, "locks are taken, and each is held for 0.2 ms"),
    Range(r"readers/writer/delayed \w+_us", ROUND_TRIP_US, math.inf, "a lock needs a round trip"),
    Range(r"scope/delayed/.* \w+_us", ROUND_TRIP_US, math.inf, "a lock needs a round trip"),
    Range(r"leases/batch/delayed batch_us", ROUND_TRIP_US / 1000, math.inf, "1000 extensions need a round trip"),
    Range(r"leases/batch/unix batch_us", 1, math.inf, "a node needs over 1 µs to run an extension's script"),
    Range(r".* (early|redlock_allocations)", 0, math.inf, "a count is not negative"),
    Range(r".* hung_resident_growth_kib", -math.inf, math.inf, "a difference is finite"),
    Range(r".*", ABOVE_ZERO, math.inf, "it must be finite and above zero"),
)


def impossible_values(name: str, repetitions: list[Mapping[str, object]]) -> Iterator[str]:
    """Yields one message for each counter of a benchmark that is impossible in any repetition."""
    reported = set()
    for repetition in repetitions:
        for counter, value in repetition.items():
            if counter in NOT_COUNTERS or counter in reported or not isinstance(value, (int, float)):
                continue
            allowed = next(each for each in RANGES if re.fullmatch(each.pattern, f"{name} {counter}"))
            if not (math.isfinite(value) and allowed.least <= value <= allowed.most):
                reported.add(counter)
                yield f"impossible: {name}: {counter} is {value:g}, but {allowed.reason}"
