#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Takes a lock through the shared C library, as a caller in another language does: ctypes_test.py LIBRARY URI."""

import ctypes
import socket
import sys
import syslog
import unittest
from ctypes import POINTER, byref, c_char_p, c_int, c_int64, c_uint32, c_uint64, c_void_p

OK, CONTENDED, LOST = 0, 1, 5
RENEW = 1
LIBRARY, URI = sys.argv[1:]
Log = ctypes.CFUNCTYPE(None, c_void_p, c_int, c_char_p)


class Error(ctypes.Structure):
    _fields_ = [("code", c_int), ("message", ctypes.c_char * 1020)]


def load():
    library = ctypes.CDLL(LIBRARY)
    for name, result, *arguments in (
            ("open", c_int, POINTER(c_char_p), Log, c_void_p, POINTER(c_void_p), POINTER(Error)),
            ("close", None, c_void_p),
            ("acquire", c_int, c_void_p, c_char_p, c_int64, c_int64, c_uint32, POINTER(c_void_p), POINTER(Error)),
            ("remaining_ms", c_int64, c_void_p),
            ("fencing_token", c_uint64, c_void_p),
            ("extend", c_int, c_void_p, c_int64, POINTER(Error)),
            ("unlock", c_int, c_void_p, POINTER(Error)),
            ("lock_free", None, c_void_p)):
        function = getattr(library, f"redlock_{name}")
        function.restype, function.argtypes = result, arguments
    return library


def query(command):
    """Returns the first line of the server's reply."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(URI.removeprefix("unix://"))
        connection.sendall(f"{command}\r\n".encode())
        with connection.makefile() as replies:
            return replies.readline().strip()


class Ctypes(unittest.TestCase):
    def test_locks_and_hears_of_a_loss(self):
        c, client, lock, other, error, lines = load(), c_void_p(), c_void_p(), c_void_p(), Error(), []
        log = Log(lambda context, priority, line: lines.append((context, priority, line)))
        settings = (c_char_p * 3)(b"nodes", URI.encode(), None)
        self.assertEqual(c.redlock_open(settings, log, 42, byref(client), error), OK, error.message)

        self.assertEqual(c.redlock_acquire(client, b"job", 60000, 20000, RENEW, byref(lock), error), OK, error.message)
        self.assertGreater(c.redlock_remaining_ms(lock), 0)
        self.assertGreater(c.redlock_fencing_token(lock), 0)
        self.assertEqual(query("SET job mine NX PX 60000"), "$-1")
        self.assertEqual(c.redlock_acquire(client, b"job", 60000, 0, 0, byref(other), error), CONTENDED)
        self.assertEqual(error.code, CONTENDED)
        self.assertIn(b"job", error.message)
        self.assertEqual(c.redlock_unlock(lock, error), OK, error.message)
        self.assertEqual(query("EXISTS job"), ":0")
        c.redlock_lock_free(lock)

        self.assertEqual(c.redlock_acquire(client, b"stolen", 60000, 20000, 0, byref(lock), error), OK, error.message)
        self.assertEqual(query("SET stolen mine"), "+OK")
        self.assertEqual(c.redlock_extend(lock, 60000, error), LOST, error.message)
        c.redlock_lock_free(lock)
        c.redlock_close(client)
        self.assertIn((42, syslog.LOG_ERR), [line[:2] for line in lines if b"stolen" in line[2]], lines)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
