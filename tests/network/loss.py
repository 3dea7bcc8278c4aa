# SPDX-License-Identifier: Apache-2.0
"""Prints a Markdown table of the calls on free locks that fail under packet loss. The cells run side by side."""

import contextlib
import itertools
import sys

from world import World

ROWS = list(itertools.product((0.1, 1, 5), (3, 2)))  # the loss in percent, and the nodes that are up
FAILED_PERCENT_MAX = 0.5
JUDGED_LOSS_PERCENT_MAX = 1

CLIENTS = 4
CYCLES = 800  # of three calls
INTERVAL_MS = 100
DURATION_S_MAX = 600


class Cell:
    def __init__(self, world, loss, nodes_up):
        self._world = world
        self._loss = loss
        self._name = f"{loss} % loss, {nodes_up} nodes up"
        for node in world.nodes[nodes_up:]:
            node.kill()
        world.contest()
        self._clients = [world.client() for _ in range(CLIENTS)]

    def begin(self):
        self._world.faults.lose(self._world.host, self._loss)
        for client in self._clients:
            client.begin("cycle", CYCLES, INTERVAL_MS)

    def finish(self):
        """Returns the cell's text, and what is wrong."""
        for client in self._clients:
            client.wait_for("try_lock", CYCLES, DURATION_S_MAX)
        problems = self._world.judge()
        calls = sum(len(client.calls()) for client in self._clients)
        failures = [failure for client in self._clients for failure in client.failures()]
        percent = 100 * len(failures) / calls
        if self._loss <= JUDGED_LOSS_PERCENT_MAX and percent > FAILED_PERCENT_MAX:
            problems.append(f"more than {FAILED_PERCENT_MAX} % of the calls fail, such as: {failures[-1]}")
        return f"{percent:.2f} % ({len(failures):,} of {calls:,})", [f"{self._name}: {text}" for text in problems]


def print_row(*texts):
    print("|", " | ".join(texts), "|", flush=True)


def main():
    problems = []
    with contextlib.ExitStack() as worlds:
        table = {row: Cell(worlds.enter_context(World()), *row) for row in ROWS}
        for cell in table.values():
            cell.begin()
        print_row("loss each way", "nodes up", "failed calls")
        print_row(*["---:"] * 3)
        for (loss, nodes_up), cell in table.items():
            text, found = cell.finish()
            print_row(f"{loss} %", f"{nodes_up} of 3", text)
            problems.extend(found)
    for problem in problems:
        print("FAIL:", problem, file=sys.stderr)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
