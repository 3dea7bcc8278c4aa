#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests how docs/internals/architecture.py turns includes into a picture."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "docs" / "internals"))
import architecture  # noqa: E402

INCLUDES = {
    "public.hpp": ["impl/public.hpp", "options.hpp"],
    "impl/public.hpp": ["public.hpp", "upper/a.hpp"],
    "upper/a.hpp": ["lower/b.hpp", "options.hpp"],
    "lower/b.hpp": ["options.hpp"],
    "options.hpp": [],
}


def arrows(includes):
    return architecture.reduced(architecture.arrows_of(includes, architecture.folders_of(includes)))


class Architecture(unittest.TestCase):
    def test_a_top_level_header_is_a_vocabulary_type_if_a_folder_includes_it(self):
        folders = architecture.folders_of(INCLUDES)
        self.assertEqual((folders["public.hpp"], folders["options.hpp"]), (architecture.PUBLIC, architecture.TYPES))

    def test_an_arrow_that_follows_from_others_is_left_out(self):
        self.assertEqual(arrows(INCLUDES), {
            architecture.PUBLIC: ["impl/"], "impl/": ["upper/"], "upper/": ["lower/"],
            "lower/": [architecture.TYPES], architecture.TYPES: []})

    def test_folders_that_include_each_other_are_an_error(self):
        with self.assertRaisesRegex(architecture.Wrong, "include each other: .*lower/"):
            arrows({**INCLUDES, "lower/b.hpp": ["upper/a.hpp"]})

    def test_an_include_of_a_missing_header_is_an_error(self):
        with self.assertRaisesRegex(architecture.Wrong, "which does not exist"):
            arrows({**INCLUDES, "lower/b.hpp": ["gone.hpp"]})

    def test_the_picture_shows_new_folders_and_arrows_but_no_headers(self):
        def drawn(includes):
            return architecture.draw(arrows(includes))
        self.assertEqual(drawn(INCLUDES), drawn({**INCLUDES, "lower/c.hpp": ["options.hpp"]}))
        more = {**INCLUDES, "other/c.hpp": ["lower/b.hpp"]}
        self.assertIn("other/", drawn(more))
        self.assertNotEqual(drawn(more), drawn({**more, "other/c.hpp": ["upper/a.hpp"]}))


if __name__ == "__main__":
    unittest.main()
