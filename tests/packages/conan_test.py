#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the Conan recipe against a stub of Conan, and compiles a program with the package."""

import collections
import fnmatch
import importlib.util
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import types

ROOT = pathlib.Path(__file__).resolve().parents[2]
RECIPE = ROOT / "packaging" / "conan" / "conanfile.py"


def copy(_, pattern, src, dst):
    """Mimics conan.tools.files.copy, which matches the pattern against the whole path below src."""
    src, dst = pathlib.Path(src).resolve(), pathlib.Path(dst)
    copied = []
    for path in sorted(src.rglob("*")):
        name = path.relative_to(src).as_posix()
        if path.is_file() and fnmatch.fnmatch(name, pattern):
            (dst / name).parent.mkdir(parents=True, exist_ok=True)
            copied.append(shutil.copy(path, dst / name))
    return copied


class ConanFile:
    """The recipe's base class."""


class Recorder:
    """Records the values that are set on it."""

    def __init__(self):
        self.properties = {}

    def set_property(self, name, value):
        self.properties[name] = value

    def clear(self):
        self.properties.clear()


def stand_in():
    def module(name, **members):
        made = types.ModuleType(name)
        made.__dict__.update(members)
        sys.modules[name] = made

    wanted = []
    module("conan", ConanFile=ConanFile)
    module("conan.tools")
    module("conan.tools.build", check_min_cppstd=lambda _, standard: wanted.append(standard))
    module("conan.errors", ConanInvalidConfiguration=ValueError)
    module("conan.tools.layout", basic_layout=lambda _, src_folder: None)
    module("conan.tools.scm", Version=str)
    module("conan.tools.files", copy=copy, load=lambda _, path: pathlib.Path(path).read_text(encoding="utf-8"))
    return wanted


def accepts(package, system):
    package.settings = types.SimpleNamespace(os=system, compiler="another")
    try:
        package.validate()
    except ValueError:
        return False
    return True


def main():
    standards = stand_in()
    spec = importlib.util.spec_from_file_location("recipe", RECIPE)
    recipe = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(recipe)
    package = recipe.RedlockConan()
    requirements = []
    package.requires = lambda reference, **_: requirements.append(reference)
    package.cpp_info, package.info = Recorder(), Recorder()
    package.cpp_info.components = collections.defaultdict(Recorder)
    package.options = types.SimpleNamespace(**package.default_options)
    package.settings = types.SimpleNamespace(os="Linux", compiler="another")
    package.recipe_folder = str(RECIPE.parent)
    with tempfile.TemporaryDirectory() as folder:
        package.export_sources_folder, package.source_folder = folder, folder + "/src"
        package.package_folder = folder + "/package"
        for step in ("set_version", "export_sources", "layout", "requirements", "validate", "package", "package_id", "package_info"):
            getattr(package, step)()
        header = (ROOT / "include/redlock/version.hpp").read_text(encoding="utf-8")
        assert package.version == re.search(r'REDLOCK_VERSION "(.*)"', header)[1]
        assert standards == [23] and requirements[0].startswith("hiredis/")
        assert package.cpp_info.components["core"].properties["cmake_target_name"] == "redlock::redlock"
        assert (pathlib.Path(package.package_folder) / "licenses" / "LICENSE").is_file()
        assert {path.name for path in pathlib.Path(package.package_folder).glob("res/*")} == {"rules.yml", "dashboard.json"}
        assert (pathlib.Path(package.package_folder) / package.cpp_info.properties["cmake_build_modules"][0]).is_file()
        for name in ("include/redlock/c.h", "src/redlock_c.cpp"):
            assert (pathlib.Path(package.package_folder) / name).is_file(), name
        program = folder + "/example"
        subprocess.run(["g++", "-std=c++23", f"-I{package.package_folder}/include", str(RECIPE.parent / "test_package/example.cpp"),
                        "-lhiredis", "-pthread", "-o", program], check=True)
        subprocess.run([program], check=True)
    package.ref = "redlock"
    assert accepts(package, "Macos") and accepts(package, "FreeBSD") and not accepts(package, "Windows")


if __name__ == "__main__":
    main()
