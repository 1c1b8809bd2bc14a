# Provisions the Prometheus data source. Set PROMETHEUS_URL in Grafana's environment.
# It has its own name and uid and is not the default, so existing data sources are unaffected.
apiVersion: 1
datasources:
  - name: Cairn Prometheus
    uid: cairn-prometheus
    type: prometheus
    access: proxy
    url: ${PROMETHEUS_URL}
    jsonData:
      httpMethod: POST
      # The scrape interval in deploy/prometheus/prometheus.yml. Grafana derives $__rate_interval
      # from it.
      timeInterval: 5s
