# SPDX-License-Identifier: Apache-2.0
"""Controls a process that reads commands and prints results, as client.cpp does."""

import subprocess

from waiting import PATIENCE_S, wait_for


class Client:
    def __init__(self, host, command, output):
        self._output = output
        with output.open("w") as file:
            self.process = host.start(*command, stdin=subprocess.PIPE, stdout=file)

    def begin(self, *words):
        print(*words, file=self.process.stdin)

    def call(self, name, *arguments):
        """Returns "ok" or the message of the failure."""
        before = len(self.results(name))
        self.begin(name, *arguments)
        return self.wait_for(name, before + 1)

    def must(self, *words):
        result = self.call(*words)
        if result != "ok":
            raise AssertionError(f"{words[0]}: {result}")

    def wait_for(self, name, count=1, seconds=PATIENCE_S):
        """Returns the result of that call, once it has been made so many times."""
        wait_for(f"result {count} of {name}",
                 lambda: self.process.poll() is not None or len(self.results(name)) >= count, seconds)
        results = self.results(name)
        if len(results) < count:
            raise AssertionError(f"a client has exited with {self.process.returncode} in {name}")
        return results[count - 1]

    def results(self, *names):
        lines = (line.partition(" ") for line in self._output.read_text().split("\n")[:-1])
        return [result for name, _, result in lines if name in names]

    def calls(self):
        return self.results("try_lock", "extend", "unlock")

    def failures(self):
        return [result for result in self.calls() if result != "ok"]

    def exit(self):
        self.process.stdin.close()
        if self.process.wait(PATIENCE_S) != 0:
            raise AssertionError(f"a client has exited with {self.process.returncode}")
