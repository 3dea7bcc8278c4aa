#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that the preprocessor makes the same text of the single header as of the headers that it comes from."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tools"))
import single_header  # noqa: E402


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="single header "))
        self.addCleanup(shutil.rmtree, self.folder)
        self.include, self.out = ROOT / "include", self.folder / "out"

    def generate(self, out):
        command = [sys.executable, "-B", single_header.__file__, "--include", self.include, out]
        return subprocess.run(command, capture_output=True, text=True)

    def preprocess(self, directory, headers, *flags):
        command = [os.environ.get("CXX", "g++"), "-std=c++23", "-E", "-P", "-I", directory, *flags, "-x", "c++", "-"]
        source = "".join(f"#include <{header}>\n" for header in headers)
        return subprocess.run(command, input=source, capture_output=True, text=True)

    def assert_same(self, optional=(), *flags):
        original = self.preprocess(self.include, [f"redlock/{name}" for name in (*single_header.CORE, *optional)],
                                   *flags)
        single = self.preprocess(self.out, [f"redlock_{name}" for name in optional] or ["redlock.hpp"], *flags)
        self.assertEqual((original.stderr, single.stderr), ("", ""))
        self.assertTrue(original.stdout.split() == single.stdout.split(), f"{optional} {flags} differ")
        return single.stdout.split()


class Library(Case):
    def test_the_text_is_that_of_the_installed_headers(self):
        self.assertEqual(self.generate(self.out).stderr, "")
        self.assertIn("BasicRedlock", self.assert_same())
        optional = [path.name.removeprefix("redlock_") for path in self.out.glob("redlock_*.hpp")]
        self.assertLessEqual({"tls.hpp", "asio.hpp", "boost_asio.hpp", "prometheus.hpp"}, set(optional))
        for name in optional:
            if self.preprocess(self.include, [f"redlock/{name}"]).returncode == 0:
                self.assert_same([name])

    def test_the_output_does_not_depend_on_the_folder_and_names_version_and_licence(self):
        self.generate(self.out)
        self.include = shutil.copytree(self.include, self.folder / "copy")
        self.generate(self.folder / "again")
        version = single_header.version_of(self.include)
        self.assertTrue((self.out / "redlock.hpp").exists())
        for path in self.out.iterdir():
            self.assertEqual(path.read_bytes(), (self.folder / "again" / path.name).read_bytes())
            self.assertRegex(path.read_text(encoding="utf-8"), rf"\A// SPDX.*Apache-2.0\n// redlock {version}")


class SmallTrees(Case):
    def tree(self, **files):
        """Writes headers in which `@name` includes name.hpp, and generates the single header."""
        self.include = self.folder / "include"
        texts = {**dict.fromkeys(single_header.CORE, ""), "version.hpp": '#define REDLOCK_VERSION "1.2.3"'}
        texts.update({f"{name}.hpp": text for name, text in files.items()})
        for name, text in texts.items():
            lines = [f'#include "redlock/{line[1:]}.hpp"' if line.startswith("@") else line for line in text.split("|")]
            path = self.include / "redlock" / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text("\n".join(["#pragma once", *lines, ""]), encoding="utf-8")
        return self.generate(self.out)

    def test_a_cycle(self):
        self.tree(redlock="one|@a|four", a="two|@redlock|three")
        self.assertEqual(self.assert_same(), ["one", "two", "three", "four"])

    def test_both_branches_and_later_code_get_a_shared_header(self):
        self.tree(redlock="#if X == 1|@a|#elif X == 2|@b|#endif|end|@c", a="@c|a", b="@c|b", c="c")
        self.assertEqual(self.assert_same((), "-DX=1"), ["c", "a", "end"])
        self.assertEqual(self.assert_same((), "-DX=2"), ["c", "b", "end"])
        self.assertEqual(self.assert_same((), "-DX=3"), ["end", "c"])

    def test_optional_headers_share_what_the_core_lacks(self):
        self.tree(redlock="core", a="@redlock|@c|a", b="@c|b", c="c")
        self.assertEqual(self.assert_same(["a.hpp", "b.hpp"]), ["core", "c", "a", "b"])
        self.assertEqual(self.assert_same(["b.hpp", "a.hpp"]), ["core", "c", "b", "a"])

    def test_an_optional_header_gets_what_the_core_has_only_under_a_condition(self):
        self.tree(redlock="#ifdef X|@c|#endif|core", a="@c|a", c="c")
        self.assertEqual(self.assert_same(["a.hpp"]), ["core", "c", "a"])
        self.assertEqual(self.assert_same(["a.hpp"], "-DX"), ["c", "core", "a"])

    def test_the_compiled_branch_is_left_out(self):
        self.tree(redlock="#ifdef REDLOCK_COMPILED|#if X|@missing|#else|no|#endif|#else|yes|#endif")
        self.assertEqual(self.assert_same(), ["yes"])

    def test_raw_strings_and_comments_hold_no_directives(self):
        self.tree(redlock='R"lua(|#if|@missing|)lua"|/*|@missing|*/|// R"(|@a|// )"', a="a")
        self.assertEqual(self.assert_same()[-1], "a")

    def test_headers_of_different_releases_are_refused(self):
        self.tree(a="a")
        old = (self.out / "redlock_a.hpp").read_bytes()
        self.tree(a="a", version='#define REDLOCK_VERSION "1.2.4"')
        (self.out / "redlock_a.hpp").write_bytes(old)
        self.assertIn("needs redlock.hpp 1.2.3", self.preprocess(self.out, ["redlock_a.hpp"]).stderr)

    def test_a_missing_header_is_named_and_nothing_is_written(self):
        result = self.tree(a="@missing")
        self.assertEqual(result.returncode, 1)
        self.assertRegex(result.stderr, r"\Asingle_header.py: .*missing.hpp.*\n\Z")
        self.assertFalse(self.out.exists())


if __name__ == "__main__":
    unittest.main()
