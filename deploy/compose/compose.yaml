# A complete deployment on one machine: three clustered NATS servers, five orderers, Prometheus and
# Grafana. Run these commands in this directory:
#
#   docker compose up                      start everything; no other setup is needed
#   docker compose up --wait               start in the background and wait until healthy
#   docker compose run --rm cairn status   run the CLI as the client that init created
#   docker compose stop orderer3           stop an orderer and watch the election in Grafana
#   docker compose down                    stop; add --volumes to delete data and keys too
#
# All ports are bound to localhost: Grafana at http://127.0.0.1:3000, Prometheus on 9090, NATS on
# 4222, and orderer i on 8080 + i (HTTP) and 9100 + i (operations).
#
# The `init` service generates the keys, NATS users and route password once. The `founding` service
# creates the channels when all orderers first run, and skips existing and removed channels.
#
# Here all orderers share one key volume. Across machines, give each orderer only its own keys
# (docs/operations/deploy.md).
#
# Volumes are named after the project, which is "compose" by default. This file sets no name, because
# that would detach existing volumes. For a new deployment, set COMPOSE_PROJECT_NAME in `.env`.
#
# Images are pinned to exact versions, whose end-of-support dates are in
# tools/release/supported.json. To pin an image by digest, append the digest that `docker buildx
# imagetools inspect` prints.

x-hardened: &hardened
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  logging:
    driver: json-file
    options: { max-size: 20m, max-file: "5" }

x-cairn: &cairn
  <<: *hardened
  # Only `init` builds the image, and the other services wait for it. Some engines fail if several
  # services build the same image concurrently.
  image: cairn:local
  pull_policy: never
  # An orderer with a stalled disk ends itself with SIGKILL, which Linux ignores for process 1.
  init: true
  tmpfs: [/tmp]

# Overrides the single-machine settings that init writes with those for a container network.
x-orderer-environment: &orderer-environment
  CAIRN_NATS_SERVERS: nats://nats1:4222,nats://nats2:4222,nats://nats3:4222
  CAIRN_DIRECTORY: /var/lib/cairn
  # The host names that Prometheus and other containers use. The host machine uses localhost or
  # 127.0.0.1.
  CAIRN_HOSTS: orderer1,orderer2,orderer3,orderer4,orderer5
  CAIRN_HTTP_HOST: 0.0.0.0
  # Written by `user add --http`. Until then, callers need no token.
  CAIRN_HTTP_USERS_FILE: /etc/cairn/http-users.json
  CAIRN_HTTP_PORT: "8080"
  CAIRN_OPERATIONS_HOST: 0.0.0.0
  CAIRN_OPERATIONS_PORT: "9100"
  CAIRN_LOG_FILE: "-"

x-orderer: &orderer
  <<: *cairn
  environment: *orderer-environment
  depends_on:
    init: { condition: service_completed_successfully }
    nats1: { condition: service_healthy }
    nats2: { condition: service_healthy }
    nats3: { condition: service_healthy }
  stop_grace_period: 15s
  # Checks readiness and not just liveness. `docker compose ps` shows the result, and `up --wait`
  # waits for it.
  healthcheck:
    # Podman splits an argument at its spaces, so the check cannot be an inline program.
    test: [CMD, node, /opt/cairn/health.js, "http://127.0.0.1:9100/healthz"]
    interval: 5s
    # The timeout includes starting the check, which takes several seconds on a busy machine.
    timeout: 15s
    # On its first start, an orderer also waits for `founding`.
    start_period: 2m
    retries: 3
  networks: [cairn]

# Less frequent garbage collection halves the cost of a NATS server that only forwards messages
# (docs/internals/design-decisions.md).
x-gogc: &gogc "1000"

x-nats: &nats
  <<: *hardened
  # Includes wget for the health check.
  image: nats:2.15.3-alpine
  user: "1000:1000"
  depends_on:
    init: { condition: service_completed_successfully }
  # The routes require the password that init generates. Only init, admin and the NATS servers mount
  # the volume that contains it.
  command:
    - sh
    - -ec
    - |
      NATS_ROUTE_PASSWORD=$$(cat /etc/nats/nats/route.password)
      login=nats://route:$$NATS_ROUTE_PASSWORD
      NATS_ROUTES="[$$login@nats1:6222,$$login@nats2:6222,$$login@nats3:6222]"
      export NATS_ROUTE_PASSWORD NATS_ROUTES
      exec nats-server --config=/etc/nats/nats-password.conf
  # Lame duck mode lets the orderers move to another server first.
  stop_signal: SIGUSR2
  stop_grace_period: 45s
  volumes:
    - ../nats/nats-server.conf:/etc/nats/nats-server.conf:ro
    - ../nats/nats-password.conf:/etc/nats/nats-password.conf:ro
    - nats-users:/etc/nats/nats:ro
  healthcheck:
    # Docker passes its proxy to every container, and BusyBox ignores no_proxy.
    test: [CMD, wget, -Y, "off", -q, -O, /dev/null, "http://127.0.0.1:8222/healthz"]
    interval: 2s
    timeout: 15s
    retries: 15
  networks: [cairn]

services:
  init:
    <<: *cairn
    build: { context: ../.. }
    command: [init, --dir, /etc/cairn, --orderers, "5", --channels-dir, /channels]
    volumes:
      - cluster:/etc/cairn
      - nats-users:/etc/cairn/nats
      - ../../channels:/channels:ro
    restart: "no"
    healthcheck: { disable: true }
    network_mode: none

  nats1:
    <<: *nats
    environment: { NATS_NAME: nats1, GOGC: *gogc }
    ports: ["127.0.0.1:4222:4222"]
  nats2:
    <<: *nats
    environment: { NATS_NAME: nats2, GOGC: *gogc }
  nats3:
    <<: *nats
    environment: { NATS_NAME: nats3, GOGC: *gogc }

  orderer1:
    <<: *orderer
    command: [orderer, --config, /etc/cairn/orderers/orderer1.yaml]
    volumes: ["cluster:/etc/cairn:ro", "data1:/var/lib/cairn"]
    ports: ["127.0.0.1:8081:8080", "127.0.0.1:9101:9100"]
  orderer2:
    <<: *orderer
    command: [orderer, --config, /etc/cairn/orderers/orderer2.yaml]
    volumes: ["cluster:/etc/cairn:ro", "data2:/var/lib/cairn"]
    ports: ["127.0.0.1:8082:8080", "127.0.0.1:9102:9100"]
  orderer3:
    <<: *orderer
    command: [orderer, --config, /etc/cairn/orderers/orderer3.yaml]
    volumes: ["cluster:/etc/cairn:ro", "data3:/var/lib/cairn"]
    ports: ["127.0.0.1:8083:8080", "127.0.0.1:9103:9100"]
  orderer4:
    <<: *orderer
    command: [orderer, --config, /etc/cairn/orderers/orderer4.yaml]
    volumes: ["cluster:/etc/cairn:ro", "data4:/var/lib/cairn"]
    ports: ["127.0.0.1:8084:8080", "127.0.0.1:9104:9100"]
  orderer5:
    <<: *orderer
    command: [orderer, --config, /etc/cairn/orderers/orderer5.yaml]
    volumes: ["cluster:/etc/cairn:ro", "data5:/var/lib/cairn"]
    ports: ["127.0.0.1:8085:8080", "127.0.0.1:9105:9100"]

  founding:
    <<: *cairn
    command: [channel, create, -f, /channels, --skip-removed, --dir, /etc/cairn]
    environment:
      CAIRN_NATS_URL: nats://nats1:4222,nats://nats2:4222,nats://nats3:4222
      CAIRN_NKEY: /etc/cairn/keys/admin.nk
      CAIRN_INBOX_PREFIX: _INBOX.admin
    depends_on:
      orderer1: { condition: service_started }
      orderer2: { condition: service_started }
      orderer3: { condition: service_started }
      orderer4: { condition: service_started }
      orderer5: { condition: service_started }
    # The service saves each channel's genesis block in the cluster volume.
    volumes: ["cluster:/etc/cairn", "../../channels:/channels:ro"]
    # Retry until all orderers respond.
    restart: "on-failure:20"
    healthcheck: { disable: true }
    networks: [cairn]

  prometheus:
    <<: *hardened
    image: prom/prometheus:v3.13.5
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=15d
    volumes:
      - ../prometheus:/etc/prometheus:ro
      - ./targets:/etc/prometheus/targets:ro
      - prometheus:/prometheus
    ports: ["127.0.0.1:9090:9090"]
    networks: [cairn]

  grafana:
    <<: *hardened
    image: grafana/grafana:13.3.1
    # `up --wait` fails if a service exits, unless another service depends on its completion.
    depends_on:
      founding: { condition: service_completed_successfully }
    environment:
      PROMETHEUS_URL: http://prometheus:9090
      # Docker passes its proxy to every container, and a proxy cannot reach this network.
      NO_PROXY: prometheus
      # Anonymous users on this machine have read-only access.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      # Grafana creates the user admin with the password admin. Disabling the form alone would leave
      # that login usable through the API.
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_AUTH_BASIC_ENABLED: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/overview.json
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      # A failed update on the read-only file system would unload the Prometheus plugin.
      GF_PLUGINS_PREINSTALL_DISABLED: "true"
    volumes:
      - ./datasources:/etc/grafana/provisioning/datasources:ro
      - ../../grafana/provisioning/dashboards:/etc/grafana/provisioning/dashboards:ro
      - ../../grafana/dashboards:/etc/grafana/dashboards:ro
      - grafana:/var/lib/grafana
    tmpfs: [/tmp]
    ports: ["127.0.0.1:3000:3000"]
    networks: [cairn]

  # The CLI, for `docker compose run --rm cairn ...`. `up` does not start it.
  cairn:
    <<: *cairn
    profiles: [tools]
    entrypoint: [cairn]
    environment:
      CAIRN_NATS_URL: nats://nats1:4222,nats://nats2:4222,nats://nats3:4222
      CAIRN_NKEY: /etc/cairn/keys/client.nk
      CAIRN_USER: client
    volumes: ["cluster:/etc/cairn:ro"]
    restart: "no"
    healthcheck: { disable: true }
    networks: [cairn]

  # The CLI with write access to the cluster directory (docs/operations/containers.md).
  admin:
    <<: *cairn
    profiles: [tools]
    environment:
      CAIRN_DIR: /etc/cairn
      CAIRN_NATS_URL: nats://nats1:4222,nats://nats2:4222,nats://nats3:4222
      # Administrative commands use the administrator's login instead.
      CAIRN_USER: client
    volumes:
      - cluster:/etc/cairn
      - nats-users:/etc/cairn/nats
      - ../../channels:/channels:ro
    restart: "no"
    healthcheck: { disable: true }
    networks: [cairn]

networks:
  cairn:

volumes:
  cluster:
  nats-users:
  data1:
  data2:
  data3:
  data4:
  data5:
  prometheus:
  grafana:
