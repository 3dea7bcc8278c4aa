#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests how the comparison counts, what it prints and which results it rejects."""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
import unittest
import xml.etree.ElementTree

import compare
import holders
import markdown_tables
import one_server
import picture
import servers
import speed
import summary
import workers
from results import Row, Sample
from ways import BY_HAND, HERE, ONE_SERVER, OURS, RELEASE, Way, all_ways
from workers import Cycle, Report


def row(name: str = OURS, language: str = "C++", settings: str = "defaults", /, **figures: list[float]) -> Row:
    return Row(Way(name, language, settings, servers.Redis(5), ()), "1.0",
               {figure: [Sample(value) for value in values] for figure, values in figures.items()})


def cell(*samples: Sample) -> str:
    return markdown_tables.cell(Row(row().way, samples={"all_up": list(samples)}), "all_up")


def worker(on_order: str) -> list[str]:
    return [sys.executable, "-uc", f"print('ready 1.0')\nwhile input(): {on_order}"]


class Tables(unittest.TestCase):
    def test_a_figure_has_two_digits(self) -> None:
        for value, text in ((0, "0"), (0.0996, "0.10"), (0.294, "0.29"), (4, "4.0"), (9.96, "10"), (573, "570"),
                            (17380, "17,000")):
            self.assertEqual(markdown_tables.two_digits(value), text)

    def test_a_cell_has_the_median_and_the_range(self) -> None:
        self.assertEqual(cell(Sample(900), Sample(101), Sample(204)), "200 (100–900)")
        self.assertEqual(cell(Sample(201), Sample(204)), "200")
        self.assertEqual(cell(), "–")

    def test_timeouts_and_failures_are_not_shown_as_zero(self) -> None:
        self.assertEqual(cell(Sample(0, timed_out=True)), "timeout")
        self.assertEqual(cell(Sample(0, had_failures=True)), "errors")
        self.assertEqual(cell(Sample(None, timed_out=True), Sample(50, had_failures=True)), "50†‡")

    def test_a_table_names_the_client_and_explains_its_marks(self) -> None:
        peer = row("peer", "Node.js", "tuned", ends_at_drop=[0])
        peer.add("all_up", Sample(50, timed_out=True))
        self.assertEqual(markdown_tables.table([row(), peer], {"all_up": "up", "ends_at_drop": "ends"}).split("\n"),
                         ["| way | client | settings | up | ends |", "|---|---|---|--:|--:|",
                          "| peer 1.0 | Node.js | tuned | 50† | no |", "", "† " + markdown_tables.MARKS["†"]])

    def test_our_defaults_are_compared_with_the_release_and_the_best_from_npm_turn_by_turn(self) -> None:
        text = markdown_tables.targets([
            row(OURS, "C++", "no fencing", rate_64=[900, 900, 900]), row(rate_64=[130, 260, 390]),
            row(RELEASE, rate_64=[100, 200, 100]), row("other", rate_64=[800, 800, 800]),
            row("peer", "Node.js", rate_64=[10, 10, 999]), row("peer", "Node.js", "tuned", rate_64=[66, 132, 198])])
        self.assertIn("| 1.3 (1.3–3.9) | at least 0.95 | met |", text)
        self.assertIn("peer 1.0 (tuned) | 2.0 | at least 2 | MISSED by 1.5 % |", text)

    def test_a_rival_that_lacks_a_turn_leaves_no_verdict(self) -> None:
        for rates in (list[float](), [1.0], [1.0, 0.0]):
            rows = [row(rate_64=[9, 9]), row("a", "Node.js", rate_64=[1, 1]), row("b", "Node.js", rate_64=rates)]
            self.assertEqual(markdown_tables.targets(rows).count("no data"), 2)


class Defects(unittest.TestCase):
    def test_a_fault_may_stop_a_way(self) -> None:
        self.assertEqual(list(row(all_up=[500], one_hung=[0], overlaps=[0]).defects()), [])

    def test_a_way_must_lock_if_all_servers_are_up(self) -> None:
        for broken in (row(near_ms=[]), row(far_ms=[]), row(all_up=[0]), row(rate_64=[0]), row(far_rate_8=[0])):
            self.assertRegex("".join(broken.defects()), "no lock was taken")

    def test_only_a_peer_may_time_out_under_contention(self) -> None:
        for stuck, count in ((row("peer"), 0), (row(), 1)):
            stuck.add("all_up", Sample(0, timed_out=True))
            self.assertEqual(len(list(stuck.defects())), count)

    def test_two_holders_at_once_are_a_defect(self) -> None:
        broken = row()
        broken.add("overlaps", speed.contention([Report([Cycle(0, 1, 5, 6)]), Report([Cycle(0, 4, 8, 9)])], 0, 1)[2])
        self.assertRegex("".join(broken.defects()), "two processes")

    def test_a_lock_that_ends_at_a_drop_is_only_a_defect_of_ours(self) -> None:
        self.assertEqual(list(row("peer", ends_at_drop=[1]).defects()), [])
        self.assertRegex("".join(row(ends_at_drop=[1]).defects()), "two holders")


class Measuring(unittest.TestCase):
    def test_a_grant_after_the_end_does_not_count(self) -> None:
        reports = [Report([Cycle(0, got, got, got) for got in grants], ended_ns=1)
                   for grants in ((1, 2, 3 * 10**9), (3,))]
        self.assertEqual(speed.contention(reports, 0, 2), (Sample(1.5), Sample(0.5), Sample(0)))

    def test_a_process_that_retakes_the_lock_does_not_hide_a_waiter(self) -> None:
        greedy = Report([Cycle(ms * 10**6, ms * 10**6, 0, 0) for ms in range(500)], ended_ns=1)
        starved = Report([Cycle(0, 500 * 10**6, 0, 0)], ended_ns=1)
        self.assertEqual(speed.waiters_p99_ms([greedy, starved]), Sample(500))

    def test_a_client_that_times_out_costs_nobody_their_locks(self) -> None:
        with (workers.started(worker("print('lock 0 1 2 3\\ndone 1 0 4')"), []) as (good,),
              workers.started(worker("print('lock 0 5 6 7\\nlock 8', end='')"), []) as (stuck,)):
            stuck.order("contend", 0, "r")
            self.assertTrue(workers.eventually(lambda: os.pread(stuck.output, 99, 0).endswith(b"lock 8")))
            reports = [stuck.report(0), *workers.run([good], "contend", 0)]
        self.assertEqual(speed.contention(reports, 0, 1)[0], Sample(2, timed_out=True))

    def test_a_client_that_ends_is_quoted(self) -> None:
        with workers.started(worker("raise SystemExit('not ' + 'optimised')"), []) as refusing:
            self.assertRaisesRegex(RuntimeError, "not optimised", workers.run, refusing, "alone", 0)

    def test_a_waiter_that_does_not_wait_is_not_timed(self) -> None:
        with self.assertRaisesRegex(RuntimeError, "a lock that was held"):
            holders.after_kill_ms(worker("print('done 1 0 1')"), [])

    def test_the_processor_time_is_that_of_the_process(self) -> None:
        times = [time.process_time_ns(), workers.processor_ns(os.getpid()), time.process_time_ns()]
        self.assertEqual(times, sorted(times))

    def test_the_ways_take_turns(self) -> None:
        self.assertEqual("".join(each.way.name for each in compare.in_turns([row("a"), row("b")], 3)), "abbaab")


class OneServer(unittest.TestCase):
    @staticmethod
    def way(name: str, *command: str) -> Way:
        return Way(name, "C++", "plain", servers.Redis(1), command, (ONE_SERVER,))

    def lines(self, *rates: tuple[str, list[float]]) -> list[str]:
        rows = [Row(self.way(name), "1.0", {"far_rate_8": [Sample(value) for value in values]})
                for name, values in rates]
        return markdown_tables.one_server([row(rate_1=[1]), *rows]).split("\n")[2:]

    def measured(self, requests: bytes) -> Row:
        """The client says that it has finished two locks."""
        release = ("import socket, sys, time; server = socket.create_connection(sys.argv[2][8:].split(':')); "
                   f"server.sendall({requests!r} + b'QUIT\\r\\n'); server.makefile().read(); "
                   "print('done 2 0', time.monotonic_ns())")
        client = Row(self.way(OURS, *worker(release)))
        one_server.measure(one_server.Load(is_far=False, threads=8), client, speed.Setting(HERE, HERE, 0))
        return client

    def test_a_rate_is_a_share_of_the_hand_written_one_in_the_same_turn(self) -> None:
        self.assertEqual(self.lines((BY_HAND, [100, 400, 200]), (OURS, [90, 200, 300])),
                         [f"| {BY_HAND} 1.0 | plain | locks/s | – | – | – | – | 200 (100–400) | – |",
                          f"| {OURS} | plain | share | – | – | – | – | 0.90 (0.50–1.5) | – |"])

    def test_a_missing_turn_leaves_no_share(self) -> None:
        for by_hand, ours in (([1.0], [9.0, 9.0]), ([1.0, 1.0], [9.0]), ([1.0, 0.0], [9.0, 9.0])):
            self.assertNotIn("9", self.lines((BY_HAND, by_hand), (OURS, ours))[1])

    def test_without_the_hand_written_lock_the_table_has_rates(self) -> None:
        self.assertIn("| locks/s | – | – | – | – | 90 | – |", self.lines((OURS, [90]))[0])

    def test_a_lock_counts_only_if_the_server_has_released_it(self) -> None:
        take, free = b"SET a/1 x\r\n", b"DEL a/1\r\n"
        self.assertGreater(self.measured(2 * (take + free)).values("near_rate_8")[0], 0)
        self.assertRaisesRegex(RuntimeError, "after 2 writes; 0 are held", self.measured, take + free)
        self.assertRaisesRegex(RuntimeError, "1 are held", self.measured, 4 * take)


class Summary(unittest.TestCase):
    @staticmethod
    def lines(*rows: Row) -> list[str]:
        return "".join(summary.sections(list(rows))).split("\n")[4:]

    def test_a_peer_has_its_best_figure_in_each_column(self) -> None:
        self.assertEqual(self.lines(row("peer", near_ms=[2], all_up=[500, 600, 700], all_up_changes=[400]),
                                    row("peer", "C++", "tuned", near_ms=[1], all_up=[550], all_up_changes=[5])),
                         ["| peer 1.0 | 5 in memory | 1.0 | – | 600 (500–700) | – | 400 | – |"])

    def test_a_time_with_calls_that_never_ended_is_not_the_best(self) -> None:
        stuck = row("peer")
        stuck.add("all_up_p99_ms", Sample(2, timed_out=True))
        self.assertEqual(self.lines(stuck, row("peer", "C++", "tuned", all_up_p99_ms=[900])),
                         ["| peer 1.0 | 5 in memory | – | – | – | – | – | 900 |"])

    def test_this_library_gets_no_better_figure_from_other_settings(self) -> None:
        others = [row(OURS, "C++", settings, rate_64=[99])
                  for settings in ("no fencing, no notices", "a will", "the scope ends")]
        self.assertEqual(self.lines(row(rate_64=[10]), row(RELEASE, rate_64=[99]), *others),
                         [f"| {OURS} | 5 in memory | – | 10 | – | – | – | – |"])

    def test_a_peer_stops_only_if_it_does_so_with_all_settings(self) -> None:
        stuck = row("peer")
        stuck.add("one_hung", Sample(0, timed_out=True))
        self.assertIn("| stops |", self.lines(stuck)[0])
        self.assertIn("| 70 |", self.lines(stuck, row("peer", "C++", "tuned", one_hung=[70]))[0])

    def test_one_run_fills_each_cell_of_the_chart(self) -> None:
        figures = {"new-names": ["rate_64"], "one-name": ["near_ms", "all_up", "all_up_changes", "one_hung",
                                                          "all_up_p99_ms"],
                   "holders": ["after_kill_ms"], ONE_SERVER: ["near_rate_64"]}
        rows = [Row(way, "1.0", {figure: [Sample(1)] for part in way.parts for figure in figures[part]})
                for way in all_ways(HERE, HERE, "")]
        lines = [line for line in self.lines(*rows) if line[2:].startswith(tuple(summary.FOR_CPP))]
        self.assertEqual(len(lines), 7)
        self.assertEqual([line.split()[1] for line in lines if "–" in line], ["PostgreSQL"])

    def test_python_callers_lock_different_names_and_all_count(self) -> None:
        script = ("import clients, unittest.mock as mock\n"
                  "callers = [mock.Mock(lock=mock.Mock()) for _ in range(3)]\n"
                  "clients.time = mock.Mock(monotonic_ns=lambda: 0)\n"
                  "callers[0].unlock.side_effect = lambda: setattr(clients.time, 'monotonic_ns', lambda: 10**9) "
                  "if all(each.lock.call_count > 1 for each in callers) else None\n"
                  "print(*clients.obey(callers, 'new', 1, 'r'), "
                  "*(call.args[0] for each in callers for call in each.lock.call_args_list))")
        locks, failures, *names = subprocess.check_output([sys.executable, "-Bc", script], cwd=HERE).split()
        self.assertEqual((int(locks), int(failures), len(set(names))), (len(names), 0, len(names)))


class Picture(unittest.TestCase):
    @staticmethod
    def parts(kind: str, *rows: Row) -> list[xml.etree.ElementTree.Element]:
        chart = picture.draw("\n\n".join([*summary.sections(list(rows)), *markdown_tables.sections(list(rows))]))
        return xml.etree.ElementTree.fromstring(chart).findall(f"{{*}}{kind}")

    def test_it_names_only_the_ways_for_cpp_and_has_their_values(self) -> None:
        texts = [each.text for each in self.parts("text", row(rate_64=[22000, 23000, 25000], one_hung=[0]),
                                                  row("etcd", near_ms=[2.5]), row("redlock", rate_64=[77]))]
        self.assertLessEqual({OURS, "etcd", "5 in memory", "23,000", "2.5", "stops", "not measured"}, set(texts))
        self.assertFalse({"redlock", "77"} & set(texts))

    def test_bars_begin_at_zero_and_those_for_one_name_share_a_scale(self) -> None:
        _, *bars = self.parts("rect", row(all_up=[800], one_hung=[400]), row("etcd", all_up=[200]))
        self.assertEqual(sorted(float(bar.attrib["width"]) / picture.BAR_PX for bar in bars), [0.25, 0.5, 1])

    def test_without_such_a_way_nothing_is_drawn(self) -> None:
        self.assertEqual(picture.draw("".join(summary.sections([row("redlock", all_up=[1])]))), "")
        self.assertEqual(picture.draw("no table"), "")


class Setup(unittest.TestCase):
    def test_each_peer_runs_with_both_settings(self) -> None:
        peers = [way for way in all_ways(HERE, HERE, "")
                 if way.name not in (OURS, RELEASE, BY_HAND) and ONE_SERVER not in way.parts]
        self.assertEqual([(way.settings, way.command[-1]) for way in peers],
                         [("defaults", "defaults"), ("tuned", "tuned")] * 9)

    def test_the_npm_packages_are_pinned(self) -> None:
        locked = json.loads((HERE / "package-lock.json").read_bytes())["packages"]
        for name, version in json.loads((HERE / "package.json").read_bytes())["dependencies"].items():
            self.assertEqual(locked[f"node_modules/{name}"]["version"], version.rpartition("@")[2])

    def test_durable_nodes_listen_on_loopback_and_each_has_its_own_file(self) -> None:
        nodes = servers.DurableRedis(2)
        with tempfile.TemporaryDirectory() as out, nodes.running(pathlib.Path(out)):
            sockets = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
            listening = {words[1] for words in sockets if words[3] == "0A"}
            self.assertLessEqual({f"0100007F:{port:04X}" for port in nodes.ports}, listening)
            self.assertTrue(workers.eventually(lambda: len(list(pathlib.Path(out).glob("*/*/appendonly*"))) == 2))

    def test_a_folder_in_memory_is_refused(self) -> None:
        with tempfile.TemporaryDirectory(dir="/dev/shm") as out:
            words = [sys.executable, "-B", compare.__file__, "--build", out, "--packages", out, "--out", out]
            said = subprocess.run([*words, "--way", OURS], capture_output=True, text=True).stderr
        self.assertIn("a folder on a disk", said)


if __name__ == "__main__":
    unittest.main()
