# SPDX-License-Identifier: Apache-2.0
name: Feature request
description: The library lacks something that you need.
labels: [enhancement]
body:
  - type: textarea
    id: goal
    attributes:
      label: What do you want to do?
      description: Describe the task, and how you solve it today.
    validations:
      required: true
  - type: textarea
    id: proposal
    attributes:
      label: The code that you would like to write
      render: cpp
