# SPDX-License-Identifier: Apache-2.0
# Runs examples/will.cpp beside a watcher. The image has both programs, so they run as the same user.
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
    command: sh -c 'exec orders "$$REDLOCK_NODES" /wills'
    depends_on: [watcher] # so that the watcher is stopped last
  watcher:
    <<: *common
    command: redlock wills --watch /wills

volumes:
  wills:
    driver_opts: { type: tmpfs, device: tmpfs }
