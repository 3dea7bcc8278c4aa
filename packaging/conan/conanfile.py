# SPDX-License-Identifier: Apache-2.0
"""Packages the header-only library for Conan 2."""

import os

from conan import ConanFile
from conan.errors import ConanInvalidConfiguration
from conan.tools.build import check_min_cppstd
from conan.tools.files import copy, load
from conan.tools.layout import basic_layout
from conan.tools.scm import Version

required_conan_version = ">=2.0"


class RedlockConan(ConanFile):
    name = "redlock"
    description = "Distributed locks over independent Redis masters, by the Redlock algorithm, with fencing tokens"
    license = "Apache-2.0"
    topics = ("redis", "distributed-lock", "fencing", "header-only")
    package_type = "header-library"
    settings = "os", "arch", "compiler", "build_type"
    options = {"with_openssl": [True, False]}
    default_options = {"with_openssl": False}
    no_copy_source = True
    # With these, the user's project builds redlock::compiled and redlock::c.
    _project_files = ("cmake/Redlock*.cmake", "src/redlock_c.cpp")

    # checkout {
    # This recipe packages the checkout that contains it: conan create packaging/conan
    # In the recipe for Conan Center, tools/recipes.py replaces this block with a download.
    @property
    def _checkout(self):
        return os.path.join(self.recipe_folder, "..", "..")

    def set_version(self):
        header = load(self, os.path.join(self._checkout, "include", "redlock", "version.hpp"))
        self.version = header.split('#define REDLOCK_VERSION "')[1].split('"')[0]

    def export_sources(self):
        for pattern in ("LICENSE", "include/*", "examples/metrics/*", *self._project_files):
            copy(self, pattern, self._checkout, os.path.join(self.export_sources_folder, "src"))
    # }

    def layout(self):
        basic_layout(self, src_folder="src")

    def requirements(self):
        self.requires("hiredis/[>=0.14.1 <2]", transitive_headers=True)
        if self.options.with_openssl:
            self.requires("openssl/[>=3 <4]", transitive_headers=True)

    def package_id(self):
        self.info.clear()

    def validate(self):
        check_min_cppstd(self, 23)
        if str(self.settings.os) not in ("Linux", "Macos", "FreeBSD"):
            raise ConanInvalidConfiguration(f"{self.ref} supports only Linux, macOS and FreeBSD")
        compiler = self.settings.compiler
        oldest = {"gcc": "16", "clang": "22"}.get(str(compiler))
        if oldest and Version(str(compiler.version)) < oldest:
            raise ConanInvalidConfiguration(f"{self.ref} needs {compiler} {oldest} or later")

    def build(self):
        pass

    def package(self):
        copy(self, "LICENSE", self.source_folder, os.path.join(self.package_folder, "licenses"))
        for pattern in ("include/*.h", "include/*.hpp", *self._project_files):
            copy(self, pattern, self.source_folder, self.package_folder)
        metrics = os.path.join(self.source_folder, "examples", "metrics")
        for name in ("rules.yml", "dashboard.json"):
            copy(self, name, metrics, os.path.join(self.package_folder, "res"))

    def package_info(self):
        self.cpp_info.set_property("cmake_file_name", "redlock")
        # Conan always names the sum of the components. That name must differ from theirs.
        self.cpp_info.set_property("cmake_target_name", "redlock::all_unofficial")
        self.cpp_info.set_property("pkg_config_name", "redlock-all-unofficial")
        # This file creates redlock::compiled and redlock::c, which the user's project builds.
        self.cpp_info.set_property("cmake_build_modules", [os.path.join("cmake", "RedlockCompiled.cmake")])
        core = self._component("core", "redlock::redlock", "redlock", ["hiredis::hiredis"])
        core.system_libs = ["pthread"]
        if self.options.with_openssl:
            self._component("tls", "redlock::tls", "redlock-tls", ["core", "openssl::openssl"])

    def _component(self, name, cmake_target, pkg_config_name, requires):
        component = self.cpp_info.components[name]
        component.set_property("cmake_target_name", cmake_target)
        component.set_property("pkg_config_name", pkg_config_name)
        component.requires = requires
        component.bindirs = []
        component.libdirs = []
        return component
