# The data source of the Compose deployment. Keep its name and uid: existing volumes store them, and
# Grafana does not start if a stored uid gets a new name.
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
