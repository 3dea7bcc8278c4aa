# SPDX-License-Identifier: Apache-2.0
name: Bug
description: The library or the redlock command does not do what its documents say.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >-
        Report a vulnerability privately, as SECURITY.md describes. Remove passwords, keys and hand-over texts from
        everything that you paste.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include the whole error message.
    validations:
      required: true
  - type: textarea
    id: program
    attributes:
      label: How to reproduce it
      description: A small program or command, with its options.
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: redlock, the compiler, hiredis and the operating system.
    validations:
      required: true
  - type: textarea
    id: nodes
    attributes:
      label: Nodes
      description: Their number, the server and its version, and whether you use TLS, Sentinel, Cluster or a proxy.
    validations:
      required: true
  - type: textarea
    id: check
    attributes:
      label: Output of `redlock check` or `check()`, and the log from `log_to()`
      render: text
