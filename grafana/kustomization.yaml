# Provides the dashboards as ConfigMaps, with the label that Grafana's sidecar looks for. The sidecar
# writes the keys of all ConfigMaps into one directory, so every key starts with "cairn-". Never rename
# a ConfigMap: `kubectl apply` would leave the old one behind, and Grafana would find duplicate uids.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
configMapGenerator:
  - name: cairn-dashboards
    files:
      - cairn-overview.json=dashboards/overview.json
      - cairn-orderer.json=dashboards/orderer.json
      - cairn-runbooks.json=dashboards/runbooks.json
  # Client-side apply cannot handle more than 256 KiB in one ConfigMap.
  - name: cairn-channel-dashboard
    files:
      - cairn-channel.json=dashboards/channel.json
generatorOptions:
  disableNameSuffixHash: true
  labels: { grafana_dashboard: "1" }
  # Flux's post-build substitution would replace Grafana's variables, which have the same syntax.
  annotations: { kustomize.toolkit.fluxcd.io/substitute: disabled }
