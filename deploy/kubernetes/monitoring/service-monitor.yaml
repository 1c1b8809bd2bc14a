apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: cairn
  labels: { app.kubernetes.io/name: orderer }
spec:
  selector:
    matchLabels: { app.kubernetes.io/name: orderer, app.kubernetes.io/component: operations }
  endpoints:
    - port: operations
      interval: 5s
      scrapeTimeout: 5s
      relabelings:
        # Dashboards and alerts use the orderer's name: pod orderer-1 becomes orderer1.
        - sourceLabels: [__meta_kubernetes_pod_name]
          regex: orderer-(\d+)
          targetLabel: instance
          replacement: orderer$1
        # They identify a cluster by its job name, which must contain "cairn". Each namespace may
        # have one cluster.
        - sourceLabels: [__meta_kubernetes_namespace]
          targetLabel: job
          replacement: $1/cairn
