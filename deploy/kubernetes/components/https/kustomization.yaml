# Serves the REST API over HTTPS on port 443 of the Service `cairn`, requires tokens, and writes the
# access log to the pod's log. Create the Secret `rest-api` first (docs/operations/deploy.md).
#
# The Secret is not generated, because a generated Secret gets a new name after each change. Pods
# would then see a new certificate or a revoked token only after a restart.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: public-hosts
    literals:
      # Set the comma-separated host names of your Ingress or load balancer.
      - hosts=ledger.example.com
    options:
      annotations: { config.kubernetes.io/local-config: "true" }
replacements:
  # The index -1 prepends the names to those of the Services.
  - source: { kind: ConfigMap, name: public-hosts, fieldPath: data.hosts }
    targets:
      - select: { kind: StatefulSet, name: orderer }
        fieldPaths: ["spec.template.spec.containers.[name=orderer].env.[name=CAIRN_HOSTS].value"]
        options: { delimiter: ",", index: -1 }
patches:
  - target: { kind: StatefulSet, name: orderer }
    patch: |-
      - op: add
        path: /spec/template/spec/volumes/-
        value: { name: rest-api, secret: { secretName: rest-api, defaultMode: 256 } }
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: { name: rest-api, mountPath: /etc/cairn/rest-api, readOnly: true }
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: { name: CAIRN_HTTP_TLS_CERT_FILE, value: /etc/cairn/rest-api/https.pem }
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: { name: CAIRN_HTTP_TLS_KEY_FILE, value: /etc/cairn/rest-api/https.pem }
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: { name: CAIRN_HTTP_USERS_FILE, value: /etc/cairn/rest-api/http-users.json }
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: { name: CAIRN_HTTP_ACCESS_LOG_FILE, value: "-" }
  - target: { kind: Service, name: cairn }
    patch: |-
      - { op: replace, path: /spec/ports/0, value: { name: https, port: 443, targetPort: http } }
