# Three NATS servers, modeled on the official Helm chart. Their routes require a password.
apiVersion: v1
kind: Service
metadata:
  name: nats
  labels: { app.kubernetes.io/name: nats }
spec:
  selector: { app.kubernetes.io/name: nats }
  ports:
    - { name: client, port: 4222, targetPort: client }
---
apiVersion: v1
kind: Service
metadata:
  name: nats-headless
  labels: { app.kubernetes.io/name: nats }
spec:
  clusterIP: None
  # The servers must discover each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: nats }
  ports:
    - { name: client, port: 4222, targetPort: client }
    - { name: cluster, port: 6222, targetPort: cluster }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: nats
  labels: { app.kubernetes.io/name: nats }
spec:
  serviceName: nats-headless
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: nats }
  template:
    metadata:
      labels: { app.kubernetes.io/name: nats }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Lame duck mode lasts up to 30 s, and the server then needs time to exit.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: nats }
      containers:
        - name: nats
          image: nats:2.15.3-alpine
          args:
            - --config=/etc/nats/nats-password.conf
            - --pid=/run/nats/nats.pid
          env:
            - name: NATS_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NATS_ROUTE_PASSWORD
              valueFrom: { secretKeyRef: { name: nats-routes, key: route.password } }
            - { name: LOGIN, value: "nats://route:$(NATS_ROUTE_PASSWORD)" }
            - name: NATS_ROUTES
              value: "[$(LOGIN)@nats-0.nats-headless:6222,$(LOGIN)@nats-1.nats-headless:6222,$(LOGIN)@nats-2.nats-headless:6222]"
            # Collect garbage less often (docs/internals/design-decisions.md), but stay well below
            # the memory limit.
            - { name: GOGC, value: "1000" }
            - { name: GOMEMLIMIT, value: 400MiB }
          ports:
            - { name: client, containerPort: 4222 }
            - { name: cluster, containerPort: 6222 }
          lifecycle:
            preStop:
              exec: { command: [nats-server, "--signal=ldm=/run/nats/nats.pid"] }
          # The monitoring port has no authentication, so it listens only inside the container.
          # `-Y off` bypasses a proxy that the cluster injects, because BusyBox ignores no_proxy.
          startupProbe:
            exec: { command: [wget, -Y, "off", -q, -O, /dev/null, "http://127.0.0.1:8222/healthz"] }
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 60
          readinessProbe:
            exec: { command: [wget, -Y, "off", -q, -O, /dev/null, "http://127.0.0.1:8222/healthz"] }
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 3
          livenessProbe:
            exec: { command: [wget, -Y, "off", -q, -O, /dev/null, "http://127.0.0.1:8222/healthz"] }
            periodSeconds: 15
            timeoutSeconds: 5
            failureThreshold: 4
          resources:
            requests: { cpu: 100m, memory: 64Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: configuration, mountPath: /etc/nats, readOnly: true }
            - { name: run, mountPath: /run/nats }
      volumes:
        - name: configuration
          projected:
            sources:
              - configMap:
                  name: nats-configuration
              - configMap:
                  name: nats-users
                  items: [{ key: users.conf, path: nats/users.conf }]
        - { name: run, emptyDir: { medium: Memory } }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: nats
  labels: { app.kubernetes.io/name: nats }
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app.kubernetes.io/name: nats }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: nats
  labels: { app.kubernetes.io/name: nats }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: nats }
  policyTypes: [Ingress]
  ingress:
    # Every client authenticates with a key.
    - ports: [{ port: client, protocol: TCP }]
    # A second barrier in addition to the route password. Not every network plugin enforces it.
    - ports: [{ port: cluster, protocol: TCP }]
      from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: nats }
