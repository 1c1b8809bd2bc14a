# One image runs the orderers and every other `cairn` command.
#
#   docker build -t cairn .
#   docker run --rm --init cairn --help
#
# Run orderers with --init. As process 1, an orderer cannot end itself when its disk stalls.
#
# test/deploy/image.long.test.ts builds this file, and runs a cluster from the image.

ARG NODE_IMAGE=node:26.15.1-bookworm-slim

FROM ${NODE_IMAGE} AS manifests
WORKDIR /build
COPY package.json package-lock.json tsconfig.json turbo.json ./
COPY packages/ledger/package.json packages/ledger/
COPY packages/raft/package.json packages/raft/
COPY packages/store/package.json packages/store/
COPY packages/transport/package.json packages/transport/
COPY packages/orderer/package.json packages/orderer/
COPY packages/daemon/package.json packages/daemon/
COPY packages/http/package.json packages/http/
COPY packages/client/package.json packages/client/
COPY packages/console/package.json packages/console/
COPY packages/gateway/package.json packages/gateway/
COPY packages/integrations/fabric/package.json packages/integrations/fabric/
COPY packages/integrations/postgres/package.json packages/integrations/postgres/
COPY packages/platform/package.json packages/platform/
COPY packages/toolkit/package.json packages/toolkit/
COPY packages/integrations/archiver/package.json packages/integrations/archiver/
COPY packages/integrations/witness/package.json packages/integrations/witness/
COPY packages/integrations/importer/package.json packages/integrations/importer/
COPY packages/cluster/package.json packages/cluster/
COPY packages/cli/package.json packages/cli/
COPY packages/testing/package.json packages/testing/
COPY grafana/package.json grafana/
COPY test/package.json test/
COPY tools/package.json tools/

# The runtime dependencies. LMDB ships prebuilt binaries, so no compiler is needed.
FROM manifests AS dependencies
RUN npm ci --omit=dev --ignore-scripts --no-audit --no-fund --workspace @cairn/cli

FROM manifests AS build
RUN npm ci --ignore-scripts --no-audit --no-fund --workspace @cairn/cli --workspace @cairn/console --include-workspace-root
COPY tools/build/compile.js tools/build/
COPY packages packages
RUN TURBO_TELEMETRY_DISABLED=1 node_modules/.bin/turbo run build --filter=@cairn/cli \
    && rm -r packages/*/src packages/integrations/*/src \
    && find packages -name '*.map' -exec rm {} + \
    && mkdir empty bin && ln -s ../packages/cli/bin/cairn.js bin/cairn

FROM ${NODE_IMAGE}
LABEL org.opencontainers.image.title="Cairn" \
      org.opencontainers.image.description="An ordering service for append-only block ledgers" \
      org.opencontainers.image.licenses="Apache-2.0"
WORKDIR /opt/cairn
COPY --from=dependencies /build/node_modules node_modules
COPY --from=build /build/packages packages
COPY --from=build /build/bin bin
COPY package.json LICENSE deploy/health.js ./
COPY channels channels
# Mount points for configuration, keys and data. A new volume inherits the owner of its mount point.
COPY --from=build --chown=1000:1000 /build/empty /etc/cairn
COPY --from=build --chown=1000:1000 /build/empty /etc/cairn/nats
COPY --from=build --chown=1000:1000 /build/empty /var/lib/cairn
ENV NODE_ENV=production PATH=/opt/cairn/bin:$PATH
USER 1000:1000
# The REST API, and the operations listener for probes and metrics.
EXPOSE 8080 9100
STOPSIGNAL SIGTERM
# Checks liveness, not readiness, because an orderer that waits for a quorum must not be restarted.
HEALTHCHECK --interval=5s --timeout=15s --start-period=20s --retries=6 CMD ["node", "/opt/cairn/health.js"]
ENTRYPOINT ["cairn"]
CMD ["--help"]
