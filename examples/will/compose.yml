# SPDX-License-Identifier: Apache-2.0
# Runs examples/will.cpp beside a watcher. Build an image that has it as `orders`, and the command `redlock`
# (docs/start/install.md), so that both run as the same user. If the nodes need a password,
# add it to the common variables.
x-common: &common
  image: orders
  restart: always
  environment:
    REDLOCK_NODES: redis://10.0.0.1,redis://10.0.0.2,redis://10.0.0.3
  volumes:
    - wills:/wills

services:
  orders:
    <<: *common
    command: orders /wills
    depends_on: [watcher] # so that the watcher is stopped last
  watcher:
    <<: *common
    command: redlock wills --watch /wills

volumes:
  wills: # it keeps its files while either container runs
    driver_opts: { type: tmpfs, device: tmpfs }
