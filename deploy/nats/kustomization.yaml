# Provides the NATS configuration files that Compose uses as a ConfigMap.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
configMapGenerator:
  - name: nats-configuration
    files: [nats-server.conf, nats-password.conf]
