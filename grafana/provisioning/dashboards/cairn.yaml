# Loads the dashboards in a Grafana that serves only Cairn, such as the one in deploy/compose. In a
# shared Grafana, use ../cairn-dashboards.yaml instead, because other providers often read this path.
#
# Installations mount this file or its whole directory. Changing the path would remove their
# dashboards, and a second provider in this directory would duplicate them.
apiVersion: 1
providers:
  - name: Cairn
    folder: Cairn
    type: file
    allowUiUpdates: false
    options:
      path: /etc/grafana/dashboards
