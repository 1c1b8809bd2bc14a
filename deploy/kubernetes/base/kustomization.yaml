# The orderers and NATS servers, without cluster-specific keys, channels, replica counts or sizes.
# An overlay generates the ConfigMaps `orderer-configuration`, `channels` and `nats-users`, and the
# Secrets `orderer-keys`, `administrator-key` and `nats-routes` (see ../overlays).
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../nats
  - nats.yaml
  - orderer.yaml
  - founding.yaml
labels:
  - pairs: { app.kubernetes.io/part-of: cairn }
