apiVersion: v1
kind: Service
metadata:
  name: archive
  labels: { app.kubernetes.io/name: archiver, app.kubernetes.io/part-of: cairn }
spec:
  selector: { app.kubernetes.io/name: archiver }
  ports:
    - { name: http, port: 8000, targetPort: http }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: archiver
  labels: { app.kubernetes.io/name: archiver, app.kubernetes.io/part-of: cairn }
spec:
  serviceName: archive
  # Each pod would have its own archive, and the Service would mix their files.
  replicas: 1
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels: { app.kubernetes.io/name: archiver }
  template:
    metadata:
      labels: { app.kubernetes.io/name: archiver }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # As process 1, the script would ignore SIGTERM.
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: archiver
          image: cairn:local
          command: [sh, /etc/cairn/script/archive-channels.sh]
          env:
            - name: CAIRN_NATS_URL
              value: nats://nats-0.nats-headless:4222,nats://nats-1.nats-headless:4222,nats://nats-2.nats-headless:4222
            - { name: CAIRN_NKEY, value: /etc/cairn/keys/archiver.nk }
            - { name: CAIRN_USER, value: archiver }
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            # The archiver buffers one file, which takes up to 160 MiB.
            limits: { memory: 1Gi }
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: archive, mountPath: /archive }
            - { name: script, mountPath: /etc/cairn/script, readOnly: true }
            - { name: key, mountPath: /etc/cairn/keys, readOnly: true }
            - { name: states, mountPath: /etc/cairn/states, readOnly: true }
        # A separate container, because the orderers need the existing files even if archiving fails.
        - name: server
          image: cairn:local
          args: [archive, --to=/archive, "--serve=0.0.0.0:8000", --hosts=archive]
          ports:
            - { name: http, containerPort: 8000 }
          readinessProbe:
            tcpSocket: { port: http }
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 512Mi }
          securityContext: *restricted
          volumeMounts:
            - { name: archive, mountPath: /archive, readOnly: true }
      volumes:
        - { name: script, configMap: { name: archiver-script } }
        # 256 is octal 0400, which is readable only by the owner.
        - { name: key, secret: { secretName: archiver-key, defaultMode: 256 } }
        # Holds a file CHANNEL.state for each channel that was recovered.
        - { name: states, configMap: { name: archiver-states, optional: true } }
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: archive }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 100Gi }
---
# The archive exposes every payload without a login. Not every network plugin enforces this policy.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: archiver
  labels: { app.kubernetes.io/name: archiver, app.kubernetes.io/part-of: cairn }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: archiver }
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: http, protocol: TCP }]
      from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: orderer }
