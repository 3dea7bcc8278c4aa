# SPDX-License-Identifier: Apache-2.0
# What docker compose --profile metrics starts Prometheus with: it watches the example metrics on this machine.
global:
  scrape_interval: 5s
rule_files: [rules.yml]
scrape_configs:
  - job_name: redlock
    static_configs:
      - targets: [host.docker.internal:9469]
