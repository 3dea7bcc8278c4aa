#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests manual.py. Each test breaks one thing in a copy of the project's texts and expects manual.py to report it."""

import unittest

import manual

TEXTS = manual.read_tree(manual.ROOT)
PAGE = "docs/guide/lock.md"


class Notices(unittest.TestCase):
    def notices(self, problem, path, old, new):
        self.assertIn(old, TEXTS[path])
        self.assertIn(problem, "\n".join(manual.problems_of({**TEXTS, path: TEXTS[path].replace(old, new)})))

    def test_too_many_words(self):
        self.notices("more than 1200", PAGE, "## Limits", "word " * 1200 + "\n## Limits")
        self.notices("more than 1300", "README.md", "## Limits", "word " * 1300)
        self.notices("more than 42000", "docs/reference/api.md", "# API", "word " * 42000)
        self.notices("more than 60 lines", "CONTRIBUTING.md", "\n", "\n\n")

    def test_a_long_program(self):
        self.notices("more than 20 lines", manual.SERVICE_PAGE, "int main() try {", "\n" * 20 + "int main() try {")
        self.notices("has no program", manual.SERVICE_PAGE, "<!-- examples/production.cpp", "<!-- examples/other.cpp")

    def test_a_quorum_on_a_page_for_one_server(self):
        self.notices("but says 'quorum'", PAGE, "## Limits", "A quorum decides.\n## Limits")

    def test_a_false_promise(self):
        self.notices("but Mutex::lock() does", PAGE, "## Limits", "No call throws because of the network.\n\n## Limits")

    def test_a_page_without_its_form(self):
        self.notices("does not start with an example", PAGE, "# Lock\n", "# Lock\n" + "word " * 80)
        self.notices("does not end with its limits", PAGE, "## Limits", "## Limits\n## More")
        self.notices("is not in the index", "docs/README.md", "guide/lock.md", "guide/connect.md")

    def test_a_page_that_the_index_of_the_internals_lacks(self):
        self.notices("wills.md is not in", manual.INTERNALS_INDEX, "(wills.md)", "(core.md)")

    def test_history(self):
        self.notices("speaks of an earlier release", PAGE, "## Limits", "(since\n0.5)\n## Limits")

    def test_an_alert_without_a_row(self):
        self.notices("disagree on RedlockNovel", manual.ALERTS, "RedlockNodeDown", "RedlockNovel")

    def test_names_for_developers(self):
        for name in ("a76b7b8", "--seed 5", "R12", "Late.a_set_is_undone"):
            self.notices(f"'{name}' belongs in docs/internals", PAGE, "## Limits", f"`{name}`\n## Limits")

    def test_a_name_that_the_reference_lacks(self):
        for header, old, new in (("options.hpp", "bool io_thread = false;", "bool novel = false;"),
                                 ("options.hpp", "at_least{0};", "novel{0};"),
                                 ("check.hpp", "        evicts, ", "        novel, "),
                                 ("events.hpp", "void on_lost(", "void on_novel(")):
            self.notices("novel", "include/redlock/" + header, old, new)

    def test_who_reads_the_variables_is_not_said_exactly_once(self):
        for path in PAGE, "README.md", manual.VARIABLES_PAGE:
            self.notices(f"{path} repeats which", path, "## Limits", "The plain constructor reads none.\n## Limits")
        self.notices("connect.md does not say", manual.VARIABLES_PAGE, "reads no variable", "is short")

    def test_a_path_that_leads_nowhere(self):
        self.notices("there is no docs/gone.md", "tools/command/redlock.1", "docs/reference/command.md", "docs/gone.md")


if __name__ == "__main__":
    unittest.main()
