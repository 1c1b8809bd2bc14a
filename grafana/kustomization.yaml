# Provides the dashboards as ConfigMaps, with the label that Grafana's sidecar looks for.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
configMapGenerator:
  - name: cairn-dashboards
    files:
      - dashboards/overview.json
      - dashboards/orderer.json
      - dashboards/runbooks.json
  # Client-side apply cannot handle more than 256 KiB in one ConfigMap.
  - name: cairn-channel-dashboard
    files:
      - dashboards/channel.json
generatorOptions:
  disableNameSuffixHash: true
  labels: { grafana_dashboard: "1" }
