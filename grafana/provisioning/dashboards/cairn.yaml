# Loads the dashboards from the mounted grafana/dashboards directory of this repository.
apiVersion: 1
providers:
  - name: Cairn
    folder: Cairn
    type: file
    allowUiUpdates: false
    options:
      path: /etc/grafana/dashboards
