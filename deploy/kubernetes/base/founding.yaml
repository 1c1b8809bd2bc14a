# Creates the channels, including those that are defined later. The job runs only on demand and is
# idempotent:
#
#   kubectl --namespace cairn create job found-channels --from cronjob/found-channels
#
# The job cannot keep the genesis blocks, so save them afterward (docs/operations/containers.md).
#
# It is a suspended CronJob because a Job's image is immutable, which would make the next upgrade
# fail.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: found-channels
  labels: { app.kubernetes.io/name: found-channels }
spec:
  schedule: "0 0 1 1 *"
  suspend: true
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # Retry until all orderers respond.
      backoffLimit: 10
      template:
        metadata:
          labels: { app.kubernetes.io/name: found-channels }
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            runAsGroup: 1000
            fsGroup: 1000
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: found-channels
              image: cairn:local
              args:
                [channel, create, --file=/etc/cairn/channels, --skip-removed, --dir=/var/lib/cairn]
              env:
                - { name: CAIRN_MEMBERS, value: "orderer1,orderer2,orderer3" }
                - name: CAIRN_NATS_URL
                  value: nats://nats-0.nats-headless:4222,nats://nats-1.nats-headless:4222,nats://nats-2.nats-headless:4222
                - { name: CAIRN_NKEY, value: /var/lib/cairn/keys/admin.nk }
                - { name: CAIRN_INBOX_PREFIX, value: _INBOX.admin }
              resources:
                requests: { cpu: 50m, memory: 64Mi }
                limits: { memory: 256Mi }
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: channels, mountPath: /etc/cairn/channels, readOnly: true }
                # The parts of a cluster directory that the CLI needs: the administrator's login
                # key, and the administrators' public keys for each new channel.
                - { name: home, mountPath: /var/lib/cairn }
                - { name: key, mountPath: /var/lib/cairn/keys, readOnly: true }
          volumes:
            - { name: channels, configMap: { name: channels } }
            # 256 is octal 0400, which is readable only by the owner.
            - { name: key, secret: { secretName: administrator-key, defaultMode: 256 } }
            - { name: home, emptyDir: { medium: Memory, sizeLimit: 16Mi } }
