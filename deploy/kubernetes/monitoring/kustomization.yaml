# For clusters that run the Prometheus operator and Grafana's dashboard sidecar. An operator
# installed with Helm (kube-prometheus-stack) reads only resources that are labeled with its release
# name, so set that name below.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - service-monitor.yaml
  - rules.yaml
  - ../../../grafana
labels:
  - pairs: { release: kube-prometheus-stack }
