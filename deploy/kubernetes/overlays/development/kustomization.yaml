# Three orderers for a small cluster. First generate the keys and configuration in this directory:
#
#   cairn init --dir deploy/kubernetes/overlays/development/cluster --orderers 3
#   kubectl apply --kustomize deploy/kubernetes/overlays/development
#   kubectl --namespace cairn-development create job found-channels --from cronjob/found-channels
#
# `cluster/` contains secrets and is ignored by git.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: cairn-development
resources:
  - namespace.yaml
  - ../../base
# Optional features. Each needs a Secret first (docs/reference/containers.md).
components:
  # - ../../components/https
  # - ../../components/archiver
secretGenerator:
  - name: orderer-keys
    files:
      - cluster/keys/orderer1.nk
      - cluster/keys/orderer1.signing.nk
      - cluster/keys/orderer2.nk
      - cluster/keys/orderer2.signing.nk
      - cluster/keys/orderer3.nk
      - cluster/keys/orderer3.signing.nk
  - name: administrator-key
    files:
      - cluster/keys/admin.nk
      - cluster/keys/administrators.pub
  - name: nats-routes
    files:
      - cluster/nats/route.password
configMapGenerator:
  - name: orderer-configuration
    files:
      - cluster/orderers/orderer1.yaml
      - cluster/orderers/orderer2.yaml
      - cluster/orderers/orderer3.yaml
  - name: channels
    files:
      - cluster/channels/audit.yaml
      - cluster/channels/mychannel.yaml
  - name: nats-users
    files:
      - cluster/nats/users.conf
images:
  - { name: cairn, newName: cairn, newTag: local }
replicas:
  - { name: orderer, count: 3 }
patches:
  - target: { kind: StatefulSet, name: orderer }
    patch: |-
      - { op: replace, path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage, value: 1Gi }
      - { op: replace, path: /spec/template/spec/containers/0/resources/requests, value: { cpu: 50m, memory: 128Mi } }
  # CAIRN_MEMBERS lists the voters of new channels. Update it whenever you change `replicas`.
  - target: { kind: CronJob, name: found-channels }
    patch: |-
      - { op: replace, path: /spec/jobTemplate/spec/template/spec/containers/0/env/0/value, value: "orderer1,orderer2,orderer3" }
