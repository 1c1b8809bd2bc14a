# Provides the dashboards as a ConfigMap, with the label that Grafana's sidecar looks for.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
configMapGenerator:
  - name: cairn-dashboards
    files:
      - dashboards/overview.json
      - dashboards/channel.json
      - dashboards/orderer.json
generatorOptions:
  disableNameSuffixHash: true
  labels: { grafana_dashboard: "1" }
