#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests how docs/internals/architecture.py turns includes into a picture."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "docs" / "internals"))
import architecture  # noqa: E402

INCLUDES = {
    "public.hpp": ["detail/api/public.hpp", "options.hpp"],
    "detail/api/public.hpp": ["public.hpp", "detail/upper/a.hpp"],
    "detail/upper/a.hpp": ["detail/lower/b.hpp", "options.hpp"],
    "detail/lower/b.hpp": ["options.hpp"],
    "options.hpp": [],
}


def arrows(includes):
    return architecture.reduced(architecture.arrows_of(includes, architecture.folders_of(includes)))


class Architecture(unittest.TestCase):
    def test_a_top_level_header_is_a_vocabulary_type_if_a_folder_includes_it(self):
        folders = architecture.folders_of(INCLUDES)
        self.assertEqual((folders["public.hpp"], folders["options.hpp"]), (architecture.PUBLIC, architecture.TYPES))

    def test_a_public_header_that_the_base_includes_is_part_of_it(self):
        more = {**INCLUDES, "options.hpp": ["detail/base/d.hpp"], "detail/base/d.hpp": ["version.hpp"],
                "version.hpp": []}
        self.assertEqual(arrows(more)[architecture.TYPES], ["base/"])

    def test_an_arrow_that_follows_from_others_is_left_out(self):
        self.assertEqual(arrows(INCLUDES), {
            architecture.PUBLIC: ["api/"], "api/": ["upper/"], "upper/": ["lower/"],
            "lower/": [architecture.TYPES], architecture.TYPES: []})

    def test_folders_that_include_each_other_are_an_error(self):
        with self.assertRaisesRegex(architecture.Wrong, "include each other: .*lower/"):
            arrows({**INCLUDES, "detail/lower/b.hpp": ["detail/upper/a.hpp"]})

    def test_an_include_of_a_missing_header_is_an_error(self):
        with self.assertRaisesRegex(architecture.Wrong, "which does not exist"):
            arrows({**INCLUDES, "detail/lower/b.hpp": ["gone.hpp"]})

    def test_the_picture_shows_new_folders_and_arrows_but_no_headers(self):
        def drawn(includes):
            return architecture.draw(arrows(includes))
        self.assertEqual(drawn(INCLUDES), drawn({**INCLUDES, "detail/lower/c.hpp": ["options.hpp"]}))
        more = {**INCLUDES, "detail/other/c.hpp": ["detail/lower/b.hpp"]}
        self.assertIn("other/", drawn(more))
        self.assertNotEqual(drawn(more), drawn({**more, "detail/other/c.hpp": ["detail/upper/a.hpp"]}))


if __name__ == "__main__":
    unittest.main()
