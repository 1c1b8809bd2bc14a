# Archives every channel to one volume, and serves that archive to the orderers. Create the Secret
# `archiver-key` first (docs/reference/containers.md). Set the volume's size and storage class in
# archiver.yaml before you first apply the overlay.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - archiver.yaml
configMapGenerator:
  - name: archiver-script
    files: [archive-channels.sh]
  # These settings override `archive` and `keep` in the orderers' files.
  - name: archive-settings
    literals:
      # Append the URL of a second archive after a comma.
      - CAIRN_ARCHIVE=http://archive:8000
      # Enable this line to prune old blocks. The volume then holds their only copy, so back it up
      # (docs/operations/backup.md).
      # - CAIRN_KEEP=30d
patches:
  - target: { kind: StatefulSet, name: orderer }
    patch: |-
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: { name: orderer }
      spec:
        template:
          spec:
            containers:
              - name: orderer
                envFrom: [{ configMapRef: { name: archive-settings } }]
