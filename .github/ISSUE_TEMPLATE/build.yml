# SPDX-License-Identifier: Apache-2.0
name: Build problem
description: The library does not install, compile or link.
body:
  - type: dropdown
    id: source
    attributes:
      label: How do you get the library?
      options:
        - cmake --install
        - add_subdirectory or FetchContent
        - The single header
        - vcpkg
        - Conan
        - Debian package
        - Another way
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: redlock, the compiler and its -std, CMake, hiredis and the operating system. See docs/reference/support.md.
    validations:
      required: true
  - type: textarea
    id: output
    attributes:
      label: The commands and their first error
      render: text
    validations:
      required: true
