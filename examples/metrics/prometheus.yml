# SPDX-License-Identifier: Apache-2.0
# The Prometheus configuration for docker compose --profile metrics. It scrapes examples/metrics on this
# machine.
global:
  scrape_interval: 5s
rule_files: [rules.yml]
scrape_configs:
  - job_name: redlock
    static_configs:
      - targets: [host.docker.internal:9469]
