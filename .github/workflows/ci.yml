# SPDX-License-Identifier: Apache-2.0
# Runs the gate for each change, and all checks and the search each night or on request.
name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        container: ["debian:12", "debian:13", "ubuntu:26.04"] # earlier releases of Ubuntu have no clang 22
    name: ${{ matrix.container }}
    runs-on: ubuntu-24.04
    container: ${{ matrix.container }}
    timeout-minutes: ${{ (github.event_name == 'push' || github.event_name == 'pull_request') && 90 || 300 }}
    steps:
      # Without git the checkout is a tarball, which has no history.
      - run: |
          apt-get update -q
          apt-get install -q -y --no-install-recommends bzip2 ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # tests/compat builds the last release, and clang-tidy reads only newer tests
      # With it, .ci/run gets GCC 16 and CMake 4.4 if apt lacks them, and --all gets other servers and compilers.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: .ci/run
      - if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: .ci/run --all

  # The jobs above skip this part: it needs root, and namespaces that their containers may not create.
  network:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: sudo env "PATH=$PATH" .ci/run --leg network
      - run: test ! -s build/skipped

  # If it fails, add the lines of its artifact to tests/findings.txt.
  search:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    container: debian:13 # which has clang 22
    timeout-minutes: 150
    steps:
      - run: |
          apt-get update -q
          apt-get install -q -y --no-install-recommends bzip2 ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/run --search
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: findings
          path: tests/findings.txt

  # The suites that start servers need Linux. This runs the others, and the README's program on a real server.
  macos:
    runs-on: macos-26
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - run: brew install asio cmake googletest hiredis llvm@22 ninja openssl@3 redis
      - run: >-
          cmake -B build -G Ninja -DCMAKE_BUILD_TYPE=Debug -DCMAKE_PREFIX_PATH="$(brew --prefix)"
          -DCMAKE_C_COMPILER="$(brew --prefix llvm@22)/bin/clang" -DCMAKE_CXX_COMPILER="$(brew --prefix llvm@22)/bin/clang++"
          -DREDLOCK_TLS=ON -DREDLOCK_BUILD_COMPILED=ON -DREDLOCK_UNITY=ON -DREDLOCK_BUILD_BENCH=OFF
      - run: cmake --build build --target redlock_header_tests redlock_unit_tests example_testing_googletest example_hello
      - run: ctest --test-dir build -j 3 --no-tests=error --output-on-failure -R '^(unit[.]|examples.testing.googletest$)' -LE '^long$'
      - run: |
          redis-server --bind 127.0.0.1 --save '' --daemonize yes
          until redis-cli ping; do sleep 0.1; done
          REDLOCK_NODES=redis://127.0.0.1:6379 REDLOCK_QUARANTINE=0 build/examples/hello
        timeout-minutes: 1
