# Five orderers with monitoring, for a cluster with at least five worker nodes. First generate the
# keys and configuration. Keep a copy in a safe place, because a member that loses its signing key
# must be replaced.
#
#   cairn init --dir deploy/kubernetes/overlays/production/cluster --orderers 5 --channels-dir my-channels
#   kubectl apply --kustomize deploy/kubernetes/overlays/production
#   kubectl --namespace cairn create job found-channels --from cronjob/found-channels
#
# Set your registry and version under `images`, your channels under `channels`, and your fastest
# storage class below.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: cairn
resources:
  - namespace.yaml
  - ../../base
  # Requires the Prometheus Operator. Without it, remove this line and scrape port 9100 yourself.
  - ../../monitoring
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
      - cluster/keys/orderer4.nk
      - cluster/keys/orderer4.signing.nk
      - cluster/keys/orderer5.nk
      - cluster/keys/orderer5.signing.nk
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
      - cluster/orderers/orderer4.yaml
      - cluster/orderers/orderer5.yaml
  - name: channels
    files:
      - cluster/channels/audit.yaml
      - cluster/channels/mychannel.yaml
  - name: nats-users
    files:
      - cluster/nats/users.conf
images:
  - { name: cairn, newName: registry.example.com/cairn, newTag: VERSION }
replicas:
  - { name: orderer, count: 5 }
# Two orderers never share a node, and neither do two NATS servers. Zones are only preferred, because
# a requirement would leave pods pending on nodes without a zone label. The scheduler adds up the two
# zone preferences, which together outweigh its preference for emptier nodes.
patches:
  - target: { kind: StatefulSet, name: orderer }
    patch: |-
      - { op: replace, path: /spec/template/spec/topologySpreadConstraints/0/topologyKey, value: topology.kubernetes.io/zone }
      - op: add
        path: /spec/template/spec/affinity
        value:
          podAntiAffinity:
            requiredDuringSchedulingIgnoredDuringExecution:
              - topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app.kubernetes.io/name: orderer } }
            preferredDuringSchedulingIgnoredDuringExecution:
              - weight: 100
                podAffinityTerm:
                  topologyKey: topology.kubernetes.io/zone
                  labelSelector: { matchLabels: { app.kubernetes.io/name: orderer } }
      - { op: replace, path: /spec/template/spec/containers/0/resources/requests, value: { cpu: "2", memory: 2Gi } }
      - { op: replace, path: /spec/template/spec/containers/0/resources/limits, value: { memory: 4Gi } }
      # Only one pod can mount the volume, which prevents a second orderer from opening the same
      # data. Before Kubernetes 1.32, fsGroup may not apply in this mode (docs/operations/deploy.md).
      - { op: replace, path: /spec/volumeClaimTemplates/0/spec/accessModes, value: [ReadWriteOncePod] }
      - { op: replace, path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage, value: 100Gi }
      # The class cannot change after the first apply. Without this line, the default class is used.
      # - { op: add, path: /spec/volumeClaimTemplates/0/spec/storageClassName, value: YOUR-CLASS }
  - target: { kind: StatefulSet, name: nats }
    patch: |-
      - { op: replace, path: /spec/template/spec/topologySpreadConstraints/0/topologyKey, value: topology.kubernetes.io/zone }
      - op: add
        path: /spec/template/spec/affinity
        value:
          podAntiAffinity:
            requiredDuringSchedulingIgnoredDuringExecution:
              - topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app.kubernetes.io/name: nats } }
            preferredDuringSchedulingIgnoredDuringExecution:
              - weight: 100
                podAffinityTerm:
                  topologyKey: topology.kubernetes.io/zone
                  labelSelector: { matchLabels: { app.kubernetes.io/name: nats } }
  # With the component `archiver`, this patch prunes old blocks. The archiver's volume then holds their
  # only copy, so back it up (docs/operations/backup.md).
  # - target: { kind: ConfigMap, name: archive-settings }
  #   patch: |-
  #     - { op: add, path: /data/CAIRN_KEEP, value: 30d }
  # CAIRN_MEMBERS lists the voters of new channels. Update it whenever you change `replicas`.
  - target: { kind: CronJob, name: found-channels }
    patch: |-
      - { op: replace, path: /spec/jobTemplate/spec/template/spec/containers/0/env/0/value, value: "orderer1,orderer2,orderer3,orderer4,orderer5" }
