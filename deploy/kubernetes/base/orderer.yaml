# The orderers. Pod orderer-1 is the channel member orderer1, and so on. Requires Kubernetes 1.28 or
# later for the pod index label and for ordinals that start at 1.
apiVersion: v1
kind: Service
metadata:
  name: cairn
  labels: { app.kubernetes.io/name: orderer }
spec:
  selector: { app.kubernetes.io/name: orderer }
  # Every orderer's REST API serves every channel. Pods that are not ready receive no traffic.
  ports:
    - { name: http, port: 80, targetPort: http }
---
apiVersion: v1
kind: Service
metadata:
  name: orderer
  labels: { app.kubernetes.io/name: orderer, app.kubernetes.io/component: operations }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: orderer }
  ports:
    - { name: http, port: 8080, targetPort: http }
    - { name: operations, port: 9100, targetPort: operations }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orderer
  labels: { app.kubernetes.io/name: orderer }
spec:
  serviceName: orderer
  replicas: 3
  ordinals: { start: 1 }
  # Pods start in parallel, because they need a quorum to elect a leader. With this policy, a
  # rolling update could delete a pod while a lower-numbered one is down, and lose the quorum. Pods
  # are therefore updated by eviction, which the disruption budget below limits to one at a time
  # (docs/operations/deploy.md).
  podManagementPolicy: Parallel
  updateStrategy: { type: OnDelete }
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels: { app.kubernetes.io/name: orderer }
  template:
    metadata:
      labels: { app.kubernetes.io/name: orderer }
    spec:
      automountServiceAccountToken: false
      # Otherwise, a service named cairn-http would set CAIRN_HTTP_PORT in every pod.
      enableServiceLinks: false
      # An orderer with a stalled disk ends itself with SIGKILL, which Linux ignores for process 1.
      shareProcessNamespace: true
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: orderer }
      containers:
        - name: orderer
          image: cairn:local
          args: [orderer, --config, /etc/cairn/orderers/$(CAIRN_NAME).yaml]
          env: &env
            - name: POD_NUMBER
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
            - { name: CAIRN_NAME, value: orderer$(POD_NUMBER) }
            # Empty, and therefore ignored, unless the pod has the zone label of its node
            # (docs/operations/sites.md).
            - name: CAIRN_SITE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
            - name: CAIRN_NATS_SERVERS
              value: nats://nats-0.nats-headless:4222,nats://nats-1.nats-headless:4222,nats://nats-2.nats-headless:4222
            - { name: CAIRN_DIRECTORY, value: /var/lib/cairn }
            - { name: CAIRN_KEYS_LOGIN_SEED_FILE, value: /etc/cairn/keys/login.nk }
            - { name: CAIRN_KEYS_SIGNING_SEED_FILE, value: /etc/cairn/keys/signing.nk }
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            # The short and fully qualified names of the two services and the pods. Probes and
            # Prometheus connect by IP address. Add the host name of your Ingress or load balancer
            # here, or in the component `https`.
            - name: CAIRN_HOSTS
              value: cairn,cairn.$(POD_NAMESPACE),*.orderer,*.orderer.$(POD_NAMESPACE),*.svc,*.svc.cluster.local
            - { name: CAIRN_HTTP_HOST, value: 0.0.0.0 }
            - { name: CAIRN_HTTP_PORT, value: "8080" }
            - { name: CAIRN_OPERATIONS_HOST, value: 0.0.0.0 }
            - { name: CAIRN_OPERATIONS_PORT, value: "9100" }
            - { name: CAIRN_LOG_FILE, value: "-" }
          ports:
            - { name: http, containerPort: 8080 }
            - { name: operations, containerPort: 9100 }
          # /livez answers while the orderer checks its data file or waits for other members, so these probes do not
          # depend on the size of the data. An orderer that stops answering is restarted.
          startupProbe:
            httpGet: { path: /livez, port: operations }
            periodSeconds: 2
            failureThreshold: 90
          livenessProbe:
            httpGet: { path: /livez, port: operations }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # An orderer becomes ready once it has caught up in all channels, so a rolling update
          # waits for it. After that it stays ready even if a channel has no leader, because it can
          # still serve blocks.
          readinessProbe:
            httpGet: { path: /healthz, port: operations }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            requests: { cpu: 250m, memory: 256Mi }
            limits: { memory: 2Gi }
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts: &mounts
            - { name: data, mountPath: /var/lib/cairn }
            - { name: configuration, mountPath: /etc/cairn/orderers, readOnly: true }
            # The Secret holds the seeds of all orderers, but each container mounts only its own
            # two.
            - name: keys
              mountPath: /etc/cairn/keys/login.nk
              subPathExpr: $(CAIRN_NAME).nk
              readOnly: true
            - name: keys
              mountPath: /etc/cairn/keys/signing.nk
              subPathExpr: $(CAIRN_NAME).signing.nk
              readOnly: true
            - { name: tmp, mountPath: /tmp }
            - { name: maintenance, mountPath: /etc/cairn/maintenance, readOnly: true }
      # A StatefulSet cannot stop one pod. While the ConfigMap `maintenance` lists the orderer, its pod
      # waits here, so that commands can open its data (docs/operations/containers.md).
      initContainers:
        - name: maintenance
          image: cairn:local
          command: [sh, -c, 'while [ -e "/etc/cairn/maintenance/$CAIRN_NAME" ]; do sleep 1; done']
          env: *env
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 2Gi }
          securityContext: *restricted
          volumeMounts: *mounts
      volumes:
        - { name: configuration, configMap: { name: orderer-configuration } }
        # 256 is octal 0400, which is readable only by the owner.
        - { name: keys, secret: { secretName: orderer-keys, defaultMode: 256 } }
        - { name: tmp, emptyDir: { medium: Memory, sizeLimit: 16Mi } }
        - { name: maintenance, configMap: { name: maintenance, optional: true } }
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
---
# Evict only one pod at a time. The quorum is two of three orderers, or three of five.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orderer
  labels: { app.kubernetes.io/name: orderer }
spec:
  maxUnavailable: 1
  # By default, no pod can be evicted while two are not ready, not even to fix their configuration.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app.kubernetes.io/name: orderer }
