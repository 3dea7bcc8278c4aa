# SPDX-License-Identifier: Apache-2.0
"""A real server or sentinel. Commands reach it through a Unix socket in its own folder."""

import os
import shutil
import socket
import subprocess
import time

DEFAULT_PROGRAM = os.environ.get("REDIS_SERVER") or shutil.which("redis-server") or "valkey-server"


class Refused(Exception):
    """The server has answered with an error."""


def wait_for(what, condition, seconds=90, pause=0.02):
    """Returns the condition's first true value. A server that is away or refuses counts as false."""
    deadline = time.monotonic() + seconds
    error = None
    while time.monotonic() < deadline:
        try:
            if value := condition():
                return value
        except (OSError, Refused) as caught:
            error = caught
        time.sleep(pause)
    raise TimeoutError(f"waited {seconds} s for {what}" + (f": {error}" if error else ""))


def encode(command):
    words = [str(word).encode() for word in command]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


def read_reply(stream):
    line = stream.readline().decode()
    if not line:
        raise ConnectionResetError("the server has closed the connection")
    kind, text = line[0], line[1:-2]
    if kind == "-":
        raise Refused(text)
    if kind == "+":
        return text
    number = int(text)
    if kind == ":":
        return number
    if number < 0:
        return None
    return [read_reply(stream) for _ in range(number)] if kind == "*" else stream.read(number + 2)[:-2].decode()


def fields(text):
    return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)


class Server:
    def __init__(self, program, folder, port, settings=(), is_sentinel=False):
        """With port 0, it has only its Unix socket."""
        self.port = port
        self.socket = folder / "socket"
        self.snapshot = folder / "dump.rdb"
        self._folder = folder
        self._command = [program, folder / "conf", *(["--sentinel"] if is_sentinel else [])]
        self._settings = [f"port {port}", "bind 127.0.0.1", f"unixsocket {self.socket}", f"dir {folder}",
                          "logfile log", *([] if is_sentinel else ['save ""', "appendonly no"]), *settings]
        self._process = None
        folder.mkdir()

    def start(self, *more_settings):
        (self._folder / "conf").write_text("\n".join([*self._settings, *more_settings, ""]))
        self._process = subprocess.Popen(self._command, stdin=subprocess.DEVNULL)

    def wait_until_up(self):
        def answers():
            if self._process.poll() is not None:  # an outgoing connection may have had its port for a moment
                time.sleep(0.5)
                self._process = subprocess.Popen(self._command, stdin=subprocess.DEVNULL)
            return self.ask("PING")

        wait_for(f"the server in {self._folder} to start", answers, 30, 0.005)

    def kill(self):
        if self._process:
            self._process.kill()
            self._process.wait()

    def ask(self, *command):
        return self.ask_all(command)[0]

    def ask_all(self, *commands):
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(30)
            connection.connect(str(self.socket))
            connection.sendall(b"".join(map(encode, commands)))
            with connection.makefile("rb") as stream:
                return [read_reply(stream) for _ in commands]

    def shut_down(self):
        try:
            self.ask("SHUTDOWN", "SAVE")
        except ConnectionResetError:
            self._process.wait()

    def info(self, section):
        return fields(self.ask("INFO", section))

    def is_master(self):
        return self.info("replication")["role"] == "master"

    def follows(self, master):
        replication = self.info("replication")
        return replication.get("master_port") == str(master.port) and replication["master_link_status"] == "up"
