#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Turns the recipes in packaging/, which build a checkout, into recipes that download a release's archive.

It writes OUT/vcpkg/ports/redlock and OUT/conan/recipes/redlock, laid out as in the two registries.
"""

import argparse
import hashlib
import json
import re
import shutil
import sys
from dataclasses import dataclass
from pathlib import Path

from single_header import version_of

ROOT = Path(__file__).resolve().parents[1]
CHECKOUT_BLOCK = r"(?ms)^ *# checkout \{\n.*?^ *# \}\n"
# Conan Center allows version ranges only for a list of packages. OpenSSL is on it, and hiredis is not.
CONAN_HIREDIS = "hiredis/1.5.1"


@dataclass
class Release:
    version: str
    homepage: str
    archive_url: str
    archive: bytes


def replace(path: Path, pattern: str, new: str) -> None:
    text, count = re.subn(pattern, lambda _: new, path.read_text(encoding="utf-8"))
    if count != 1:
        raise ValueError(f"{path.name} matches {pattern} {count} times, not once")
    path.write_text(text, encoding="utf-8")


def write_port(release: Release, port: Path) -> None:
    shutil.copytree(ROOT / "packaging/vcpkg/ports/redlock", port)
    url = release.archive_url
    for before in ("/v", "/redlock-"):
        url = re.sub(rf"{re.escape(before + release.version)}(?=/|\.tar\.gz$)", before + "${VERSION}", url)
    replace(port / "portfile.cmake", CHECKOUT_BLOCK, f"""\
vcpkg_download_distfile(
  ARCHIVE
  URLS "{url}"
  FILENAME "redlock-${{VERSION}}.tar.gz"
  SHA512 {hashlib.sha512(release.archive).hexdigest()})
vcpkg_extract_source_archive(SOURCE_PATH ARCHIVE "${{ARCHIVE}}")
""")
    # `vcpkg format-manifest` puts the homepage before the licence.
    replace(port / "vcpkg.json", r'(?m)^(?=  "license")', f'  "homepage": {json.dumps(release.homepage)},\n')


def write_conan_recipe(release: Release, folder: Path) -> None:
    shutil.copytree(ROOT / "packaging/conan", folder / "all",
                    ignore=shutil.ignore_patterns("build", "CMakeUserPresets.json", "__pycache__"))
    recipe = folder / "all/conanfile.py"
    replace(recipe, CHECKOUT_BLOCK, """\
    def source(self):
        get(self, **self.conan_data["sources"][self.version], strip_root=True)
""")
    replace(recipe, r"import copy, load", "import copy, get")
    replace(recipe, r"hiredis/\[.*\]", CONAN_HIREDIS)
    replace(recipe, r"(?m)^(?=    topics = )", f"""\
    url = "https://github.com/conan-io/conan-center-index"
    homepage = {json.dumps(release.homepage)}
""")
    (folder / "config.yml").write_text(f'versions:\n  "{release.version}":\n    folder: all\n', encoding="utf-8")
    (folder / "all/conandata.yml").write_text(f"""\
sources:
  "{release.version}":
    url: {json.dumps(release.archive_url)}
    sha256: "{hashlib.sha256(release.archive).hexdigest()}"
""", encoding="utf-8")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--homepage", required=True, help="the project's URL")
    parser.add_argument("--archive", required=True, type=Path, help="the source archive")
    parser.add_argument("--archive-url", required=True, help="the URL at which the archive will be published")
    parser.add_argument("out", type=Path, metavar="OUT")
    arguments = parser.parse_args()
    try:
        release = Release(version_of(ROOT / "include"), arguments.homepage, arguments.archive_url,
                          arguments.archive.read_bytes())
        write_port(release, arguments.out / "vcpkg/ports/redlock")
        write_conan_recipe(release, arguments.out / "conan/recipes/redlock")
    except (OSError, ValueError) as error:
        sys.exit(f"recipes.py: {error}")


if __name__ == "__main__":
    main()
