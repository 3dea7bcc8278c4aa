# SPDX-License-Identifier: Apache-2.0
# Tells Grafana where to find dashboard.json.
apiVersion: 1
providers:
  - name: redlock
    options:
      path: /dashboards
