# Loads the dashboards from a directory that only Cairn uses. It is outside /etc/grafana/dashboards,
# because another product's provider would also read the subdirectories of that path.
#
# Install either this file or dashboards/cairn.yaml. Both providers have the same name and folder, so
# Grafana keeps the dashboards when one replaces the other.
apiVersion: 1
providers:
  - name: Cairn
    folder: Cairn
    type: file
    allowUiUpdates: false
    options:
      path: /etc/grafana/cairn-dashboards
