# SPDX-License-Identifier: Apache-2.0
# Tells Grafana where to find Prometheus.
apiVersion: 1
datasources:
  - name: Prometheus
    type: prometheus
    uid: prometheus
    url: http://prometheus:9090
    isDefault: true
