# SPDX-License-Identifier: Apache-2.0
# Five independent Redis masters for trying the library out: no replication, no cluster. They listen on
# 127.0.0.1 only, on the ports 6379 to 6383. Each fsyncs every write, so that a restart forgets no lock, and
# refuses writes rather than evict one. These options erase the data of an existing container, so follow
# docs/operate/nodes.md there.
#
#   docker compose up --detach --wait
#   REDIS_IMAGE=valkey/valkey:9 docker compose up --detach --wait
#
# After each start of the nodes, the first lock waits out a quarantine of 30 s. These nodes forget nothing, so
# programs that use them can turn it off:
#
#   export REDLOCK_QUARANTINE=0
name: redlock

x-node: &node
  image: ${REDIS_IMAGE:-redis:8}
  # Give only options: the image prepends its own server, redis-server or valkey-server.
  command:
    - --appendonly
    - "yes"
    - --appendfsync
    - always
    - --save
    - ""
    - --maxmemory
    - 256mb
    - --maxmemory-policy
    - noeviction
  healthcheck:
    test: ["CMD-SHELL", "{ redis-cli ping || valkey-cli ping; } 2>/dev/null | grep -q PONG"]
    interval: 1s
    timeout: 1s
    retries: 30

services:
  node1:
    <<: *node
    ports: ["127.0.0.1:6379:6379"]
    volumes: ["node1:/data"]
  node2:
    <<: *node
    ports: ["127.0.0.1:6380:6379"]
    volumes: ["node2:/data"]
  node3:
    <<: *node
    ports: ["127.0.0.1:6381:6379"]
    volumes: ["node3:/data"]
  node4:
    <<: *node
    ports: ["127.0.0.1:6382:6379"]
    volumes: ["node4:/data"]
  node5:
    <<: *node
    ports: ["127.0.0.1:6383:6379"]
    volumes: ["node5:/data"]

  # To see the metrics of examples/metrics, which runs on this machine:
  #   build/examples/metrics URI,URI,... 0.0.0.0:9469
  #   docker compose --profile metrics up --detach, then http://127.0.0.1:3000
  prometheus:
    image: prom/prometheus:v3.17.0
    profiles: [metrics]
    ports: ["127.0.0.1:9090:9090"]
    extra_hosts: ["host.docker.internal:host-gateway"]
    volumes:
      - ./examples/metrics/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./examples/metrics/rules.yml:/etc/prometheus/rules.yml:ro
  grafana:
    image: grafana/grafana:13.3.1
    profiles: [metrics]
    ports: ["127.0.0.1:3000:3000"]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
    volumes:
      - ./examples/metrics/grafana.yml:/etc/grafana/provisioning/datasources/redlock.yml:ro
      - ./examples/metrics/dashboards.yml:/etc/grafana/provisioning/dashboards/redlock.yml:ro
      - ./examples/metrics/dashboard.json:/dashboards/redlock.json:ro

volumes:
  node1:
  node2:
  node3:
  node4:
  node5:
