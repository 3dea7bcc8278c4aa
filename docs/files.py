#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Copies the files that the documents link to into the site, and prints a Doxygen page that shows each.

  files.py SITE
"""

import pathlib
import re
import shutil
import subprocess
import sys

from navigation import ROOT, name_of

LINK = re.compile(r"(?<!!)\[[^\]]*\]\((?!https?:)([^)#\s]+)")


def linked_files() -> list[pathlib.Path]:
    documents = [*ROOT.glob("*.md"), *(ROOT / "docs").rglob("*.md"), *(ROOT / "tests").rglob("README.md")]
    targets = {(path.parent / target).resolve()
               for path in documents for target in LINK.findall(path.read_text(encoding="utf-8"))}
    return sorted(path for path in targets if path.suffix != ".md" and path.is_file())


def listing(copy: pathlib.Path) -> str:
    """Returns the Doxygen command that shows a file."""
    if copy.suffix == ".1":
        formatted = copy.with_suffix(".html")
        formatted.write_bytes(subprocess.check_output(["mandoc", "-T", "html", "-O", "fragment", copy]))
        return f'@htmlinclude[block] "{formatted}"'
    return f'@{"include" if copy.suffix in (".cpp", ".hpp") else "verbinclude"} "{copy}"'


def main() -> None:
    paths = linked_files()
    items = "".join(f"- @subpage {name_of(path, 'top')}\n" for path in paths)
    print(f"/** @page linked_files Linked files\n\n{items}*/")
    for path in paths:
        name = path.relative_to(ROOT).as_posix()
        copy = pathlib.Path(sys.argv[1]).resolve() / "files" / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, copy)
        download = f'@htmlonly <a href="files/{name}" download>Download</a> @endhtmlonly'
        print(f"/** @page {name_of(path, 'top')} {name}\n\n{download}\n\n{listing(copy)}\n*/")


if __name__ == "__main__":
    main()
