# Provisions the Prometheus data source. Set PROMETHEUS_URL in Grafana's environment.
apiVersion: 1
datasources:
  - name: Prometheus
    uid: prometheus
    type: prometheus
    access: proxy
    url: ${PROMETHEUS_URL}
    isDefault: true
    jsonData:
      httpMethod: POST
      # The scrape interval in deploy/prometheus/prometheus.yml. Grafana derives $__rate_interval
      # from it.
      timeInterval: 5s
